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

/** An actor's interface to the runtime. */
export interface ActorContext<Data = unknown> {
  /** The id of this actor, which stays the same across restarts. */
  readonly id: ActorId;
  /** How many times the actor has been started, beginning with 1. */
  readonly incarnation: number;
  /** The state that all actors of the supervisor share, including their clock. */
  readonly space: Space;
  /** The actor's incoming frames. */
  readonly mailbox: Mailbox;
  /** The `data` from the actor's child spec, or the supervisor's `guestData` for a guest. */
  readonly data: Data;
  /**
   * The messenger that implements `tell` and `ask`. A behavior that drains the mailbox itself and
   * uses those methods must pass message frames to `messenger.accept`.
   */
  readonly messenger: Messenger;
  /** Sends a message without expecting a response, as `Messenger.tell` does. */
  readonly tell: Messenger['tell'];
  /** Sends a request and resolves to its response, as `Messenger.ask` does. */
  readonly ask: Messenger['ask'];
  /** Returns the link to a peer, or undefined if it is not connected. The supervisor is peer 0. */
  link(peer: ActorId): LinkWriter | undefined;
  /** Returns the ids of the connected actors, excluding the supervisor. */
  peers(): ActorId[];
  /** Calls `listener` each time a connected peer dies, until the result is disposed. */
  monitor(peer: ActorRef | ActorId, listener: DownListener): Disposable;
  /** Schedules a `turn`, for work that does not arrive as a frame, such as a timer callback. */
  wake(): void;
  /**
   * Terminates this actor. With a `reason`, it fails with that error, which its monitors and its
   * supervisor receive.
   */
  exit(reason?: Error): void;
}

/**
 * The logic of an actor, as callbacks for the runtime. Each `turn` runs to completion, without any
 * other code of the actor running in between.
 */
export interface Behavior {
  /**
   * Runs one iteration of the actor's loop. It should drain and release `context.mailbox`, and do
   * any pending work. Return true to request another turn immediately. The runtime also schedules
   * one automatically if frames remain or arrive later. If this method throws, the actor
   * terminates.
   */
  turn(): boolean;
  /**
   * Returns the time at which the actor needs a turn even if no frame arrives. The time is in ms on
   * `space.clock`. Called after each turn. Default: never.
   */
  dueMs?(): number;
  /** The methods that the supervisor's thread can call by name, using `Child.call`. */
  readonly control?: ControlMethods;
  /** Called when a peer is connected after the actor has started. */
  linkAttached?(peer: ActorId): void;
  /** Called when a peer is disconnected. Its `LinkWriter` rejects all frames from then on. */
  linkDetached?(peer: ActorId): void;
  /** Called when a connected peer dies. If the peer is restarted, it keeps its id. */
  peerDown?(notice: DownNotice): void;
  /**
   * Cleans up when the actor is stopped, and must finish within `shutdownTimeoutMs`. Frames that
   * the actor has sent but that have not been read yet may be dropped.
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
