/**
 * The room in the log: what may be added to it, and what is trimmed.
 *
 *      1, 2, …       trimmed │ trailing log, for followers that lag │ not in a snapshot yet
 *                                                            snapshotIndex
 */
import type { ReplicaParts } from '../parts.js';
import type { LogAmount } from './pace.js';

/**
 * Room that is kept free in the log: in entries of the largest size, in rows, and as a share of the
 * reserve on the disk. Commands that add data leave room for those that free it, and those for the
 * delete of a range. A proposal leaves more room than a follower that stores it: equal logs may
 * take different room, and what was proposed must fit everywhere. The no-op of a new leader must
 * always fit.
 */
const reserves = {
  add: { entryBytes: 8, entries: 2048, disk: 1 },
  free: { entryBytes: 7, entries: 1792, disk: 0.5 },
  propose: { entryBytes: 6, entries: 1536, disk: 0.25 },
  store: { entryBytes: 3, entries: 1024, disk: 0.125 },
} as const;

export class LogSpace {
  readonly #parts: Omit<ReplicaParts, 'machine'>;
  /** Bytes that a follower has accepted in this turn. They are not stored yet. */
  #unstoredBytes = 0;
  /** The same, as they will be on a disk. */
  #unwrittenBytes = 0;

  constructor(parts: Omit<ReplicaParts, 'machine'>) {
    this.#parts = parts;
  }

  /** Whether the log can take `byteLength` more and still has the reserve for this purpose. */
  hasSpaceFor(byteLength: number, purpose: keyof typeof reserves): boolean {
    const { storage, limits } = this.#parts;
    const { logBytes, logBytesMax, entries, entriesMax } = storage.usage;
    const reserve = reserves[purpose];
    const unstoredBytes = this.#unstoredBytes + byteLength;
    const bytesWanted = logBytes + unstoredBytes + reserve.entryBytes * limits.entryBytesMax;
    if (bytesWanted > logBytesMax || entries + reserve.entries > entriesMax) return false;
    const { disk } = storage;
    const diskBytes = this.#unwrittenBytes + byteLength;
    if (disk && !disk.reserveLog(diskBytes + reserve.disk * disk.reserveBytes)) return false;
    if (purpose !== 'store') return true;
    this.#unstoredBytes = unstoredBytes;
    // A record on the disk is longer than the header of its entry in a frame.
    this.#unwrittenBytes = diskBytes + Math.min(byteLength, 2 ** 15);
    return true;
  }

  /** All that was accepted is in the log now. */
  noteStored(): void {
    this.#unstoredBytes = 0;
    this.#unwrittenBytes = 0;
  }

  /** What proposals may fill: all but the reserve. A log on disk may grow with its snapshot. */
  get capacity(): LogAmount {
    const { logBytesMax, entriesMax } = this.#parts.storage.usage;
    const { entryBytesMax } = this.#parts.limits;
    return {
      bytes: Math.max(entryBytesMax, logBytesMax - reserves.add.entryBytes * entryBytesMax),
      entries: Math.max(1, entriesMax - reserves.add.entries),
    };
  }

  /** Whether more than half of that is used. */
  get isCrowded(): boolean {
    const { capacity } = this;
    const { logBytes, entries } = this.#parts.storage.usage;
    return logBytes > capacity.bytes / 2 || entries > capacity.entries / 2;
  }

  /**
   * Trims entries that are in a snapshot and that all followers hold. A log that fills more than a
   * quarter of the room is trimmed further: a follower that lags behind that gets a snapshot. With
   * `isUrgent`, every follower that lags gets a snapshot.
   */
  trim(isUrgent: boolean): void {
    const { raft, storage } = this.#parts;
    if (storage.log.snapshotIndex < storage.log.firstIndex) return;
    const index = isUrgent ? raft.commitIndex : this.#trailingIndex();
    this.trimTo(Math.min(Math.max(raft.replicatedByAll, index), this.#neededIndex()));
  }

  /** Trims what is in a snapshot, but nothing after this index. */
  trimTo(indexMax: number): void {
    const { raft, storage } = this.#parts;
    const index = Math.min(storage.log.snapshotIndex, raft.stableIndex, indexMax);
    if (index < storage.log.firstIndex) return;
    storage.trim(index);
    raft.compact(index);
  }

  /**
   * For a node that closes, when all members have the log up to this index. The older snapshot stays
   * unless other nodes could repair the newest one.
   */
  shrink(storedByAll: number): void {
    const { raft, storage } = this.#parts;
    this.trimTo(storedByAll);
    const hasCopies =
      raft.configuration.voters.length > 1 && storedByAll >= storage.log.snapshotIndex;
    storage.shrink?.({ keepsFallback: !hasCopies });
  }

  #trailingIndex(): number {
    const { raft, storage } = this.#parts;
    const { capacity } = this;
    const byCount = storage.log.lastIndex - Math.floor(capacity.entries / 4);
    return Math.max(raft.indexLeaving(Math.floor(capacity.bytes / 4)), byCount);
  }

  /** A follower that gets a snapshot needs the entries behind it next; kept while there is room. */
  #neededIndex(): number {
    const { transfer } = this.#parts.raft;
    return transfer === undefined || this.isCrowded ? Number.POSITIVE_INFINITY : transfer.index;
  }
}
