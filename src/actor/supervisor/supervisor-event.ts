/** What a supervisor tells: deaths, events and counters. All of it is structured-cloneable. */

import type { DownNotice } from '../down-notice.js';
import type { ActorCounters } from '../live-context.js';
import type { LinkCounters } from '../mailbox/link.js';
import type { ActorId } from '../space.js';
import type { Child } from './child.js';

/** What happens to a child. */
export type ChildNews =
  /** A thread was made; the actor is not ready yet. */
  | { readonly kind: 'started'; readonly incarnation: number }
  | { readonly kind: 'ready'; readonly incarnation: number }
  /** A thread is gone. */
  | Omit<DownNotice, 'actor'>
  /** A restart is due in `afterMs`. */
  | { readonly kind: 'restarting'; readonly afterMs: number }
  /** It died too often: it stays down until somebody restarts it. */
  | { readonly kind: 'gave-up' };

/** What has happened to a child. `id` is its name, and `at` is in ms of the supervisor's clock. */
export type ChildEvent = ChildNews & {
  readonly at: number;
  readonly id: string;
  readonly actor: ActorId;
};

/** Both links of a pair exist, or exist no longer. */
export type LinkEvent = ({ readonly kind: 'connected' } | { readonly kind: 'disconnected' }) & {
  /** When it happened, in ms of the supervisor's clock. */
  readonly at: number;
  /** The two ends. */
  readonly actors: readonly [ActorId, ActorId];
};

/** What `Supervisor.subscribe` reports. */
export type SupervisorEvent = ChildEvent | LinkEvent;

/** What the two ends of one link count, over all incarnations. */
export interface LinkReport extends LinkCounters {
  /** The actor that writes. */
  readonly source: ActorId;
  /** The actor that reads. */
  readonly destination: ActorId;
  /** Whether its frames go through the supervisor. */
  readonly isRouted: boolean;
}

/** A child as plain data. */
export type ChildReport = Pick<Child, 'id' | 'actor' | 'incarnation' | 'state'>;

/** The counters of a supervisor. Every dropped or refused frame is counted. */
export interface SupervisorCounters {
  /** The state of each child. */
  readonly children: readonly ChildReport[];
  /** How many guests there are. */
  readonly guests: number;
  /** The counters of each link. */
  readonly links: readonly LinkReport[];
  /** The supervisor's own mailbox: its messages, and the frames routed through it. */
  readonly own: ActorCounters;
  /** Routed frames that were dropped because `onRouted` was not set. */
  readonly unrouted: number;
}
