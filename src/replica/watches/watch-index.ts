/**
 * A node's index of watches by key range. For each changed key, it finds the matching watches
 * without scanning all of them.
 *
 * Watches on a single key are stored in a hash table. Watches on a range are stored in an interval
 * tree: a treap ordered by range start, in which each node records the highest range end in its
 * subtree.
 */
import { viewOf } from '../../protocol/bytes.ts';
import { isOnceKey } from '../../protocol/once-keys.ts';
import type { KeyString } from '../../protocol/watch-message.ts';
import { type ByteSource, hashOf } from '../../state-machine/keys/key-table.ts';

export interface Watched {
  readonly start: KeyString;
  readonly end: KeyString | undefined;
}

/** A treap node, which holds all watches on the same range. */
interface Range<T> {
  readonly start: KeyString;
  readonly end: KeyString;
  readonly watches: Set<T>;
  readonly priority: number;
  highestEnd: KeyString;
  left: Range<T> | undefined;
  right: Range<T> | undefined;
}

/**
 * The end of an unbounded range. Keys have one character per byte, so this sorts after all of them.
 */
const noEnd = '\u0100';
/** The hash table is split into this many maps, so that resizing one never takes long. */
const shards = 64;

export class WatchIndex<T extends Watched> {
  /** The total number of watches and ranges examined. Callers use it to limit their work. */
  examinedCount = 0;
  readonly #keys: (Map<number, Set<T>> | undefined)[] = Array.from({ length: shards });
  #keyCount = 0;
  #root: Range<T> | undefined;
  #rangesMade = 0;

  add(watch: T): void {
    const { start, end = noEnd } = watch;
    if (!isOneKey(watch)) {
      const range = this.#rangeOf(start, end) ?? this.#addRange(start, end);
      range.watches.add(watch);
      return;
    }
    const hash = hashOfString(start);
    const keys = this.#keys[hash % shards] ?? new Map<number, Set<T>>();
    this.#keys[hash % shards] = keys;
    keys.getOrInsertComputed(hash, () => new Set()).add(watch);
    this.#keyCount += 1;
  }

  /** Removes a watch, which must have been added before. */
  remove(watch: T): void {
    const { start, end = noEnd } = watch;
    if (!isOneKey(watch)) {
      const range = this.#rangeOf(start, end);
      range?.watches.delete(watch);
      if (range?.watches.size === 0) this.#root = without(this.#root, range);
      return;
    }
    const hash = hashOfString(start);
    const keys = this.#keys[hash % shards];
    const watches = keys?.get(hash);
    watches?.delete(watch);
    if (watches?.size === 0) keys?.delete(hash);
    this.#keyCount -= 1;
  }

  /**
   * Appends to `found` the watches that match the key at `source[start…end)`. The internal keys of
   * idempotency records (`once`) match no watch.
   */
  find(source: ByteSource, start: number, end: number, found: T[]): void {
    const { bytes } = source;
    if (bytes[start] === 0xff && isOnceKey({ bytes, start, end })) return;
    if (this.#root !== undefined) this.#findRanges(this.#root, bytes, start, end, found);
    if (this.#keyCount === 0) return;
    const hash = hashOf(source, start, end) >>> 2;
    const watches = this.#keys[hash % shards]?.get(hash);
    if (watches === undefined) return;
    this.examinedCount += watches.size;
    for (const watch of watches) {
      if (compareKey(bytes, start, end, watch.start) === 0) found.push(watch);
    }
  }

  #findRanges(root: Range<T>, bytes: Buffer, start: number, end: number, found: T[]): void {
    for (let range: Range<T> | undefined = root; range !== undefined; range = range.right) {
      this.examinedCount += 1;
      if (compareKey(bytes, start, end, range.highestEnd) >= 0) return;
      if (range.left !== undefined) this.#findRanges(range.left, bytes, start, end, found);
      if (compareKey(bytes, start, end, range.start) < 0) return;
      if (compareKey(bytes, start, end, range.end) >= 0) continue;
      this.examinedCount += range.watches.size;
      for (const watch of range.watches) found.push(watch);
    }
  }

  #rangeOf(start: KeyString, end: KeyString): Range<T> | undefined {
    let range = this.#root;
    while (range !== undefined && (range.start !== start || range.end !== end)) {
      range = isBefore({ start, end }, range) ? range.left : range.right;
    }
    return range;
  }

  #addRange(start: KeyString, end: KeyString): Range<T> {
    this.#rangesMade += 1;
    // A hash serves as the random treap priority, and keeps the tree deterministic.
    const priority = hashOfString(`${this.#rangesMade}`);
    const range: Range<T> = {
      start,
      end,
      watches: new Set(),
      priority,
      highestEnd: end,
      left: undefined,
      right: undefined,
    };
    const [before, after] = split(this.#root, range);
    this.#root = join(join(before, range), after);
    return range;
  }
}

type Tree<T> = Range<T> | undefined;
type Ends = Pick<Range<unknown>, 'start' | 'end'>;

function isBefore(a: Ends, b: Ends): boolean {
  return a.start === b.start ? a.end < b.end : a.start < b.start;
}

/** Splits a tree into the ranges that sort before `at`, and the rest. */
function split<T>(tree: Tree<T>, at: Ends): [Tree<T>, Tree<T>] {
  if (tree === undefined) return [undefined, undefined];
  if (isBefore(tree, at)) {
    const [before, after] = split(tree.right, at);
    return [withChildren(tree, tree.left, before), after];
  }
  const [before, after] = split(tree.left, at);
  return [before, withChildren(tree, after, tree.right)];
}

/** Merges two trees. All ranges in `before` must sort before those in `after`. */
function join<T>(before: Tree<T>, after: Tree<T>): Tree<T> {
  if (before === undefined || after === undefined) return before ?? after;
  return before.priority > after.priority
    ? withChildren(before, before.left, join(before.right, after))
    : withChildren(after, join(before, after.left), after.right);
}

function without<T>(tree: Tree<T>, range: Range<T>): Tree<T> {
  if (tree === undefined) return undefined;
  if (tree === range) return join(tree.left, tree.right);
  return isBefore(range, tree)
    ? withChildren(tree, without(tree.left, range), tree.right)
    : withChildren(tree, tree.left, without(tree.right, range));
}

function withChildren<T>(range: Range<T>, left: Tree<T>, right: Tree<T>): Range<T> {
  range.left = left;
  range.right = right;
  range.highestEnd = range.end;
  if (left && left.highestEnd > range.highestEnd) range.highestEnd = left.highestEnd;
  if (right && right.highestEnd > range.highestEnd) range.highestEnd = right.highestEnd;
  return range;
}

function isOneKey({ start, end }: Watched): boolean {
  return end === `${start}\0`;
}

/** Hashes a key to 30 bits, so that a `Map` can store the number without a heap allocation. */
function hashOfString(key: KeyString): number {
  const bytes = Buffer.from(key, 'latin1');
  return hashOf({ bytes, view: viewOf(bytes) }, 0, bytes.length) >>> 2;
}

/**
 * Compares the key at `bytes[start…end)` with `other`. The result is negative if the key sorts
 * first.
 */
function compareKey(bytes: Buffer, start: number, end: number, other: KeyString): number {
  const length = Math.min(end - start, other.length);
  for (let at = 0; at < length; at += 1) {
    const difference = (bytes[start + at] ?? 0) - other.charCodeAt(at);
    if (difference !== 0) return difference;
  }
  return end - start - other.length;
}
