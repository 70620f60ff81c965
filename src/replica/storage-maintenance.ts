/**
 * What a node does for its storage at a tick: it prepares the log, and measures how full it is.
 *
 * That comes last in the turn, so no acknowledgement or answer of the turn waits for it. It also
 * covers what the turn has written. So a follower that is only woken once a tick (`wakes.ts`) needs
 * no second turn, in which it would sync again.
 */
import type { ReplicaOptions } from './parts.js';
import type { UsageMonitor } from './usage-monitor.js';

export class StorageMaintenance {
  /** Whether the node needs a turn at its next tick. */
  isDue = true;
  /** Whether the last run has left nothing to do. */
  #wasDone = false;
  readonly #parts: Pick<ReplicaOptions, 'raft' | 'storage'>;
  readonly #usage: UsageMonitor;

  constructor(parts: Pick<ReplicaOptions, 'raft' | 'storage'>, usage: UsageMonitor) {
    this.#parts = parts;
    this.#usage = usage;
  }

  /** A follower that falls asleep between two ticks does it at once, because no tick follows. */
  get isLastChance(): boolean {
    const { raft } = this.#parts;
    return raft.role === 'follower' && raft.dueTicks === Number.POSITIVE_INFINITY;
  }

  run(lastApplied: number): void {
    const { raft, storage } = this.#parts;
    const isCommitting = raft.role === 'leader' && lastApplied < raft.lastLogIndex;
    // The first write after a pause would wait for it, and the next tick has to do it again anyway.
    const mayWait = isCommitting && this.#wasDone;
    this.#wasDone = false;
    this.isDue = true;
    if (mayWait) return;
    const hasMore = storage.maintain();
    const mustLook = this.#usage.look();
    // The mark in the log follows the sync, and a leader's warnings follow what it has applied.
    const isSyncing = raft.stableIndex < raft.lastLogIndex;
    this.isDue = hasMore || mustLook || isSyncing || isCommitting;
    this.#wasDone = !this.isDue;
  }
}
