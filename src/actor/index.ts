/**
 * The actor runtime: `import { Supervisor } from 'balsa/actor'`.
 *
 * Actors live in worker threads and talk through ring buffers in shared memory. A supervisor starts
 * them, connects them, watches them, and restarts them; it can also pause and crash them. An
 * incarnation is one life of an actor, from a start to its death. A frame is one binary message.
 * The runtime is independent of Raft. The guide is docs/guide/actors.md.
 */
import '../base/runtime/disposal.js';

export { runActor } from './actor.js';
export type { ActorContext, Behavior, StartActor } from './behavior.js';
export type { ControlMethods } from './control.js';
export type * from './down-notice.js';
export { type Guest, type GuestPort, openGuest, type StartGuest } from './guest.js';
export type { ActorCounters } from './live-context.js';
export type {
  Lane,
  LinkCounters,
  LinkWriter,
  Refusal,
  RingOptions,
  /** @deprecated Use `RingOptions`. */
  RingOptions as LinkOptions,
} from './mailbox/link.js';
export type { DrainBudget, Frame, Mailbox, MailboxCounters } from './mailbox/mailbox.js';
export type * from './messages/message.js';
export { actorRef } from './messages/message.js';
export { messageActor, type StartHandlers } from './messages/message-actor.js';
export type { Messenger, MessengerCounters } from './messages/messenger.js';
export type {
  AskOptions,
  /** @deprecated Use `AskOptions`. */
  AskOptions as CallOptions,
} from './messages/wait.js';
export { type ActorId, supervisorId } from './space.js';
export type { Child, ChildState } from './supervisor/child.js';
export type { ChildSpec, RestartType } from './supervisor/child-spec.js';
export { type ActorName, Supervisor } from './supervisor/supervisor.js';
export type * from './supervisor/supervisor-event.js';
export type { Backoff, Strategy, SupervisorOptions } from './supervisor/supervisor-options.js';
