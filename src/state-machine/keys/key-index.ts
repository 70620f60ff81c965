/**
 * Finds the store's keys: a single key through the hash table (`key-table.ts`), and a range of keys
 * through the sorted index (`key-order.ts`).
 *
 * `KeyIndex` is the base class of `Records`, which adds the keys' versions. A deleted key stays in
 * both indexes until its last version is discarded.
 */
import type { BatchReader } from '../../protocol/batch-reader.ts';
import { copyBytes } from '../../protocol/bytes.ts';
import { commandFlag, op } from '../../protocol/command.ts';
import { onceEnd, onceStart } from '../../protocol/once-keys.ts';
import type { Address, Pages } from '../memory/memory.ts';
import { Slab } from '../memory/slab.ts';
import { ByteOrdering } from './byte-ordering.ts';
import { allocateKey, writeKey } from './copy-in.ts';
import { isBefore, KeyOrder, type KeyPosition } from './key-order.ts';
import { type ByteSource, findKey, hashOf, isKey, KeyTable, partOf } from './key-table.ts';
import { KeyView, keyWord } from './key-view.ts';
import { deleted, valueBytesOf, versionWord } from './version.ts';

/**
 * The keys between two positions of the sorted index. The range shrinks as keys are taken from it.
 */
export interface KeyCursor {
  readonly start: KeyPosition;
  readonly end: KeyPosition;
}

export type KeyLimits = { readonly blockKeysMax: number; readonly prefetchedMax: number };

/** Owns the keys, and keeps the hash table and the sorted index consistent with each other. */
export class KeyIndex extends KeyView<Pages> {
  protected readonly slab: Slab;
  protected readonly hashed: KeyTable;
  protected readonly sorted: KeyOrder;
  /**
   * The probable key address for each command of the entry being applied. Removing a key
   * invalidates all of them.
   */
  readonly #prefetched: Int32Array;
  #prefetchedCount = 0;

  constructor(memory: Pages, bounds: KeyLimits) {
    super(memory);
    this.slab = new Slab(memory);
    this.hashed = new KeyTable(memory, this.slab);
    this.sorted = new KeyOrder(new ByteOrdering(memory), bounds.blockKeysMax);
    this.#prefetched = new Int32Array(bounds.prefetchedMax);
  }

  /** The address of the hash table. */
  get table(): Address {
    return this.hashed.root;
  }

  /** Returns the address of the key with these bytes, or 0. The key may be a deleted one. */
  find(source: ByteSource, start: number, end: number): Address {
    const hash = hashOf(source, start, end);
    return findKey(this.memory, partOf(this.hashed.root, hash), hash, source, start, end);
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
    // A single key has no cache misses to overlap.
    this.#prefetchedCount = count > 1 ? count : 0;
    if (count <= 1) return;
    this.hashed.guessKeys(keys, count);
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
    const end = isOpen ? this.sorted.end : this.#seek(bytes, keyEnd, valueEnd);
    if (format <= 3) return [{ start, end }];
    const endsBefore = !isOpen && onceStart.compare(bytes, keyEnd, valueEnd) >= 0;
    if (endsBefore || onceStart.compare(bytes, keyStart, keyEnd) <= 0) return [{ start, end }];
    const before = { start, end: this.#seek(onceStart, 0, onceStart.length) };
    return [before, { start: this.#seek(onceEnd, 0, onceEnd.length), end }];
  }

  /** Returns a cursor over the keys that are greater than or equal to `text`. */
  from(text: Buffer): KeyCursor {
    return { start: this.#seek(text, 0, text.length), end: this.sorted.end };
  }

  /** A new cursor over all keys, including deleted ones that are still in the index. */
  get all(): KeyCursor {
    return { start: this.sorted.start, end: this.sorted.end };
  }

  get order(): Pick<KeyOrder, 'numbered'> {
    return this.sorted;
  }

  /** Takes the first key from a cursor. Returns 0 if it is empty. */
  next({ start, end }: KeyCursor): Address {
    return isBefore(start, end) ? this.sorted.next(start) : 0;
  }

  /**
   * Skips deleted keys at the start of a cursor. Returns false if there may be more. See
   * `KeyOrder.skipDeleted`.
   */
  skipDeleted({ start, end }: KeyCursor): boolean {
    return this.sorted.skipDeleted(start, end, this.#isDeleted);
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
      keys[count] = this.sorted.next(range.start);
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
    return isBefore(start, end) ? this.sorted.previous(end) : 0;
  }

  #seek(bytes: Buffer, start: number, end: number): KeyPosition {
    const probe = allocateKey(this.memory, this.slab, end - start);
    copyBytes({ bytes, start, end }, this.memory.bytes, this.keyStart(probe));
    const position = this.sorted.seek(probe);
    this.slab.free(probe);
    return position;
  }

  protected addKey(source: ByteSource, start: number, end: number): Address {
    const key = writeKey(this.memory, this.slab, source, start, end);
    this.hashed.add(hashOf(source, start, end), key);
    this.sorted.add(key);
    return key;
  }

  /**
   * Finds or adds a key during a restore. A snapshot begins with its keys in sorted order, and a
   * key that sorts after all others needs no search.
   */
  protected restoreKey(source: ByteSource, start: number, end: number): Address {
    const key = writeKey(this.memory, this.slab, source, start, end);
    if (this.sorted.append(key)) {
      this.hashed.addBuffered(hashOf(source, start, end), key);
      return key;
    }
    this.slab.free(key);
    this.hashed.flush();
    return this.find(source, start, end) || this.addKey(source, start, end);
  }

  protected removeKey(key: Address, version: Address): void {
    this.#prefetchedCount = 0;
    const start = this.keyStart(key);
    const hash = hashOf(this.memory, start, start + this.keyBytes(key));
    this.hashed.remove(hash, key);
    this.sorted.remove(key);
    this.slab.free(version);
    this.slab.free(key);
  }
}
