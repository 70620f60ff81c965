/**
 * The types of what a `Supervisor` reports about its actors: the lifecycle and link events that
 * `subscribe` delivers, and the statistics that `counters` returns. All of them are
 * structured-cloneable.
 */

import type { DownNotice } from '../down-notice.js';
import type { LinkCounters } from '../mailbox/link.js';
import type { ActorCounters } from '../running-actor.js';
import type { ActorId } from '../space.js';
import type { Child } from './child.js';

/** A change in a child's lifecycle. */
export type ChildNews =
  /** The child's thread was created, but the actor is not ready yet. */
  | { readonly kind: 'started'; readonly incarnation: number }
  | { readonly kind: 'ready'; readonly incarnation: number }
  /** The child died. */
  | Omit<DownNotice, 'actor'>
  /** The child will be restarted in `afterMs`. */
  | { readonly kind: 'restarting'; readonly afterMs: number }
  /** The child died too often, and stays down until it is restarted explicitly. */
  | { readonly kind: 'gave-up' };

/**
 * A lifecycle event of a child. `id` is its name, and `at` is the time in ms on the supervisor's
 * clock.
 */
export type ChildEvent = ChildNews & {
  readonly at: number;
  readonly id: string;
  readonly actor: ActorId;
};

/** Reports that two actors were connected or disconnected, in both directions. */
export type LinkEvent = ({ readonly kind: 'connected' } | { readonly kind: 'disconnected' }) & {
  /** The time of the event, in ms on the supervisor's clock. */
  readonly at: number;
  /** The two actors. */
  readonly actors: readonly [ActorId, ActorId];
};

/** An event that `Supervisor.subscribe` delivers. */
export type SupervisorEvent = ChildEvent | LinkEvent;

/** The counters of one link, accumulated across restarts of both actors. */
export interface LinkReport extends LinkCounters {
  /** The sending actor. */
  readonly source: ActorId;
  /** The receiving actor. */
  readonly destination: ActorId;
  /** Whether the link's frames are routed through the supervisor. */
  readonly isRouted: boolean;
}

/** The state of a child, as plain data. */
export type ChildReport = Pick<Child, 'id' | 'actor' | 'incarnation' | 'state'>;

/** The counters of a supervisor. Every dropped or rejected frame is counted. */
export interface SupervisorCounters {
  /** The state of each child. */
  readonly children: readonly ChildReport[];
  /** The number of connected guests. */
  readonly guests: number;
  /** The counters of each link. */
  readonly links: readonly LinkReport[];
  /** The counters of the supervisor's own mailbox, including frames routed through it. */
  readonly own: ActorCounters;
  /** The number of routed frames that were dropped because `onRouted` was not set. */
  readonly unrouted: number;
}
