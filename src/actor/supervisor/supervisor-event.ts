/**
 * The types of what a `Supervisor` reports about its actors: the lifecycle and link events that
 * `subscribe` delivers, and the statistics that `counters` returns. All of them are
 * structured-cloneable.
 */

import type { DownNotice } from '../down-notice.ts';
import type { LinkCounters } from '../mailbox/link.ts';
import type { ActorCounters } from '../running-actor.ts';
import type { ActorId } from '../space.ts';
import type { Child } from './child.ts';

/** A change in the lifecycle of a supervised actor, such as a start, a death or a restart. */
export type ChildNews =
  /** The child actor's thread was created, but the actor is not ready yet. */
  | { readonly kind: 'started'; readonly incarnation: number }
  | { readonly kind: 'ready'; readonly incarnation: number }
  /** The child actor died, for the given `reason`. */
  | Omit<DownNotice, 'actor'>
  /** The child actor will be restarted in `afterMs` milliseconds. */
  | { readonly kind: 'restarting'; readonly afterMs: number }
  /**
   * The child actor crashed too often, so the supervisor has stopped restarting it. The actor stays
   * down until you call `Supervisor.restart`.
   */
  | { readonly kind: 'gave-up' };

/**
 * A lifecycle event of a supervised actor. `id` is the actor's name, and `at` is the time of the
 * event in milliseconds. The time comes from the supervisor's `clock` option, which is monotonic by
 * default.
 */
export type ChildEvent = ChildNews & {
  readonly at: number;
  readonly id: string;
  readonly actor: ActorId;
};

/** An event reporting that two actors were connected to or disconnected from each other. */
export type LinkEvent = ({ readonly kind: 'connected' } | { readonly kind: 'disconnected' }) & {
  /**
   * The time of the event, in milliseconds. It comes from the supervisor's `clock` option, which is
   * monotonic by default.
   */
  readonly at: number;
  /** The ids of the two actors that were connected or disconnected. */
  readonly actors: readonly [ActorId, ActorId];
};

/**
 * An event that `Supervisor.subscribe` delivers: a child actor started, died or is being restarted,
 * or two actors were connected or disconnected. `kind` identifies the type of event.
 */
export type SupervisorEvent = ChildEvent | LinkEvent;

/**
 * Counters for the messages that one actor sends to another. The counters are not reset when either
 * actor restarts.
 */
export interface LinkReport extends LinkCounters {
  /** The id of the actor that sends over this link. */
  readonly source: ActorId;
  /** The id of the actor that receives from this link. */
  readonly destination: ActorId;
  /** Whether the supervisor relays this link's messages, which lets it inject network faults. */
  readonly isRouted: boolean;
}

/** The name, id and lifecycle state of a supervised actor, as plain data. */
export type ChildReport = Pick<Child, 'id' | 'actor' | 'incarnation' | 'state'>;

/**
 * Statistics on the actors that a `Supervisor` manages, and on the messages between them.
 * `Supervisor.counters` returns this object. Every dropped or rejected message is counted.
 */
export interface SupervisorCounters {
  /** The name, id and lifecycle state of each child actor. */
  readonly children: readonly ChildReport[];
  /**
   * The number of guests that are connected to the supervisor. A thread of your own becomes a guest
   * by calling `openGuest`, which lets it exchange messages with the supervisor's actors.
   */
  readonly guests: number;
  /** The traffic counters of each link from one actor to another. */
  readonly links: readonly LinkReport[];
  /**
   * The supervisor's own message counters. They include the messages that the supervisor relays
   * between other actors.
   */
  readonly own: ActorCounters;
  /**
   * The number of messages that were dropped because no `Supervisor.onRouted` callback was set.
   * Messages between actors can be routed through the supervisor to inject network faults. That
   * callback is responsible for forwarding them.
   */
  readonly unrouted: number;
}
