/**
 * The actor runtime: `import { Supervisor } from 'balsa/actor'`.
 *
 * Actors run in worker threads and communicate through ring buffers in shared memory. A
 * `Supervisor` starts, connects, monitors and restarts them, in the style of Erlang/OTP. For fault
 * testing, it can also pause and crash them. balsa runs each Raft node as an actor, but the runtime
 * itself is independent of Raft. For a tutorial, see docs/guide/actors.md.
 *
 * Actors exchange _frames_, which are binary messages. A sender writes a frame to a _link_, the
 * one-way connection to another actor, and wakes that actor's thread. The receiver then gets a
 * _turn_, in which it drains the frames of all its links from its _mailbox_. On top of frames,
 * `tell` and `ask` send any cloneable value, and `messageActor` dispatches such messages to
 * handlers.
 *
 * An _incarnation_ is one run of an actor, from a start to its death. An actor keeps its id and its
 * links across restarts, but frames from or to an earlier incarnation are dropped. A _guest_ is an
 * actor in a thread that the supervisor did not start.
 */

// Where to find things:
//
//     supervisor/                     starts threads, connects actors, restarts them
//     actor.ts, host.ts, guest.ts     run an actor in its own, a shared or an application thread
//     behavior.ts, running-actor.ts   the interface that an actor sees, and its implementation
//     loop.ts                         the scheduler of one thread
//     mailbox/                        frames, ring buffers, links and the mailbox
//     messages/                       `tell` and `ask`, built on frames
//     space.ts                        shared state: which actors are alive, asleep or paused
//     control.ts                      infrequent calls from the supervisor, over a `MessagePort`
export { runActor } from './actor.ts';
export type { ActorContext, Behavior, StartActor } from './behavior.ts';
export type { ControlMethods } from './control.ts';
export type * from './down-notice.ts';
export { type Guest, type GuestPort, openGuest, type StartGuest } from './guest.ts';
export type { Lane, LinkCounters, Refusal, RingOptions } from './mailbox/link.ts';
export type { LinkWriter } from './mailbox/link-writer.ts';
export type { DrainBudget, Frame, Mailbox, MailboxCounters } from './mailbox/mailbox.ts';
export type * from './messages/message.ts';
export { actorRef } from './messages/message.ts';
export { messageActor, type StartHandlers } from './messages/message-actor.ts';
export type { Messenger, MessengerCounters } from './messages/messenger.ts';
export type { AskOptions } from './messages/wait.ts';
export type { ActorCounters } from './running-actor.ts';
export { type ActorId, supervisorId } from './space.ts';
export type { Child, ChildState } from './supervisor/child.ts';
export type { ChildSpec, RestartType } from './supervisor/child-spec.ts';
export { type ActorName, Supervisor } from './supervisor/supervisor.ts';
export type * from './supervisor/supervisor-event.ts';
export type { Backoff, Strategy, SupervisorOptions } from './supervisor/supervisor-options.ts';
