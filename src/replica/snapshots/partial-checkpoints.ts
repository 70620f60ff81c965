/**
 * Decides whether a node with in-memory storage saves a partial or a full snapshot, and when. A
 * partial snapshot (`state-machine/snapshot/partial-snapshot.ts`) does not copy the keys, but
 * refers to their versions in the store's memory.
 *
 * A partial snapshot is cheap, but the store's history (its list of recent changes) cannot free the
 * versions that the snapshot refers to. To keep the history from growing, the next snapshot is
 * normally taken before any of those versions is due to be freed. This also keeps the log short.
 *
 * A follower can only be sent a full snapshot. As soon as no follower needs the full snapshot, a
 * partial one replaces it if `areAllowed`. The next full snapshot can then reuse the memory,
 * instead of needing space for a second copy.
 */
import type { PartialSnapshot } from '../../state-machine/snapshot/partial-snapshot.ts';
import type { ReplicaParts } from '../replica-options.ts';

/**
 * A partial snapshot still copies sessions, leases and custom state machines. To amortize that, the
 * next one waits for this many bytes of changes per byte saved.
 */
const changesPerSavedByte = 8;

export class PartialCheckpoints {
  readonly #parts: ReplicaParts;
  /** The newest snapshot, if it is partial. */
  #newest: PartialSnapshot | undefined;
  /** The size of the last partial snapshot. */
  #byteLength = 0;
  /** The value of `History.bytesWritten` when the last checkpoint began. */
  #changesBefore = 0;
  /**
   * Whether the last partial snapshot was discarded because the storage might have lacked the space
   * to expand it to a full one.
   */
  #wasTooLarge = false;
  /** Whether the newest snapshot is a full one, although a partial one might be enough. */
  #isFullReplaceable: boolean;

  constructor(parts: ReplicaParts) {
    this.#parts = parts;
    this.#isFullReplaceable = parts.storage.log.snapshotIndex > 0;
  }

  /** Whether the next checkpoint may be partial. */
  get areAllowed(): boolean {
    const { machine, limits } = this.#parts;
    const isLarge = machine.records.byteLength >= (limits.partialBytesMin ?? Infinity);
    return isLarge && !this.#isFullSnapshotAwaited && !this.#wasTooLarge;
  }

  /** Whether a checkpoint is due, however short the log is. */
  get isDue(): boolean {
    const { raft, machine, limits } = this.#parts;
    if (limits.partialBytesMin === undefined) return false;
    if (this.#wasTooLarge || (this.#newest && this.#isFullSnapshotAwaited)) return true;
    if (this.#newest === undefined && raft.transfer !== undefined) return false;
    if (this.#isFullReplaceable && this.areAllowed) return true;
    const { bytesWritten, limits: history } = machine.records.history;
    const savedBytes = Math.min(changesPerSavedByte * this.#byteLength, history.historyBytesMax);
    const usualBytes = Math.min(history.historyBytes / 2, limits.checkpointBytes);
    const intervalBytes = Math.max(savedBytes, usualBytes, limits.partialBytesMin);
    if (bytesWritten - this.#changesBefore < intervalBytes) return false;
    return this.#newest !== undefined || this.areAllowed;
  }

  /** Whether a follower is waiting for a snapshot that the storage does not have in full. */
  get #isFullSnapshotAwaited(): boolean {
    const { raft, storage } = this.#parts;
    const { transfer } = raft;
    return transfer !== undefined && storage.snapshots.part(transfer, 0, 0) === undefined;
  }

  /** Records the start of a checkpoint of either kind. */
  recordStart(): void {
    this.#changesBefore = this.#parts.machine.records.history.bytesWritten;
  }

  /**
   * Whether a finished partial snapshot of this size can be kept, which requires space to expand it
   * later. If not, the next snapshot is a full one.
   */
  admit({ entriesBytesMax }: PartialSnapshot, byteLength: number): boolean {
    this.#byteLength = byteLength;
    this.#wasTooLarge = byteLength + entriesBytesMax > this.#parts.storage.usage.snapshotBytesMax;
    return !this.#wasTooLarge;
  }

  /**
   * Records a new latest snapshot, and releases the previous partial one. Pass `undefined` for a
   * full one.
   */
  replace(newest: PartialSnapshot | undefined): void {
    this.#newest?.release();
    this.#newest = newest;
    this.#isFullReplaceable = newest === undefined && !this.#wasTooLarge;
    this.#wasTooLarge = false;
  }
}
