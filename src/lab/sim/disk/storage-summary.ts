/**
 * A model of the durable contents of a node's storage, with which the simulator checks crash
 * recovery. `FileDisk` applies every synced write to the model, and compares it with what the real
 * storage recovers after a restart.
 *
 * A `StorageSummary` holds the current term, the vote, the snapshot's position, and the index and
 * term of each log entry. It follows the rules of `Storage`, but keeps no payloads.
 */
import type { Entry, HardState } from '../../../raft/index.ts';
import type { SnapshotName, StorageResult, StoredLog } from '../../../storage/index.ts';
import type { Mirror, Write } from './storage-incarnation.ts';

export class StorageSummary implements Mirror {
  hardState: HardState = { currentTerm: 0 };
  snapshotIndex = 0;
  snapshotTerm = 0;
  #firstIndex = 1;
  /** The terms of the entries from index `firstIndex - 1` onwards. */
  #terms: number[] = [0];

  /** Creates a summary of a stored log, or a copy of another summary. */
  static of(log: Omit<StoredLog, 'headers' | 'payload'>): StorageSummary {
    const summary = new StorageSummary();
    summary.hardState = log.hardState;
    summary.snapshotIndex = log.snapshotIndex;
    summary.snapshotTerm = log.snapshotTerm;
    summary.#firstIndex = log.firstIndex;
    summary.#terms = [log.termAt(log.firstIndex - 1) ?? 0];
    for (let index = log.firstIndex; index <= log.lastIndex; index += 1) {
      summary.#terms.push(log.termAt(index) ?? 0);
    }
    return summary;
  }

  get firstIndex(): number {
    return this.#firstIndex;
  }

  get lastIndex(): number {
    return this.#firstIndex + this.#terms.length - 2;
  }

  termAt(index: number): number | undefined {
    return this.#terms[index - this.#firstIndex + 1];
  }

  saveHardState(hardState: HardState): void {
    this.hardState = hardState;
  }

  append(entries: readonly Entry[]): StorageResult {
    for (const { index, term } of entries) {
      this.#terms.length = index - this.#firstIndex + 1;
      this.#terms.push(term);
    }
    return 'ok';
  }

  trim(index: number): void {
    const last = Math.min(index, this.snapshotIndex);
    if (last < this.#firstIndex) return;
    this.#terms.splice(0, last + 1 - this.#firstIndex);
    this.#firstIndex = last + 1;
  }

  saveSnapshot({ index, term }: SnapshotName): StorageResult {
    if (index <= this.snapshotIndex) return 'ok';
    if (this.termAt(index) !== term) {
      this.#firstIndex = index + 1;
      this.#terms = [term];
    }
    this.snapshotIndex = index;
    this.snapshotTerm = term;
    return 'ok';
  }

  /**
   * Describes the first difference between `other` and this summary, or returns `undefined` if
   * there is none. With `mayFallBack`, `other` may have an older snapshot, since the newest may be
   * damaged.
   */
  differenceFrom(other: StorageSummary, mayFallBack: boolean): string | undefined {
    const { currentTerm, votedFor } = this.hardState;
    const found = other.hardState;
    if (found.currentTerm !== currentTerm || found.votedFor !== votedFor) {
      return (
        `term ${found.currentTerm} and a vote for ${found.votedFor ?? 'nobody'} ` +
        `instead of term ${currentTerm} and a vote for ${votedFor ?? 'nobody'}`
      );
    }
    if (other.lastIndex !== this.lastIndex) {
      return `a log that ends at ${other.lastIndex}, not ${this.lastIndex}`;
    }
    const isOlder = other.snapshotIndex < this.snapshotIndex && mayFallBack;
    if (other.snapshotIndex !== this.snapshotIndex && !isOlder) {
      return `the snapshot of ${other.snapshotIndex}, not of ${this.snapshotIndex}`;
    }
    const from = Math.max(other.#firstIndex, this.#firstIndex) - 1;
    for (let index = from; index <= this.lastIndex; index += 1) {
      const [is, was] = [other.termAt(index), this.termAt(index)];
      if (is !== was) return `term ${is} for entry ${index}, not ${was}`;
    }
    return undefined;
  }
}

/** How many syncs are remembered. */
const lookBackMax = 4;

/**
 * The current durable state, together with the writes of the last few syncs. The latter make it
 * possible to recognize a recovered state as a recent one that has lost its last syncs.
 */
export class SummaryHistory {
  readonly now: StorageSummary = new StorageSummary();
  /** The durable state before all the writes in `#syncs`. */
  readonly #past = new StorageSummary();
  /** The writes that each sync made durable, oldest first. The last sync is still in progress. */
  readonly #syncs: Write[][] = [[]];

  /** Records a write that has become durable. */
  write(write: Write): void {
    write(this.now);
    this.#syncs.at(-1)?.push(write);
  }

  /** Marks the end of a sync. Further writes belong to the next one. */
  endSync(): void {
    if (this.#syncs.at(-1)?.length === 0) return;
    this.#syncs.push([]);
    if (this.#syncs.length <= lookBackMax + 1) return;
    for (const write of this.#syncs.shift() ?? []) write(this.#past);
  }

  /**
   * Whether `found` matches the durable state just before the last `count` syncs, or at any point
   * since.
   */
  matchesRecentState(found: StorageSummary, count: number): boolean {
    const kept = Math.max(0, this.#syncs.length - 1 - count);
    const state = StorageSummary.of(this.#past);
    for (const write of this.#syncs.slice(0, kept).flat()) write(state);
    const later = this.#syncs.slice(kept).flat();
    const isThis = (): boolean => state.differenceFrom(found, true) === undefined;
    if (isThis()) return true;
    return later.some((write) => {
      write(state);
      return isThis();
    });
  }
}
