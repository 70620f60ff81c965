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

/** `id` is the child's name, `at` in ms of the supervisor's clock. */
export type ChildEvent = ChildNews & {
  readonly at: number;
  readonly id: string;
  readonly actor: ActorId;
};

/** Both links of a pair exist, or exist no longer. */
export type LinkEvent = ({ readonly kind: 'connected' } | { readonly kind: 'disconnected' }) & {
  readonly at: number;
  readonly actors: readonly [ActorId, ActorId];
};

export type SupervisorEvent = ChildEvent | LinkEvent;

/** What the two ends of one link count, over all incarnations. */
export interface LinkReport extends LinkCounters {
  readonly source: ActorId;
  readonly destination: ActorId;
  readonly isRouted: boolean;
}

export type ChildReport = Pick<Child, 'id' | 'actor' | 'incarnation' | 'state'>;

/** Nothing is dropped or refused without a number here. */
export interface SupervisorCounters {
  readonly children: readonly ChildReport[];
  readonly guests: number;
  readonly links: readonly LinkReport[];
  /** The supervisor's own mailbox: what it was told, and what took the detour through it. */
  readonly own: ActorCounters;
  /** Routed frames that came while nobody routed: dropped. */
  readonly unrouted: number;
}
