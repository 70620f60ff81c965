/** Notes who leads a cluster in which term. */
import { systemClock } from '../clock.js';
import type { Cluster } from '../cluster/cluster.js';
import type { ClusterEvent } from '../cluster/event.js';
import type { PageLeader } from '../lab/check/page/history-page.js';

interface Reign {
  readonly leader: string;
  readonly term: number;
  readonly atMs: number;
  untilMs?: number;
}

export class LeaderWatch implements Disposable {
  readonly #reigns: Reign[] = [];
  readonly #listener: Disposable;

  constructor(cluster: Cluster) {
    const atMs = systemClock.nowMs();
    for (const { id: leader, role, currentTerm: term } of cluster.status().nodes) {
      if (role === 'leader') this.#reigns.push({ leader, term, atMs });
    }
    this.#listener = cluster.onAny((event) => this.#hear(event));
  }

  /** In the times of a history. `nanoseconds` turns a time of the clock into one of those. */
  leaders(nanoseconds: (atMs: number) => number): PageLeader[] {
    return this.#reigns.flatMap(({ leader, term, atMs, untilMs }) => {
      const at = Math.max(0, nanoseconds(atMs));
      if (untilMs === undefined) return { leader, term, at };
      const until = nanoseconds(untilMs);
      return until > at ? { leader, term, at, until } : [];
    });
  }

  [Symbol.dispose](): void {
    this.#listener[Symbol.dispose]();
  }

  #hear(event: ClusterEvent): void {
    if (event.kind === 'leader-elected') {
      this.#end(event.nodeId, event.at);
      this.#reigns.push({ leader: event.nodeId, term: event.term, atMs: event.at });
    } else if (event.kind === 'leader-stepped-down' || event.kind === 'node-down') {
      this.#end(event.nodeId, event.at);
    }
  }

  #end(leader: string, atMs: number): void {
    const reign = this.#reigns.findLast((one) => one.leader === leader);
    if (reign !== undefined) reign.untilMs ??= atMs;
  }
}
