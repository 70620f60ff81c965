/**
 * The contract between the actor runtime and the code of an actor.
 *
 * An actor is defined by a `StartActor` function, which the runtime calls each time the actor
 * starts or restarts. The function receives an `ActorContext`, which gives access to the mailbox
 * and to links to other actors, and returns a `Behavior`. The runtime then calls the behavior's
 * `turn` whenever frames (binary messages) have arrived or a deadline is due. One turn is one
 * iteration of the actor's loop: read the mailbox, do the work, and send.
 */

import type { ControlMethods } from './control.js';
import type { DownListener, DownNotice } from './down-notice.js';
import type { LinkWriter } from './mailbox/link.js';
import type { Mailbox } from './mailbox/mailbox.js';
import type { ActorRef } from './messages/message.js';
import type { Messenger } from './messages/messenger.js';
import type { ActorId, Space } from './space.js';

/** The object that an actor receives on start, with its id and the means to reach other actors. */
export interface ActorContext<Data = unknown> {
  /** The id of this actor, which stays the same across restarts. */
  readonly id: ActorId;
  /**
   * How many times this actor has been started: 1 on its first run, 2 after a restart, and so on.
   */
  readonly incarnation: number;
  /** The shared memory of the supervisor's actors, which tracks their liveness and their clock. */
  readonly space: Space;
  /** The mailbox from which the actor reads its incoming frames (binary messages). */
  readonly mailbox: Mailbox;
  /**
   * The value of `ChildSpec.data` for this actor. An actor created by `openGuest` gets
   * `Supervisor.guestData` instead.
   */
  readonly data: Data;
  /**
   * The messenger that implements `tell` and `ask`. If your behavior reads the mailbox itself and
   * also uses those methods, it must pass the frames that it receives to `messenger.accept`.
   */
  readonly messenger: Messenger;
  /**
   * Sends a message to an actor without expecting a response. Returns false if the recipient is
   * down or its message buffer is full. See `Messenger.tell` for the errors.
   */
  readonly tell: Messenger['tell'];
  /**
   * Sends a request to an actor, and resolves to its response. Rejects with the handler's error,
   * `RAFT_NODE_DOWN` or `RAFT_TIMEOUT`. See `Messenger.ask` for all errors.
   */
  readonly ask: Messenger['ask'];
  /**
   * Returns the link for sending binary messages to another actor. Returns `undefined` if the two
   * actors are not connected. The supervisor has id 0.
   */
  link(peer: ActorId): LinkWriter | undefined;
  /** Returns the ids of the connected actors, excluding the supervisor. */
  peers(): ActorId[];
  /**
   * Calls `listener` each time the given connected actor dies. Dispose the result to unsubscribe.
   */
  monitor(peer: ActorRef | ActorId, listener: DownListener): Disposable;
  /**
   * Schedules a call to the behavior's `turn` method. Use it for work that does not arrive as a
   * message, such as a timer callback.
   */
  wake(): void;
  /**
   * Terminates this actor. With a `reason`, it fails with that error, which its monitors and its
   * supervisor receive.
   */
  exit(reason?: Error): void;
}

/**
 * The logic of an actor, as a set of callbacks that the runtime calls. The main one is `turn`,
 * which handles incoming messages. It runs to completion, without any other code of the actor
 * running in between.
 */
export interface Behavior {
  /**
   * Runs one iteration of the actor's message loop.
   *
   * The method should call `drain` and `release` on `context.mailbox`, and do any pending work.
   * Return true to be called again immediately. The runtime also calls it again whenever messages
   * are waiting. If the method throws, the actor terminates.
   */
  turn(): boolean;
  /**
   * Returns the time at which `turn` must next be called, even if no message arrives. The time is
   * in milliseconds on `context.space.clock`. The runtime calls this method after each `turn`.
   * Default: never.
   */
  dueMs?(): number;
  /** The methods that the supervisor's thread can call by name, using `Child.call`. */
  readonly control?: ControlMethods;
  /** Called when another actor is connected to this one after this one has started. */
  linkAttached?(peer: ActorId): void;
  /**
   * Called when another actor is disconnected from this one. From then on, the `LinkWriter` for
   * that actor rejects all sends.
   */
  linkDetached?(peer: ActorId): void;
  /** Called when a connected actor dies. If that actor is restarted, it keeps its id. */
  peerDown?(notice: DownNotice): void;
  /**
   * Called to clean up when the actor is stopped. The cleanup must finish within
   * `ChildSpec.shutdownTimeoutMs`. Messages that the actor has sent but that have not been read yet
   * may be dropped.
   */
  close?(): void | Promise<void>;
  /**
   * Called when the actor is killed but its thread keeps running. It should release the actor's
   * resources and do nothing else. A restart waits for it to finish.
   */
  abandon?(): void | Promise<void>;
}

/** Creates an actor's behavior. The runtime calls it once for each start or restart. */
export type StartActor<Data = unknown> = (
  context: ActorContext<Data>,
) => Behavior | Promise<Behavior>;
