/**
 * The keys of a store with their values, now and in the past.
 *
 * Nothing is overwritten. A change adds a version of its key and leaves the old one, until the
 * history moves past the change. So one idea serves everybody who looks back: snapshots, pages of
 * long ranges, reads of the past and watches. And readers in other threads need no lock.
 *
 *     hash table ──> key ──> newest version ──> version before it ──> …
 *     order of keys ──^         ^
 *     history ──────────────────┘
 */
import { copyBytes } from '../../protocol/bytes.js';
import { type BatchReader, commandFlag, op } from '../../protocol/command.js';
import { type EntryReader, firstDeadlineId } from '../../protocol/entry.js';
import { onceEnd, onceStart } from '../../protocol/once-keys.js';
import { LeasedKeys } from '../leases/leased-keys.js';
import type { Address, MemoryView, Pages } from '../memory/memory.js';
import {
  publishOldest,
  publishRevision,
  publishTable,
  publishVersion,
  publishVersions,
} from '../memory/published.js';
import { Slab } from '../memory/slab.js';
import { copyIn, unitCopyBytesMax } from '../memory/unit-copy.js';
import { Defragmenter } from './defragmenter.js';
import { type ChangeNumber, column, History, type RowVisitor, rowWords } from './history.js';
import { ByteOrdering, isBefore, KeyOrder, type KeyPosition } from './key-order.js';
import { type ByteSource, findKey, hashOf, isKey, KeyTable, partOf } from './key-table.js';
import { KeyView, keyHeadBytes } from './key-view.js';
import { isOfCommand, isRecordKey, OnceUsage } from './once-usage.js';
import {
  beforeOf,
  createRevisionOf,
  deadlineAt,
  deleted,
  leaseOf,
  valueAt,
  valueBytesOf,
  valueStartOf,
  versionBytes,
  versionHeadBytes,
} from './version.js';

/** The revision of an empty store. The first write makes the next one. */
export const firstRevision = 1;

/** The keys between two positions. It gets shorter as they are taken. */
export interface KeyCursor {
  readonly start: KeyPosition;
  readonly end: KeyPosition;
}

export type KeyBounds = { readonly blockKeysMax: number; readonly prefetchedMax: number };

export class Records extends KeyView<Pages> {
  readonly history: History;
  readonly leased: LeasedKeys;
  readonly defragmenter: Defragmenter;
  /** Its memory belongs to other records now. The numbers and the history are what they were. */
  isCleared = false;
  /** The newest revision. */
  revision: number = firstRevision;
  /** Keys that have a value. */
  size = 0;
  /** Bytes of all keys and their newest values, each with what a snapshot adds. */
  byteLength = 0;
  readonly once: OnceUsage = new OnceUsage();
  /** The keys of the entry that is applied, probably; none once a key was removed. */
  readonly #prefetched: Int32Array;
  #prefetchedCount = 0;
  /** The first change that readers do not see yet. */
  #published: ChangeNumber = 0;
  readonly #slab: Slab;
  readonly #table: KeyTable;
  readonly #order: KeyOrder;
  /** Hears of each lease that a key has left. */
  readonly #onLeft: (leaseId: number) => void;

  constructor(memory: Pages, bounds: KeyBounds, onLeft: (leaseId: number) => void) {
    super(memory);
    this.#prefetched = new Int32Array(bounds.prefetchedMax);
    this.history = new History(firstRevision);
    this.#slab = new Slab(memory);
    this.#table = new KeyTable(memory, this.#slab);
    this.#order = new KeyOrder(new ByteOrdering(memory), bounds.blockKeysMax);
    this.leased = new LeasedKeys(memory, bounds.blockKeysMax);
    this.defragmenter = new Defragmenter(this, this.#slab);
    this.#onLeft = onLeft;
  }

  /** Where the hash table is. */
  get table(): Address {
    return this.#table.root;
  }

  /** How many changes readers in other threads do not see yet. */
  get unpublished(): number {
    return this.history.end - this.#published;
  }

  /** Lets readers in other threads see all changes. */
  publish(): void {
    this.prepublish(this.unpublished);
    publishRevision(this.memory, this.revision);
  }

  /** Does the work of `publish` for so many changes. Until `publish`, readers avoid their keys. */
  prepublish(count: number): void {
    publishVersions(this.memory, this.history, this.#published, this.#published + count);
    this.#published += count;
  }

  /** Lets readers look at these records, instead of others. */
  publishAll(): void {
    this.#table.settle();
    this.prepublish(this.unpublished);
    publishTable(this.memory, this.#table.root);
    this.#publishOldest();
    publishRevision(this.memory, this.revision);
  }

  /** Goes on from a later revision, without a change. */
  skipTo(revision: number): void {
    this.history.gaps = [...this.history.gaps, [this.revision, revision]];
    this.revision = revision;
    this.#publishOldest();
  }

  /** Readers know only its last 32 bits. So they ask a node for what lies before a gap. */
  #publishOldest(): void {
    const { oldest, gaps } = this.history;
    publishOldest(this.memory, Math.max(oldest, gaps.at(-1)?.[1] ?? 0));
  }

  /** Frees all memory. */
  clear(): void {
    this.isCleared = true;
    for (const part of [this.#slab, this.#order, this.leased]) part.clear();
  }

  /** The key with these bytes, or 0. It may have no value. */
  find(source: ByteSource, start: number, end: number): Address {
    const hash = hashOf(source, start, end);
    return findKey(this.memory, partOf(this.#table.root, hash), hash, source, start, end);
  }

  textOf(key: Address): Buffer {
    const start = this.keyStart(key);
    return Buffer.from(this.memory.bytes.subarray(start, start + this.keyBytes(key)));
  }

  /** The newest value of a key, or 0. */
  newest(key: Address): Address {
    const version = key === 0 ? 0 : (this.memory.words[2 * key] ?? 0);
    return version === 0 || valueBytesOf(this.memory, version) === deleted ? 0 : version;
  }

  leaseOf(version: Address): number {
    return leaseOf(this.memory, version);
  }

  /**
   * Sets a key in the newest revision. The value stands in the same memory as the key. `key` is
   * what `find` returns.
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
    const before = words[2 * own] ?? 0;
    const isNew = before === 0 || words[2 * before + 1] === deleted;
    floats[version + 2] = isNew ? revision : Math.abs(floats[before + 2] ?? 0);
    words[2 * version + 6] = isNew ? 1 : (words[2 * before + 6] ?? 0) + 1;
    copy(source, valueStart, valueEnd, memory, version);
    this.#link(own, version, valueEnd - valueStart, revision, leaseId);
  }

  /** Deletes the value of a key in the newest revision. The key must have one. */
  delete(key: Address): void {
    const version = this.#slab.allocate(versionHeadBytes);
    this.memory.floats[version + 2] = 0;
    this.memory.words[2 * version + 6] = 0;
    this.#link(key, version, deleted, this.revision, 0);
  }

  /** Adds the version at a reader of a snapshot. `find` may miss its key until `publishAll`. */
  restore(entry: EntryReader): void {
    const { keyStart, keyEnd, valueStart, valueBytes, revision, leaseId } = entry;
    const key = this.#restoreKey(entry, keyStart, keyEnd);
    if (revision > this.revision) this.revision = revision;
    const version = this.#slab.allocate(versionBytes(Math.max(0, valueBytes), leaseId));
    const { words, floats } = this.memory;
    floats[version + 2] = entry.createRevision;
    words[2 * version + 6] = entry.version;
    copy(entry, valueStart, valueStart + Math.max(0, valueBytes), this.memory, version);
    if (words[2 * key] !== 0 || leaseId !== 0 || valueBytes < 0 || revision > this.history.oldest) {
      this.#link(key, version, valueBytes, revision, leaseId);
      return;
    }
    // Nearly every entry is a first value, without a lease, and older than the history.
    words[2 * version] = 0;
    words[2 * version + 1] = valueBytes;
    floats[version + 1] = revision;
    words[2 * version + 7] = 0;
    words[2 * key] = version;
    publishVersion(this.memory, key, version);
    this.size += 1;
    this.byteLength += versionHeadBytes + keyEnd - keyStart + valueBytes;
  }

  /**
   * Finds the keys of a whole entry, and reads the newest version of each, before any command is
   * done. Here the processor can wait for many of them at the same time, and later only for one
   * after the other. If the state is larger than its caches, a replica spends most of its time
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
        // The key of a custom machine's command is only the name of the machine.
        if (position >= keys.length || entry.op === op.command) continue;
        while (count < position) keys[count++] = 0;
        keys[count++] = hashOf(entry, entry.keyStart, entry.keyEnd);
      }
    }
    this.#table.guessKeys(keys, count);
    this.#prefetchedCount = count;
    let sum = 0;
    for (let at = 0; at < count; at += 1) sum ^= words[2 * (keys[at] ?? 0)] ?? 0;
    for (let at = 0; at < count; at += 1) {
      sum ^= words[2 * (words[2 * (keys[at] ?? 0)] ?? 0) + 1] ?? 0;
    }
    memory.prefetched = sum;
  }

  /** As `find`, for the key of a command. Mostly `prefetch` has found it. */
  keyOf(command: BatchReader): Address {
    const { keyStart, keyEnd, position } = command;
    const key = position < this.#prefetchedCount ? (this.#prefetched[position] ?? 0) : 0;
    const isFound = key !== 0 && isKey(this.memory.words, key, command, keyStart, keyEnd);
    return isFound ? key : this.find(command, keyStart, keyEnd);
  }

  /**
   * The keys of a span: from the key of a command up to its value, or to the last key. They are in
   * two parts if the records of `once` lie between them. Data format 3 took these for usual keys.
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

  /** The keys that are not less than this one. */
  from(text: Buffer): KeyCursor {
    return { start: this.#seek(text, 0, text.length), end: this.#order.end };
  }

  /** All keys. */
  get all(): KeyCursor {
    return { start: this.#order.start, end: this.#order.end };
  }

  get order(): Pick<KeyOrder, 'numbered'> {
    return this.#order;
  }

  /** Takes the first key; 0 if there is none. */
  next({ start, end }: KeyCursor): Address {
    return isBefore(start, end) ? this.#order.next(start) : 0;
  }

  /** Drops deleted keys from the start. False if there may be more; see `KeyOrder.passDeleted`. */
  passDeleted({ start, end }: KeyCursor): boolean {
    return this.#order.passDeleted(start, end, this.#isDeleted);
  }

  readonly #isDeleted = (key: Address): boolean => this.newest(key) === 0;

  /** Fills `keys` with the first keys, and gets their newest versions into the caches. */
  take(range: KeyCursor, keys: Uint32Array): number {
    const { words } = this.memory;
    let count = 0;
    for (; count < keys.length && isBefore(range.start, range.end); count += 1) {
      keys[count] = this.#order.next(range.start);
    }
    let sum = 0;
    for (let at = 0; at < count; at += 1) sum ^= words[2 * (keys[at] ?? 0)] ?? 0;
    for (let at = 0; at < count; at += 1) {
      const word = 2 * (words[2 * (keys[at] ?? 0)] ?? 0);
      // A line of the cache has 16 words.
      sum ^= (words[word] ?? 0) ^ (words[word + 16] ?? 0) ^ (words[word + 32] ?? 0);
    }
    this.memory.prefetched = sum;
    return count;
  }

  /** Takes the last key; 0 if there is none. */
  previous({ start, end }: KeyCursor): Address {
    return isBefore(start, end) ? this.#order.previous(end) : 0;
  }

  /** Forgets up to `changesMax` changes that nobody needs, or that are not after `compacted`. */
  forget(compacted: number, changesMax?: number): void {
    const { history } = this;
    const [first, end] = history.forget(compacted, changesMax);
    if (first === end) return;
    // A reader that finds its revision forgotten does not trust what it has copied.
    this.#publishOldest();
    history.visit(first, end, this.#free);
  }

  /** Frees what forgotten changes have replaced, and the keys that they have left deleted. */
  readonly #free: RowVisitor = (rows, start, end) => {
    for (let row = start; row < end; row += rowWords) {
      const before = rows[row + column.before] ?? 0;
      if (before !== 0) this.#slab.free(before);
      if (rows[row + column.valueBytes] !== deleted) continue;
      const key = rows[row + column.key] ?? 0;
      const version = rows[row + column.version] ?? 0;
      if (this.memory.words[2 * key] === version) this.#removeKey(key, version);
    }
  };

  /** What `set` and `#link` do if the key has a value without a lease. False if it has not. */
  #replace(key: Address, source: ByteSource, start: number, end: number): boolean {
    const { memory, revision } = this;
    const before = memory.words[2 * key] as number;
    // It is 0 in a deletion, and negative with a deadline.
    const createRevision = memory.floats[before + 2] as number;
    if (createRevision <= 0 || memory.words[2 * before + 7] !== 0) return false;
    const valueBytes = end - start;
    const version = this.#slab.allocate(versionHeadBytes + valueBytes);
    const { words, floats } = memory;
    const bytesBefore = words[2 * before + 1] as number;
    words[2 * version] = before;
    words[2 * version + 1] = valueBytes;
    floats[version + 1] = revision;
    floats[version + 2] = createRevision;
    words[2 * version + 6] = (words[2 * before + 6] as number) + 1;
    words[2 * version + 7] = 0;
    copy(source, start, end, memory, version);
    words[2 * key] = version;
    this.byteLength += valueBytes - bytesBefore;
    const counted = (words[2 * key + 1] as number) + Math.max(valueBytes, bytesBefore);
    this.history.add(revision, key, version, before, valueBytes, counted);
    return true;
  }

  /** Writes the rest of a version, and makes it the newest one of its key. */
  #link(
    key: Address,
    version: Address,
    valueBytes: number,
    revision: number,
    leaseId: number,
  ): void {
    const { words, floats } = this.memory;
    const before = words[2 * key] ?? 0;
    words[2 * version] = before;
    words[2 * version + 1] = valueBytes;
    words[2 * version + 7] = leaseId;
    floats[version + 1] = revision;
    const bytesBefore = before === 0 ? deleted : (words[2 * before + 1] ?? 0);
    // As `leaseOf` would say. A call of it costs every write a number on the heap.
    const hadLease =
      bytesBefore !== deleted && (words[2 * before + 7] !== 0 || (floats[before + 2] ?? 0) < 0);
    if (bytesBefore === deleted || valueBytes === deleted) {
      const change = Number(valueBytes !== deleted) - Number(bytesBefore !== deleted);
      if (change > 0 && before !== 0) this.#order.revive(key);
      this.size += change;
      this.byteLength += change * (versionHeadBytes + (words[2 * key + 1] ?? 0));
    }
    this.byteLength += Math.max(0, valueBytes) - Math.max(0, bytesBefore);
    if (hadLease) this.#linkLeased(key, version, this.leaseOf(before), leaseId);
    else if (leaseId !== 0) this.#linkLeased(key, version, 0, leaseId);
    else words[2 * key] = version;
    // A snapshot begins with versions that are older than its history.
    const { history } = this;
    const counted = (words[2 * key + 1] ?? 0) + Math.max(0, valueBytes, bytesBefore);
    if (revision > history.oldest) history.add(revision, key, version, before, valueBytes, counted);
    else publishVersion(this.memory, key, version);
  }

  /** The end of `#link` for a key that has a lease, or had one. */
  #linkLeased(key: Address, version: Address, leaseBefore: number, leaseId: number): void {
    const { memory, leased } = this;
    if (leaseId >= firstDeadlineId) {
      memory.floats[deadlineAt(version, valueBytesOf(memory, version))] = leaseId;
      memory.floats[version + 2] = -createRevisionOf(memory, version);
    }
    this.byteLength += versionBytes(0, leaseId) - versionBytes(0, leaseBefore);
    if (isRecordKey(memory, key)) {
      const bytesBefore = this.#leasedBytes(key, beforeOf(memory, version), leaseBefore);
      const bytesNow = this.#leasedBytes(key, version, leaseId);
      this.once.note(bytesBefore, bytesNow);
      if (isOfCommand(memory, key)) this.once.commandBytes += bytesNow - bytesBefore;
    }
    const hasLeft = leaseBefore !== 0 && leaseBefore !== leaseId;
    if (hasLeft) leased.remove(key, leaseBefore);
    memory.words[2 * key] = version;
    if (leaseId !== 0 && leaseId !== leaseBefore) leased.add(key, leaseId);
    if (hasLeft) this.#onLeft(leaseBefore);
  }

  /** The bytes by which a write is judged. They never depend on the results of a custom machine. */
  get countedBytes(): number {
    return this.byteLength - this.once.commandBytes;
  }

  /** What a version adds to `byteLength`; 0 if it has no lease. */
  #leasedBytes(key: Address, version: Address, leaseId: number): number {
    if (leaseId === 0) return 0;
    return this.keyBytes(key) + versionBytes(valueBytesOf(this.memory, version), leaseId);
  }

  #seek(bytes: Buffer, start: number, end: number): KeyPosition {
    const probe = this.#allocateKey(end - start);
    copyBytes({ bytes, start, end }, this.memory.bytes, this.keyStart(probe));
    const position = this.#order.seek(probe);
    this.#slab.free(probe);
    return position;
  }

  #addKey(source: ByteSource, start: number, end: number): Address {
    const key = this.#writeKey(source, start, end);
    this.#table.add(hashOf(source, start, end), key);
    this.#order.add(key);
    return key;
  }

  /** A snapshot begins with its keys in their order. A key after all others needs no search. */
  #restoreKey(source: ByteSource, start: number, end: number): Address {
    const key = this.#writeKey(source, start, end);
    if (this.#order.append(key)) {
      this.#table.addLater(hashOf(source, start, end), key);
      return key;
    }
    this.#slab.free(key);
    this.#table.settle();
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

  /** Copies a key into this memory, without a version. */
  #writeKey({ bytes, view }: ByteSource, start: number, end: number): Address {
    const key = this.#allocateKey(end - start);
    const { words } = this.memory;
    let word = 2 * key + 3;
    let at = start;
    for (; at + 4 <= end; at += 4) words[word++] = view.getInt32(at, true);
    let tail = 0;
    for (let last = end - 1; last >= at; last -= 1) tail = (tail << 8) | (bytes[last] ?? 0);
    if (at < end) words[word] = tail;
    return key;
  }

  /** A key of so many bytes, without its text. */
  #allocateKey(length: number): Address {
    const key = this.#slab.allocate(keyHeadBytes + length);
    const { words, floats } = this.memory;
    // Zeros after the key make it comparable by words.
    if (length > 0) floats[key + ((keyHeadBytes + length - 1) >> 3)] = 0;
    words[2 * key] = 0;
    words[2 * key + 1] = length;
    words[2 * key + 2] = 0;
    return key;
  }
}

/** Copies a value into its version. */
function copy(source: ByteSource, start: number, end: number, to: MemoryView, at: Address): void {
  const { bytes, view } = source;
  const hasWholeUnits = end + 8 <= bytes.length;
  if (hasWholeUnits && end - start <= unitCopyBytesMax) copyIn(view, start, end, to, valueAt(at));
  else bytes.copy(to.bytes, valueStartOf(at), start, end);
}
