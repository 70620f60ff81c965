/**
 * The contract between the actor runtime and the code of an actor.
 *
 * An actor is defined by a `StartActor` function, which the runtime calls each time the actor
 * starts or restarts. The function receives an `ActorContext`, which gives access to the mailbox
 * and to links to other actors, and returns a `Behavior`. The runtime then calls the behavior's
 * `turn` whenever frames have arrived or a deadline is due. One turn is one iteration of the
 * actor's loop: read the mailbox, do the work, and send.
 */

import type { ControlMethods } from './control.ts';
import type { DownListener, DownNotice } from './down-notice.ts';
import type { LinkWriter } from './mailbox/link-writer.ts';
import type { Mailbox } from './mailbox/mailbox.ts';
import type { ActorRef } from './messages/message.ts';
import type { Messenger } from './messages/messenger.ts';
import type { ActorId, Space } from './space.ts';

/** The object that an actor receives on start, with its id and the means to reach other actors. */
export interface ActorContext<Data = unknown> {
  /** The id of this actor, which stays the same across restarts. */
  readonly id: ActorId;
  /**
   * How many times this actor has been started: 1 on its first run, 2 after a restart, and so on.
   */
  readonly incarnation: number;
  /**
   * The memory that all actors of one supervisor share. It records which of them are alive, and
   * provides their common clock.
   */
  readonly space: Space;
  /** The mailbox from which the actor reads its incoming frames. */
  readonly mailbox: Mailbox;
  /**
   * This actor's startup data: the `data` option that was passed to `Supervisor.start`. An actor
   * can also be created by another thread, with `openGuest`. Its startup data is then the
   * supervisor's `guestData` property.
   */
  readonly data: Data;
  /**
   * The object that implements this actor's `tell` (send) and `ask` (request) methods. Responses
   * arrive in the actor's `mailbox`. If you use these methods and read the mailbox yourself,
   * pass each message that you read to `messenger.accept`.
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
   * Returns the link for sending frames to another actor. Returns `undefined` if the two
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
   * Schedules an iteration of this actor's message loop, that is, a call to `Behavior.turn`. Use it
   * for work that does not arrive as a message, such as a timer callback.
   */
  wake(): void;
  /**
   * Terminates this actor, which handles no further messages. If you pass a `reason`, the actor
   * fails with that error, which is reported to its supervisor and to any listeners registered with
   * `monitor`.
   */
  exit(reason?: Error): void;
}

/**
 * The logic of an actor, as a set of callbacks that the runtime calls. The main one is `turn`,
 * which handles incoming messages. Each call to `turn` runs to completion before any other code of
 * the actor runs.
 *
 * If `linkAttached`, `linkDetached`, `peerDown` or a `monitor` listener throws or rejects, the
 * actor terminates with that error.
 */
export interface Behavior {
  /**
   * Runs one iteration of the actor's message loop.
   *
   * The method should read the waiting messages with `context.mailbox.drain()`, free them with
   * `context.mailbox.release()`, and do any pending work. Return true to be called again
   * immediately. The runtime also calls it again whenever messages are waiting. If the method
   * throws, the actor terminates.
   */
  turn(): boolean;
  /**
   * Returns the time at which the actor's message loop (`turn`) must next run. The loop then runs
   * even if no message arrives. The time is in milliseconds on the actors' shared clock,
   * `context.space.clock`. The runtime calls this method after each `turn`. Default: never.
   */
  dueMs?(): number;
  /**
   * The functions that this actor exposes, by name, to the thread that supervises it. That thread
   * invokes one with `child.call(name, args)`, where `child` is the result of `Supervisor.start`.
   */
  readonly control?: ControlMethods;
  /**
   * Called when the actor `peer` is connected to this actor. It is not called for connections that
   * already exist when this actor starts.
   */
  linkAttached?(peer: ActorId): void;
  /**
   * Called when the actor `peer` is disconnected from this one. If you kept the link that
   * `context.link(peer)` returned, sending on that link now fails.
   */
  linkDetached?(peer: ActorId): void;
  /** Called when a connected actor dies. If that actor is restarted, it keeps its id. */
  peerDown?(notice: DownNotice): void;
  /**
   * Called to clean up when the actor is stopped. The cleanup must finish within the
   * `shutdownTimeoutMs` that was passed to `Supervisor.start`. Messages that the actor has sent but
   * that have not been read yet may be dropped.
   */
  close?(): void | Promise<void>;
  /**
   * Called when the actor is killed but its thread keeps running, for example because other actors
   * share the thread. The callback should release the actor's resources and do nothing else. The
   * actor is not restarted until the callback finishes.
   */
  abandon?(): void | Promise<void>;
}

/** A behavior of balsa's own, such as a node's. */
export interface InternalBehavior extends Behavior {
  /** Whether the outcome of an error from a control method is that of the call itself. */
  readonly relaysOutcomes?: boolean;
  /**
   * Whether the actor may have work in the event loop other than control calls, such as a timer or
   * a disk operation. If not, its thread blocks until the actor's next deadline. Default: true.
   */
  needsEventLoop?(): boolean;
}

/**
 * The function that you pass to `runActor`. It returns the callbacks that implement the actor (its
 * `Behavior`), and is called once for each start or restart.
 */
export type StartActor<Data = unknown> = (
  context: ActorContext<Data>,
) => Behavior | Promise<Behavior>;
