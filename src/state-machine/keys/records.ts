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
 * Other threads see a change only after `publish`.
 */

import type { BatchReader } from '../../protocol/batch-reader.js';
import { copyBytes } from '../../protocol/bytes.js';
import { commandFlag, op } from '../../protocol/command.js';
import { type EntryReader, firstDeadlineId } from '../../protocol/entry.js';
import { onceEnd, onceStart } from '../../protocol/once-keys.js';
import { LeasedKeys } from '../leases/leased-keys.js';
import type { Address, Pages } from '../memory/memory.js';
import {
  publishOldest,
  publishRevision,
  publishTable,
  publishVersion,
  publishVersions,
} from '../memory/published.js';
import { Slab } from '../memory/slab.js';
import { allocateKey, copyValue, writeKey } from './copy-in.js';
import { Defragmenter } from './defragmenter.js';
import { type ChangeNumber, column, History, type RowVisitor, rowWords } from './history.js';
import { ByteOrdering, isBefore, KeyOrder, type KeyPosition } from './key-order.js';
import { type ByteSource, findKey, hashOf, isKey, KeyTable, partOf } from './key-table.js';
import { KeyView, keyWord } from './key-view.js';
import { isCommandRecordKey, isRecordKey, OnceUsage } from './once-usage.js';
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
} from './version.js';

/** The revision of an empty store. The first write creates the next one. */
export const firstRevision = 1;

/**
 * The keys between two positions of the sorted index. The range shrinks as keys are taken from it.
 */
export interface KeyCursor {
  readonly start: KeyPosition;
  readonly end: KeyPosition;
}

export type KeyLimits = { readonly blockKeysMax: number; readonly prefetchedMax: number };

/** Stores the keys and their versions, and keeps the hash table, indexes and history consistent. */
export class Records extends KeyView<Pages> {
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
  /**
   * The probable key address for each command of the entry being applied. Removing a key
   * invalidates all of them.
   */
  readonly #prefetched: Int32Array;
  #prefetchedCount = 0;
  /** The first change that is not visible to other threads yet. */
  #published: ChangeNumber = 0;
  readonly #slab: Slab;
  readonly #table: KeyTable;
  readonly #order: KeyOrder;
  /** Called with the lease id whenever a key is detached from a lease. */
  readonly #onLeaseDetached: (leaseId: number) => void;

  constructor(memory: Pages, bounds: KeyLimits, onLeaseDetached: (leaseId: number) => void) {
    super(memory);
    this.#prefetched = new Int32Array(bounds.prefetchedMax);
    this.history = new History(firstRevision);
    this.#slab = new Slab(memory);
    this.#table = new KeyTable(memory, this.#slab);
    this.#order = new KeyOrder(new ByteOrdering(memory), bounds.blockKeysMax);
    this.leased = new LeasedKeys(memory, bounds.blockKeysMax);
    this.defragmenter = new Defragmenter(this, this.#slab);
    this.#onLeaseDetached = onLeaseDetached;
  }

  /** The address of the hash table. */
  get table(): Address {
    return this.#table.root;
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
    this.#table.flush();
    this.prepublish(this.unpublished);
    publishTable(this.memory, this.#table.root);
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
    for (const part of [this.#slab, this.#order, this.leased]) part.clear();
  }

  /** Returns the address of the key with these bytes, or 0. The key may be a deleted one. */
  find(source: ByteSource, start: number, end: number): Address {
    const hash = hashOf(source, start, end);
    return findKey(this.memory, partOf(this.#table.root, hash), hash, source, start, end);
  }

  textOf(key: Address): Buffer {
    const start = this.keyStart(key);
    return Buffer.from(this.memory.bytes.subarray(start, start + this.keyBytes(key)));
  }

  /** Returns a key's current version, or 0 if the key is absent or deleted. */
  newest(key: Address): Address {
    const version = key === 0 ? 0 : (this.memory.words[2 * key + keyWord.newest] ?? 0);
    return version === 0 || valueBytesOf(this.memory, version) === deleted ? 0 : version;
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
    const own = key || this.#addKey(source, keyStart, keyEnd);
    const version = this.#slab.allocate(versionBytes(valueEnd - valueStart, leaseId));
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
    const version = this.#slab.allocate(versionHeadBytes);
    this.memory.floats[version + versionFloat.createRevision] = 0;
    this.memory.words[2 * version + versionWord.setCount] = 0;
    this.#link(key, version, deleted, this.revision, 0);
  }

  /**
   * Adds the version at a snapshot reader's position. `find` may miss its key until `publishAll`.
   */
  restore(entry: EntryReader): void {
    const { keyStart, keyEnd, valueStart, valueBytes, revision, leaseId } = entry;
    const key = this.#restoreKey(entry, keyStart, keyEnd);
    if (revision > this.revision) this.revision = revision;
    const version = this.#slab.allocate(versionBytes(Math.max(0, valueBytes), leaseId));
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
   * Looks up the keys of a whole log entry and touches the newest version of each, before any
   * command runs. Here the CPU can overlap many cache misses, whereas the commands would incur them
   * one after another. Once the state outgrows the CPU caches, a replica spends most of its time
   * waiting for memory.
   */
  prefetch(entry: BatchReader): void {
    const { memory } = this;
    const { words } = memory;
    const keys = this.#prefetched;
    let count = 0;
    while (entry.nextBatch()) {
      while (entry.nextCommand()) {
        const { position } = entry;
        // The key of a custom state machine's command is only the name of the state machine.
        if (position >= keys.length || entry.op === op.command) continue;
        while (count < position) keys[count++] = 0;
        keys[count++] = hashOf(entry, entry.keyStart, entry.keyEnd);
      }
    }
    this.#table.guessKeys(keys, count);
    this.#prefetchedCount = count;
    let sum = 0;
    for (let at = 0; at < count; at += 1) sum ^= words[2 * (keys[at] ?? 0) + keyWord.newest] ?? 0;
    for (let at = 0; at < count; at += 1) {
      const version = words[2 * (keys[at] ?? 0) + keyWord.newest] ?? 0;
      sum ^= words[2 * version + versionWord.valueBytes] ?? 0;
    }
    memory.prefetched = sum;
  }

  /** Like `find`, for the key of a command. Usually `prefetch` has already found it. */
  keyOf(command: BatchReader): Address {
    const { keyStart, keyEnd, position } = command;
    const key = position < this.#prefetchedCount ? (this.#prefetched[position] ?? 0) : 0;
    const isFound = key !== 0 && isKey(this.memory.words, key, command, keyStart, keyEnd);
    return isFound ? key : this.find(command, keyStart, keyEnd);
  }

  /**
   * Returns the keys in a command's range, which runs from the command's key up to its value, or to
   * the last key if it is open-ended. Idempotency records are hidden unless the range starts among
   * them, so a range that spans them is returned as two cursors. Data format 3 treated them as
   * ordinary keys.
   */
  rangesOf({ bytes, flags, keyStart, keyEnd, valueEnd, format }: BatchReader): KeyCursor[] {
    const isOpen = (flags & commandFlag.isOpen) !== 0;
    const start = this.#seek(bytes, keyStart, keyEnd);
    const end = isOpen ? this.#order.end : this.#seek(bytes, keyEnd, valueEnd);
    if (format <= 3) return [{ start, end }];
    const endsBefore = !isOpen && onceStart.compare(bytes, keyEnd, valueEnd) >= 0;
    if (endsBefore || onceStart.compare(bytes, keyStart, keyEnd) <= 0) return [{ start, end }];
    const before = { start, end: this.#seek(onceStart, 0, onceStart.length) };
    return [before, { start: this.#seek(onceEnd, 0, onceEnd.length), end }];
  }

  /** Returns a cursor over the keys that are greater than or equal to `text`. */
  from(text: Buffer): KeyCursor {
    return { start: this.#seek(text, 0, text.length), end: this.#order.end };
  }

  /** A new cursor over all keys, including deleted ones that are still in the index. */
  get all(): KeyCursor {
    return { start: this.#order.start, end: this.#order.end };
  }

  get order(): Pick<KeyOrder, 'numbered'> {
    return this.#order;
  }

  /** Takes the first key from a cursor. Returns 0 if it is empty. */
  next({ start, end }: KeyCursor): Address {
    return isBefore(start, end) ? this.#order.next(start) : 0;
  }

  /**
   * Skips deleted keys at the start of a cursor. Returns false if there may be more. See
   * `KeyOrder.skipDeleted`.
   */
  skipDeleted({ start, end }: KeyCursor): boolean {
    return this.#order.skipDeleted(start, end, this.#isDeleted);
  }

  readonly #isDeleted = (key: Address): boolean => this.newest(key) === 0;

  /**
   * Fills `keys` from the start of a cursor, and prefetches their newest versions. Returns the
   * count.
   */
  take(range: KeyCursor, keys: Uint32Array): number {
    const { words } = this.memory;
    let count = 0;
    for (; count < keys.length && isBefore(range.start, range.end); count += 1) {
      keys[count] = this.#order.next(range.start);
    }
    let sum = 0;
    for (let at = 0; at < count; at += 1) sum ^= words[2 * (keys[at] ?? 0) + keyWord.newest] ?? 0;
    for (let at = 0; at < count; at += 1) {
      const word = 2 * (words[2 * (keys[at] ?? 0) + keyWord.newest] ?? 0);
      // A cache line holds 16 words, so this touches three consecutive lines.
      sum ^= (words[word] ?? 0) ^ (words[word + 16] ?? 0) ^ (words[word + 32] ?? 0);
    }
    this.memory.prefetched = sum;
    return count;
  }

  /** Takes the last key from a cursor. Returns 0 if it is empty. */
  previous({ start, end }: KeyCursor): Address {
    return isBefore(start, end) ? this.#order.previous(end) : 0;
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
      if (before !== 0) this.#slab.free(before);
      if (rows[row + column.valueBytes] !== deleted) continue;
      const key = rows[row + column.key] ?? 0;
      const version = rows[row + column.version] ?? 0;
      if (this.memory.words[2 * key + keyWord.newest] === version) this.#removeKey(key, version);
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
    const version = this.#slab.allocate(versionHeadBytes + valueBytes);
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
      if (change > 0 && before !== 0) this.#order.revive(key);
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

  #seek(bytes: Buffer, start: number, end: number): KeyPosition {
    const probe = allocateKey(this.memory, this.#slab, end - start);
    copyBytes({ bytes, start, end }, this.memory.bytes, this.keyStart(probe));
    const position = this.#order.seek(probe);
    this.#slab.free(probe);
    return position;
  }

  #addKey(source: ByteSource, start: number, end: number): Address {
    const key = writeKey(this.memory, this.#slab, source, start, end);
    this.#table.add(hashOf(source, start, end), key);
    this.#order.add(key);
    return key;
  }

  /**
   * Finds or adds a key during a restore. A snapshot begins with its keys in sorted order, and a
   * key that sorts after all others needs no search.
   */
  #restoreKey(source: ByteSource, start: number, end: number): Address {
    const key = writeKey(this.memory, this.#slab, source, start, end);
    if (this.#order.append(key)) {
      this.#table.addBuffered(hashOf(source, start, end), key);
      return key;
    }
    this.#slab.free(key);
    this.#table.flush();
    return this.find(source, start, end) || this.#addKey(source, start, end);
  }

  #removeKey(key: Address, version: Address): void {
    this.#prefetchedCount = 0;
    const start = this.keyStart(key);
    const hash = hashOf(this.memory, start, start + this.keyBytes(key));
    this.#table.remove(hash, key);
    this.#order.remove(key);
    this.#slab.free(version);
    this.#slab.free(key);
  }
}
