/**
 * The store's multi-version (MVCC) key-value storage: all keys with their current and recent
 * values.
 *
 * Nothing is overwritten. A change adds a new _version_ of its key, and the old version stays until
 * the change drops out of the history, the list of recent changes. A delete adds a tombstone
 * version. This one mechanism serves everything that looks at the past: snapshots, paged range
 * reads, reads of old revisions and watches. It also lets other threads read without a lock.
 *
 *     hash table ──> key ──> newest version ──> previous version ──> …
 *     sorted index ───^         ^
 *     history ──────────────────┘
 *
 * Keys and versions live in shared memory and are identified by their `Address`, where 0 means
 * none. `key-table.ts` and `version.ts` show their layouts. An address counts 8-byte units, so a
 * 32-bit field is at `words[2 * address + offset]`, and a 64-bit one at `floats[address + offset]`.
 * Other threads see a change only after `publish`. The base class, `KeyIndex`, finds the keys.
 */

import { type EntryReader, firstDeadlineId } from '../../protocol/entry.ts';
import { LeasedKeys } from '../leases/leased-keys.ts';
import type { Address, Pages } from '../memory/memory.ts';
import {
  publishOldest,
  publishRevision,
  publishTable,
  publishVersion,
  publishVersions,
} from '../memory/published.ts';
import { copyValue } from './copy-in.ts';
import { Defragmenter } from './defragmenter.ts';
import { type ChangeNumber, column, History, type RowVisitor, rowWords } from './history.ts';
import { KeyIndex, type KeyLimits } from './key-index.ts';
import type { ByteSource } from './key-table.ts';
import { keyWord } from './key-view.ts';
import { isCommandRecordKey, isRecordKey, OnceUsage } from './once-usage.ts';
import {
  createRevisionOf,
  deadlineAt,
  deleted,
  leaseOf,
  previousVersionOf,
  valueBytesOf,
  versionBytes,
  versionFloat,
  versionHeadBytes,
  versionWord,
} from './version.ts';

/** The revision of an empty store. The first write creates the next one. */
export const firstRevision = 1;

/**
 * Stores the versions of the keys, and keeps the history, counters and leases in step with them.
 */
export class Records extends KeyIndex {
  readonly history: History;
  readonly leased: LeasedKeys;
  readonly defragmenter: Defragmenter;
  /**
   * True once `clear` has released the memory for reuse. The counters and the history keep their
   * last values.
   */
  isCleared = false;
  /** The current revision. Callers increment it before they make the changes that belong to it. */
  revision: number = firstRevision;
  /** The number of keys that have a value, which excludes deleted ones. */
  size = 0;
  /**
   * The bytes of all keys and their current values, including the overhead of each in a snapshot.
   */
  byteLength = 0;
  readonly once: OnceUsage = new OnceUsage();
  /** The first change that is not visible to other threads yet. */
  #published: ChangeNumber = 0;
  /** Called with the lease id whenever a key is detached from a lease. */
  readonly #onLeaseDetached: (leaseId: number) => void;

  constructor(memory: Pages, bounds: KeyLimits, onLeaseDetached: (leaseId: number) => void) {
    super(memory, bounds);
    this.history = new History(firstRevision);
    this.leased = new LeasedKeys(memory, bounds.blockKeysMax);
    this.defragmenter = new Defragmenter(this, this.slab);
    this.#onLeaseDetached = onLeaseDetached;
  }

  /** The number of changes that are not visible to other threads yet. */
  get unpublished(): number {
    return this.history.end - this.#published;
  }

  /** Makes all changes visible to readers in other threads. */
  publish(): void {
    this.prepublish(this.unpublished);
    publishRevision(this.memory, this.revision);
  }

  /**
   * Does the per-key work of `publish` for the next `count` changes. Readers ignore these versions
   * until `publish` publishes their revision.
   */
  prepublish(count: number): void {
    publishVersions(this.memory, this.history, this.#published, this.#published + count);
    this.#published += count;
  }

  /** Directs readers to these records, in place of any others that were in the same memory. */
  publishAll(): void {
    this.hashed.flush();
    this.prepublish(this.unpublished);
    publishTable(this.memory, this.table);
    this.#publishOldest();
    publishRevision(this.memory, this.revision);
  }

  /** Jumps to a later revision without making a change, and records the gap. */
  skipTo(revision: number): void {
    this.history.gaps = [...this.history.gaps, [this.revision, revision]];
    this.revision = revision;
    this.#publishOldest();
  }

  /**
   * Publishes the oldest revision that other threads may read. They see only its low 32 bits, so
   * revisions before a gap are excluded, and readers must request those from a node.
   */
  #publishOldest(): void {
    const { oldest, gaps } = this.history;
    publishOldest(this.memory, Math.max(oldest, gaps.at(-1)?.[1] ?? 0));
  }

  /** Frees all memory. */
  clear(): void {
    this.isCleared = true;
    for (const part of [this.slab, this.sorted, this.leased]) part.clear();
  }

  leaseOf(version: Address): number {
    return leaseOf(this.memory, version);
  }

  /**
   * Sets a key as part of the current revision. `source` contains both the key and the value. `key`
   * is the result of `find`, so 0 for a new key.
   */
  set(
    key: Address,
    source: ByteSource,
    keyStart: number,
    keyEnd: number,
    valueStart: number,
    valueEnd: number,
    leaseId: number,
  ): void {
    if (key !== 0 && leaseId === 0 && this.#replace(key, source, valueStart, valueEnd)) return;
    const { memory, revision } = this;
    const own = key || this.addKey(source, keyStart, keyEnd);
    const version = this.slab.allocate(versionBytes(valueEnd - valueStart, leaseId));
    const { words, floats } = memory;
    const before = words[2 * own + keyWord.newest] ?? 0;
    const isNew = before === 0 || words[2 * before + versionWord.valueBytes] === deleted;
    floats[version + versionFloat.createRevision] = isNew
      ? revision
      : Math.abs(floats[before + versionFloat.createRevision] ?? 0);
    words[2 * version + versionWord.setCount] = isNew
      ? 1
      : (words[2 * before + versionWord.setCount] ?? 0) + 1;
    copyValue(source, valueStart, valueEnd, memory, version);
    this.#link(own, version, valueEnd - valueStart, revision, leaseId);
  }

  /**
   * Deletes a key as part of the current revision, by adding a tombstone. The key must have a
   * value.
   */
  delete(key: Address): void {
    const version = this.slab.allocate(versionHeadBytes);
    this.memory.floats[version + versionFloat.createRevision] = 0;
    this.memory.words[2 * version + versionWord.setCount] = 0;
    this.#link(key, version, deleted, this.revision, 0);
  }

  /**
   * Adds the version at a snapshot reader's position. `find` may miss its key until `publishAll`.
   */
  restore(entry: EntryReader): void {
    const { keyStart, keyEnd, valueStart, valueBytes, revision, leaseId } = entry;
    const key = this.restoreKey(entry, keyStart, keyEnd);
    if (revision > this.revision) this.revision = revision;
    const version = this.slab.allocate(versionBytes(Math.max(0, valueBytes), leaseId));
    const { words, floats } = this.memory;
    floats[version + versionFloat.createRevision] = entry.createRevision;
    words[2 * version + versionWord.setCount] = entry.version;
    copyValue(entry, valueStart, valueStart + Math.max(0, valueBytes), this.memory, version);
    if (
      words[2 * key + keyWord.newest] !== 0 ||
      leaseId !== 0 ||
      valueBytes < 0 ||
      revision > this.history.oldest
    ) {
      this.#link(key, version, valueBytes, revision, leaseId);
      return;
    }
    // Fast path. Nearly every entry is a key's first version, has no lease, and predates the
    // history.
    words[2 * version + versionWord.previous] = 0;
    words[2 * version + versionWord.valueBytes] = valueBytes;
    floats[version + versionFloat.revision] = revision;
    words[2 * version + versionWord.lease] = 0;
    words[2 * key + keyWord.newest] = version;
    publishVersion(this.memory, key, version);
    this.size += 1;
    this.byteLength += versionHeadBytes + keyEnd - keyStart + valueBytes;
  }

  /**
   * Discards up to `changesMax` changes that nobody needs or that are not after the revision
   * `compacted`, and frees their memory.
   */
  forget(compacted: number, changesMax?: number): void {
    const { history } = this;
    const [first, end] = history.forget(compacted, changesMax);
    if (first === end) return;
    // Publish before freeing. A reader that finds its revision discarded ignores what it copied.
    this.#publishOldest();
    history.visit(first, end, this.#free);
  }

  /**
   * Frees the versions that discarded changes replaced, and removes the keys that they left
   * deleted.
   */
  readonly #free: RowVisitor = (rows, start, end) => {
    for (let row = start; row < end; row += rowWords) {
      const before = rows[row + column.before] ?? 0;
      if (before !== 0) this.slab.free(before);
      if (rows[row + column.valueBytes] !== deleted) continue;
      const key = rows[row + column.key] ?? 0;
      const version = rows[row + column.version] ?? 0;
      if (this.memory.words[2 * key + keyWord.newest] === version) {
        this.removeKey(key, version);
      }
    }
  };

  /**
   * The fast path of `set` and `#link`, for a key that has a value and no lease or TTL. Returns
   * false for any other key.
   */
  #replace(key: Address, source: ByteSource, start: number, end: number): boolean {
    const { memory, revision } = this;
    const before = memory.words[2 * key + keyWord.newest] as number;
    // This field is 0 in a tombstone, and negative if the key has a TTL.
    const createRevision = memory.floats[before + versionFloat.createRevision] as number;
    if (createRevision <= 0 || memory.words[2 * before + versionWord.lease] !== 0) return false;
    const valueBytes = end - start;
    const version = this.slab.allocate(versionHeadBytes + valueBytes);
    const { words, floats } = memory;
    const bytesBefore = words[2 * before + versionWord.valueBytes] as number;
    words[2 * version + versionWord.previous] = before;
    words[2 * version + versionWord.valueBytes] = valueBytes;
    floats[version + versionFloat.revision] = revision;
    floats[version + versionFloat.createRevision] = createRevision;
    words[2 * version + versionWord.setCount] =
      (words[2 * before + versionWord.setCount] as number) + 1;
    words[2 * version + versionWord.lease] = 0;
    copyValue(source, start, end, memory, version);
    words[2 * key + keyWord.newest] = version;
    this.byteLength += valueBytes - bytesBefore;
    const counted = (words[2 * key + keyWord.length] as number) + Math.max(valueBytes, bytesBefore);
    this.history.add(revision, key, version, before, valueBytes, counted);
    return true;
  }

  /**
   * Completes a version's header, makes it the key's newest version, and updates the counters and
   * the history.
   */
  #link(
    key: Address,
    version: Address,
    valueBytes: number,
    revision: number,
    leaseId: number,
  ): void {
    const { words, floats } = this.memory;
    const before = words[2 * key + keyWord.newest] ?? 0;
    words[2 * version + versionWord.previous] = before;
    words[2 * version + versionWord.valueBytes] = valueBytes;
    words[2 * version + versionWord.lease] = leaseId;
    floats[version + versionFloat.revision] = revision;
    const bytesBefore = before === 0 ? deleted : (words[2 * before + versionWord.valueBytes] ?? 0);
    // This inlines `leaseOf`, because calling it would allocate a heap number on every write.
    const hadLease =
      bytesBefore !== deleted &&
      (words[2 * before + versionWord.lease] !== 0 ||
        (floats[before + versionFloat.createRevision] ?? 0) < 0);
    if (bytesBefore === deleted || valueBytes === deleted) {
      const change = Number(valueBytes !== deleted) - Number(bytesBefore !== deleted);
      if (change > 0 && before !== 0) this.sorted.revive(key);
      this.size += change;
      this.byteLength += change * (versionHeadBytes + (words[2 * key + keyWord.length] ?? 0));
    }
    this.byteLength += Math.max(0, valueBytes) - Math.max(0, bytesBefore);
    if (hadLease) this.#linkLeased(key, version, this.leaseOf(before), leaseId);
    else if (leaseId !== 0) this.#linkLeased(key, version, 0, leaseId);
    else words[2 * key + keyWord.newest] = version;
    // A snapshot begins with versions that predate its history. Those are published directly.
    const { history } = this;
    const counted = (words[2 * key + keyWord.length] ?? 0) + Math.max(0, valueBytes, bytesBefore);
    if (revision > history.oldest) history.add(revision, key, version, before, valueBytes, counted);
    else publishVersion(this.memory, key, version);
  }

  /** The part of `#link` for a key that has a lease or TTL, or had one before this change. */
  #linkLeased(key: Address, version: Address, leaseBefore: number, leaseId: number): void {
    const { memory, leased } = this;
    if (leaseId >= firstDeadlineId) {
      memory.floats[deadlineAt(version, valueBytesOf(memory, version))] = leaseId;
      memory.floats[version + versionFloat.createRevision] = -createRevisionOf(memory, version);
    }
    this.byteLength += versionBytes(0, leaseId) - versionBytes(0, leaseBefore);
    if (isRecordKey(memory, key)) {
      const bytesBefore = this.#leasedBytes(key, previousVersionOf(memory, version), leaseBefore);
      const bytesNow = this.#leasedBytes(key, version, leaseId);
      this.once.recordChange(bytesBefore, bytesNow);
      if (isCommandRecordKey(memory, key)) this.once.commandBytes += bytesNow - bytesBefore;
    }
    const hasLeft = leaseBefore !== 0 && leaseBefore !== leaseId;
    if (hasLeft) leased.remove(key, leaseBefore);
    memory.words[2 * key + keyWord.newest] = version;
    if (leaseId !== 0 && leaseId !== leaseBefore) leased.add(key, leaseId);
    if (hasLeft) this.#onLeaseDetached(leaseBefore);
  }

  /**
   * The size that is compared with the limit when a write is checked. It excludes the idempotency
   * records of custom state machine commands, so it never depends on their results.
   */
  get countedBytes(): number {
    return this.byteLength - this.once.commandBytes;
  }

  /** Returns what a version adds to `byteLength`, or 0 if it has no lease or TTL. */
  #leasedBytes(key: Address, version: Address, leaseId: number): number {
    if (leaseId === 0) return 0;
    return this.keyBytes(key) + versionBytes(valueBytesOf(this.memory, version), leaseId);
  }
}
