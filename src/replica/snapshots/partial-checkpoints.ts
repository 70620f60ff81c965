/**
 * When a node in memory saves a partial snapshot (`state-machine/snapshot/partial-snapshot.ts`), and when a
 * whole one.
 *
 * A partial one costs little, but it stops the history from forgetting. So the next one comes
 * before the history would forget anything that the last one needs. That keeps the log short, too.
 *
 * A whole one is replaced as soon as no follower needs it. So the next whole one finds the same
 * memory free, and a node needs room for only one.
 */
import type { PartialSnapshot } from '../../state-machine/snapshot/partial-snapshot.js';
import type { ReplicaParts } from '../parts.js';

/** Sessions, leases and custom machines are saved once for so many times their bytes of changes. */
const changesPerSavedByte = 8;

export class PartialCheckpoints {
  readonly #parts: ReplicaParts;
  /** The newest snapshot, if it is partial. */
  #newest: PartialSnapshot | undefined;
  /** The length of the last partial snapshot. */
  #byteLength = 0;
  /** What the history had been given when the last checkpoint began. */
  #changesBefore = 0;
  /** Whether the storage might have had no room to make the last one whole. */
  #wasTooLarge = false;
  /** Whether the newest snapshot is whole, although a partial one may do. */
  #isWholeSpare: boolean;

  constructor(parts: ReplicaParts) {
    this.#parts = parts;
    this.#isWholeSpare = parts.storage.log.snapshotIndex > 0;
  }

  /** Whether the next checkpoint may be partial. A follower can only be sent a whole one. */
  get areAllowed(): boolean {
    const { machine, limits } = this.#parts;
    const isLarge = machine.records.byteLength >= (limits.partialBytesMin ?? Infinity);
    return isLarge && !this.#isWholeAwaited && !this.#wasTooLarge;
  }

  /** Whether a checkpoint is due, however short the log is. */
  get isDue(): boolean {
    const { raft, machine, limits } = this.#parts;
    if (limits.partialBytesMin === undefined) return false;
    if (this.#wasTooLarge || (this.#newest && this.#isWholeAwaited)) return true;
    if (this.#newest === undefined && raft.transfer !== undefined) return false;
    if (this.#isWholeSpare && this.areAllowed) return true;
    const { bytesWritten, limits: history } = machine.records.history;
    const savedBytes = Math.min(changesPerSavedByte * this.#byteLength, history.historyBytesMax);
    const usualBytes = Math.min(history.historyBytes / 2, limits.checkpointBytes);
    const intervalBytes = Math.max(savedBytes, usualBytes, limits.partialBytesMin);
    if (bytesWritten - this.#changesBefore < intervalBytes) return false;
    return this.#newest !== undefined || this.areAllowed;
  }

  /** Whether a follower waits for a snapshot that the storage cannot give. */
  get #isWholeAwaited(): boolean {
    const { raft, storage } = this.#parts;
    const { transfer } = raft;
    return transfer !== undefined && storage.snapshots.part(transfer, 0, 0) === undefined;
  }

  /** A checkpoint of either kind begins. */
  noteBegin(): void {
    this.#changesBefore = this.#parts.machine.records.history.bytesWritten;
  }

  /** Whether a partial snapshot of this length may count. If not, the next one is whole. */
  admit({ entriesBytesMax }: PartialSnapshot, byteLength: number): boolean {
    this.#byteLength = byteLength;
    this.#wasTooLarge = byteLength + entriesBytesMax > this.#parts.storage.usage.snapshotBytesMax;
    return !this.#wasTooLarge;
  }

  /** Another snapshot counts from now on. `undefined`: a whole one. */
  replace(newest: PartialSnapshot | undefined): void {
    this.#newest?.release();
    this.#newest = newest;
    this.#isWholeSpare = newest === undefined && !this.#wasTooLarge;
    this.#wasTooLarge = false;
  }
}
