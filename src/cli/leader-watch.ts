/**
 * Records which node led a cluster in which term, and for how long, by listening to the cluster's
 * events. `balsa chaos` saves the result next to its history of client operations, so that the
 * history's timeline page can show the leaders.
 */

import { systemClock } from '../base/time/clock.ts';
import type { Cluster } from '../cluster/cluster.ts';
import type { PageLeader } from '../lab/check/page/history-page.ts';
import { LeaderTerms } from '../lab/recording/leader-terms.ts';
import type { ClusterEvent } from '../status/event.ts';

export class LeaderWatch implements Disposable {
  readonly #leaderTerms = new LeaderTerms();
  readonly #listener: Disposable;

  constructor(cluster: Cluster) {
    const atMs = systemClock.nowMs();
    for (const { id: leader, role, currentTerm: term } of cluster.status().nodes) {
      if (role === 'leader') this.#leaderTerms.lead(leader, term, atMs);
    }
    this.#listener = cluster.onAny((event) => this.#handleEvent(event));
  }

  /**
   * Returns each leadership period on the history's time axis. `nanoseconds` converts a system
   * clock time to nanoseconds since the start of the history. Periods that were over by then are
   * omitted.
   */
  leaders(nanoseconds: (atMs: number) => number): PageLeader[] {
    return this.#leaderTerms.all.flatMap(({ id: leader, term, from, to }) => {
      const at = Math.max(0, nanoseconds(from));
      if (to === Number.POSITIVE_INFINITY) return { leader, term, at };
      const until = nanoseconds(to);
      return until > at ? { leader, term, at, until } : [];
    });
  }

  [Symbol.dispose](): void {
    this.#listener[Symbol.dispose]();
  }

  #handleEvent(event: ClusterEvent): void {
    if (event.kind === 'leader-elected') {
      this.#leaderTerms.lead(event.nodeId, event.term, event.at);
    } else if (
      event.kind === 'leader-stepped-down' ||
      event.kind === 'node-down' ||
      event.kind === 'node-removed'
    ) {
      this.#leaderTerms.end(event.nodeId, event.at);
    }
  }
}
