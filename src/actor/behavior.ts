import type { ControlMethods } from './control.js';
import type { DownListener, DownNotice } from './down-notice.js';
import type { LinkWriter } from './mailbox/link.js';
import type { Mailbox } from './mailbox/mailbox.js';
import type { ActorRef } from './messages/message.js';
import type { Messenger } from './messages/messenger.js';
import type { ActorId, Space } from './space.js';

/** The runtime, as an actor sees it. */
export interface ActorContext<Data = unknown> {
  /** The id of this actor, the same in all of its incarnations. */
  readonly id: ActorId;
  /** How often it was started, from 1. */
  readonly incarnation: number;
  /** The memory that all actors of the supervisor share, with their clock. */
  readonly space: Space;
  /** The frames that have arrived. */
  readonly mailbox: Mailbox;
  /** The `data` of its child spec. A guest gets the supervisor's `guestData`. */
  readonly data: Data;
  /** Behind `tell` and `ask`. A raw behavior that uses these hands it the frames of messages. */
  readonly messenger: Messenger;
  /** Sends a message that is not answered, as `Messenger.tell` does. */
  readonly tell: Messenger['tell'];
  /** Sends a message and resolves to its answer, as `Messenger.ask` does. */
  readonly ask: Messenger['ask'];
  /** The link to a peer, as long as the two are connected. The supervisor is peer 0. */
  link(peer: ActorId): LinkWriter | undefined;
  /** Who is connected, the supervisor not counted. */
  peers(): ActorId[];
  /** Calls `listener` at every death of a connected peer, until disposed. */
  monitor(peer: ActorRef | ActorId, listener: DownListener): Disposable;
  /** Schedules a `turn` of the behavior, for work that no frame announces, such as a timer. */
  wake(): void;
  /** Ends this actor: normally, or with an error that its monitors and its supervisor see. */
  exit(reason?: Error): void;
}

/** What an actor does. `turn` runs to completion; nothing else of the actor runs meanwhile. */
export interface Behavior {
  /**
   * Drains and releases `context.mailbox`, and does what there is to do. Returns true if there is
   * more to do at once. If mail is left or comes later, another turn follows by itself. If it
   * throws, the actor ends.
   */
  turn(): boolean;
  /**
   * When the actor needs a turn even if no mail comes: a time of `space.clock`, in ms. Called after
   * each turn. Default: never.
   */
  dueMs?(): number;
  /** What the supervisor's side may call by name, see `Child.call`. */
  readonly control?: ControlMethods;
  /** A peer was connected after the start. */
  linkAttached?(peer: ActorId): void;
  /** A peer was disconnected: its `LinkWriter` refuses from now on. */
  linkDetached?(peer: ActorId): void;
  /** A connected peer has died; its successor, if it gets one, has the same id. */
  peerDown?(notice: DownNotice): void;
  /**
   * Cleans up when the actor is stopped, within `shutdownTimeoutMs`. Frames that it has sent and
   * that are still unread may be dropped.
   */
  close?(): void | Promise<void>;
  /**
   * Called when the actor is killed but its thread goes on. It frees what the actor holds, and does
   * nothing else. The successor starts afterwards.
   */
  abandon?(): void | Promise<void>;
}

/** Makes the behavior of one incarnation. */
export type StartActor<Data = unknown> = (
  context: ActorContext<Data>,
) => Behavior | Promise<Behavior>;
