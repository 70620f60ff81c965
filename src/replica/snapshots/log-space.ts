/**
 * Manages the limited space in a node's Raft log: checks whether new entries fit, and trims old
 * entries that a snapshot covers. Some of those are kept, so that a follower that lags slightly
 * does not need a snapshot.
 *
 *     1, 2, …  trimmed │ trailing entries, for followers that lag │ not in a snapshot yet
 *                                                           snapshotIndex
 *
 * A follower that is receiving a snapshot needs another one afterwards if clients write half of the
 * log's capacity during the transfer. Such a follower catches up once the write rate drops.
 *
 * On disk, the default capacity grows with the snapshot. A large store can thus take snapshots less
 * often, which keeps their cost per write the same as in a small store.
 */
import type { ReplicaParts } from '../replica-options.ts';
import type { LogAmount } from './pace.ts';

/**
 * The space that must remain free in the log after an append, by purpose. It is given in three
 * units: maximum-size entries (`entryBytes`), a number of entries, and a fraction of the disk's
 * reserved space.
 *
 * Each level leaves space for the next. Commands that add data (`add`) leave space for those that
 * free it (`free`), and these leave space for a range delete. A leader's proposal (`propose`)
 * leaves more than a follower's append (`store`), because identical logs can take different amounts
 * of space, and a proposed entry must fit on every node. The no-op entry of a new leader must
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
  /** The bytes that this follower has accepted in the current loop iteration and not yet stored. */
  #unstoredBytes = 0;
  /** The estimated size of those bytes on disk. */
  #unwrittenBytes = 0;

  constructor(parts: Omit<ReplicaParts, 'machine'>) {
    this.#parts = parts;
  }

  /**
   * Whether the log can take `byteLength` more bytes and keep the reserved space for this purpose.
   * For `store`, a true result also counts the bytes as used until `recordStored` is called.
   */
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
    // Add a margin, because an entry has a larger header on disk than in a frame.
    this.#unwrittenBytes = diskBytes + Math.min(byteLength, 2 ** 15);
    return true;
  }

  /** Records that all accepted entries have been appended to the log. */
  recordStored(): void {
    this.#unstoredBytes = 0;
    this.#unwrittenBytes = 0;
  }

  /**
   * The space available to proposals, excluding reserved space. On disk, it may grow with the
   * snapshot.
   */
  get capacity(): LogAmount {
    const { logBytesMax, entriesMax } = this.#parts.storage.usage;
    const { entryBytesMax } = this.#parts.limits;
    return {
      bytes: Math.max(entryBytesMax, logBytesMax - reserves.add.entryBytes * entryBytesMax),
      entries: Math.max(1, entriesMax - reserves.add.entries),
    };
  }

  /** Whether more than half of `capacity` is used. */
  get isCrowded(): boolean {
    const { capacity } = this;
    const { logBytes, entries } = this.#parts.storage.usage;
    return logBytes > capacity.bytes / 2 || entries > capacity.entries / 2;
  }

  /**
   * Trims the entries that are in a snapshot and that all followers have stored. A log that fills
   * more than a quarter of its capacity is trimmed further, so followers that are further behind
   * will need a snapshot. With `isUrgent`, no entries are kept for lagging followers.
   */
  trim(isUrgent: boolean): void {
    const { raft, storage } = this.#parts;
    if (storage.log.snapshotIndex < storage.log.firstIndex) return;
    const index = isUrgent ? raft.commitIndex : this.#trailingIndex();
    this.trimTo(Math.min(Math.max(raft.replicatedByAll, index), this.#neededIndex()));
  }

  /**
   * Trims the entries that a snapshot covers, but none after `indexMax`, and none that the leader
   * holds back from a follower.
   */
  trimTo(indexMax: number): void {
    const { raft, storage } = this.#parts;
    const index = Math.min(storage.log.snapshotIndex, raft.stableIndex, raft.heldAfter, indexMax);
    if (index < storage.log.firstIndex) return;
    storage.trim(index);
    raft.compact(index);
  }

  /**
   * Shrinks the files of a closing node, given the index up to which all members have stored the
   * log. The previous snapshot is kept as a fallback unless other nodes could repair the newest
   * one.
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

  /**
   * Returns the highest index that may be trimmed during a snapshot transfer. The follower needs
   * the entries after its snapshot next, so they are kept unless the log is more than half full.
   */
  #neededIndex(): number {
    const { transfer } = this.#parts.raft;
    return transfer === undefined || this.isCrowded ? Number.POSITIVE_INFINITY : transfer.index;
  }
}
