/**
 * Runs a node's periodic storage work at each tick of its Raft timer: the storage's own
 * housekeeping (`Storage.maintain`), followed by a check of the free space.
 *
 * This is the last step of a loop iteration, so that no acknowledgement or response waits for it,
 * and so that it covers the writes of that iteration. If it ran earlier, a follower that gets its
 * entries in bulk (`raft/spare-peers.ts`) would need a second iteration, with a second sync.
 */
import type { ReplicaOptions } from './replica-options.ts';
import type { UsageMonitor } from './usage-monitor.ts';

export class StorageMaintenance {
  /** Whether work remains, so that the node must wake up at its next tick. */
  isDue = true;
  /** Whether the last run left nothing to do. */
  #wasDone = false;
  readonly #parts: Pick<ReplicaOptions, 'raft' | 'storage'>;
  readonly #usage: UsageMonitor;

  constructor(parts: Pick<ReplicaOptions, 'raft' | 'storage'>, usage: UsageMonitor) {
    this.#parts = parts;
    this.#usage = usage;
  }

  /**
   * Whether this is a follower that has become quiescent (stopped its timers) between two ticks. It
   * must run maintenance immediately, because no tick will follow.
   */
  get isDueBeforeQuiescence(): boolean {
    const { raft } = this.#parts;
    return raft.role === 'follower' && raft.isQuiescent;
  }

  run(lastApplied: number): void {
    const { raft, storage } = this.#parts;
    const isCommitting = raft.role === 'leader' && lastApplied < raft.lastLogIndex;
    // Skip this run if the first write after an idle period is being committed. The write would
    // have to wait for the run, and the next tick has to repeat it anyway.
    const mayWait = isCommitting && this.#wasDone;
    this.#wasDone = false;
    this.isDue = true;
    if (mayWait) return;
    const hasMore = storage.maintain();
    const mustMeasureAgain = this.#usage.measure();
    // Another run is needed after a pending sync, to mark it in the log, and after a leader has
    // applied its pending entries, because its usage warnings depend on them.
    const isSyncing = raft.stableIndex < raft.lastLogIndex;
    this.isDue = hasMore || mustMeasureAgain || isSyncing || isCommitting;
    this.#wasDone = !this.isDue;
  }
}
