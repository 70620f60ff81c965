/**
 * The changes of a store in the order of their revisions, as far back as they are remembered.
 *
 *     … forgotten │ held for readers ………… │ always kept ………… │
 *              oldest                                  newest revision
 *                 │<─ at most `historyBytesMax` ─────────────>│
 *                                         │<─ `historyBytes` ─>│
 *
 * Each change leads to the version that it made, and that one to the version before it. So the
 * state after any revision from `oldest` on can be read.
 */
import type { Address } from '../memory/memory.js';

export interface HistoryLimits {
  /** Changes of so many bytes are always remembered. */
  readonly historyBytes: number;
  /** The most bytes of changes that are remembered for readers, beside the largest revision. */
  readonly historyBytesMax: number;
}

export const defaultHistoryLimits: HistoryLimits = {
  historyBytes: 2 ** 22,
  historyBytesMax: 2 ** 28,
};

/** Fills in the defaults. */
export function historyLimitsOf(given: Partial<HistoryLimits>): HistoryLimits {
  const { historyBytes = defaultHistoryLimits.historyBytes } = given;
  const { historyBytesMax = defaultHistoryLimits.historyBytesMax } = given;
  return { historyBytes, historyBytesMax: Math.max(historyBytes, historyBytesMax) };
}

/** Bytes of a change beside key and value: its row here, its version, the rest of its slot. */
const changeBytes = 64;

/** Rows are kept in blocks, so that a history grows and shrinks without a copy. */
const blockBits = 10;
const blockRows = 1 << blockBits;
/** A row has four numbers of 8 bytes. The middle two are read as the four words of `column`. */
const rowNumbers = 4;
export const rowWords: number = 2 * rowNumbers;
export const column = { key: 2, version: 3, before: 4, valueBytes: 5 } as const;
/** The numbers of a row. `offset` is the sum of the bytes of all earlier changes. */
const field = { revision: 0, offset: 3 } as const;

interface Block {
  readonly numbers: Float64Array;
  readonly words: Int32Array;
}

/** Gets rows that lie together: `rowWords` words each, from the word `start` up to `end`. */
export type RowVisitor = (words: Int32Array, start: number, end: number) => void;

/** How many changes were ever made before this one. */
export type ChangeNumber = number;

/** The revisions between these two were skipped. Another cluster may have given them out. */
export type Gap = readonly [before: number, after: number];

/** Changes that `#pass` moves over with one look. */
const strideRows = 16;
const none = Number.POSITIVE_INFINITY;

export class History {
  limits: HistoryLimits = defaultHistoryLimits;
  /** The state after an older revision is no longer known. */
  oldest: number;
  /** The first change that is remembered, and the next one to come. */
  first: ChangeNumber = 0;
  end: ChangeNumber = 0;
  /** One for each restore, in their order. Replicas have the same, and never forget one. */
  gaps: readonly Gap[] = [];
  readonly #blocks: Block[] = [];
  /** The change in the first row of the first block. */
  #base: ChangeNumber = 0;
  /** The block that was emptied last. It is probably still in the caches of the processor. */
  #spare: Block | undefined;
  /** Bytes of all changes that were ever made. */
  #total = 0;
  readonly #newest = { revision: 0, offset: 0 };
  readonly #largest = { revision: 0, bytes: 0 };
  readonly #pins = new Map<object, number>();
  #held = none;
  #unread: ChangeNumber = none;
  #compacted = 0;
  #hasMore = false;

  constructor(oldest: number) {
    this.oldest = oldest;
  }

  /** Bytes of the changes that are remembered. */
  get byteLength(): number {
    return this.bytesFrom(this.first);
  }

  /** Bytes of all changes that were ever made. */
  get bytesWritten(): number {
    return this.#total;
  }

  /** How far a reader may lag. One revision may be of any size, because it cannot be divided. */
  get lagBytesMax(): number {
    return this.limits.historyBytesMax + this.#largest.bytes;
  }

  /** Readers may ask for the state after this revision, or after a later one. */
  get available(): number {
    return Math.max(this.oldest, this.#compacted);
  }

  /** The revision itself, or the first one after the gap that it is in. */
  pastGap(revision: number): number {
    for (const [before, after] of this.gaps)
      if (revision > before && revision < after) return after;
    return revision;
  }

  /** Whether `forget` has work to do, even if nothing more is written. */
  get hasMore(): boolean {
    return this.#hasMore;
  }

  /** The oldest revision that a reader holds; infinite if there is none. */
  get held(): number {
    return this.#held;
  }

  set held(revision: number) {
    const isReleased = revision > this.#held;
    this.#held = revision;
    if (isReleased) this.#hasMore = this.#mayForget(this.first);
  }

  /** No change from this one on is forgotten, because the watches have not looked at it yet. */
  set unread(change: ChangeNumber) {
    const wasInTheWay = this.#unread <= this.first;
    this.#unread = change;
    if (wasInTheWay) this.#hasMore = this.#mayForget(this.first);
  }

  /** Goes on with the limits and the holds of the history that this one replaces. */
  takeOver(previous: History): void {
    this.limits = previous.limits;
    this.#held = previous.#held;
  }

  /**
   * `before` is the version that was replaced, and `valueBytes` the length of the new value.
   * `countedBytes` are those of the key, and of the longer one of the two values.
   */
  add(
    revision: number,
    key: Address,
    version: Address,
    before: Address,
    valueBytes: number,
    countedBytes: number = valueBytes,
  ): void {
    const position = (this.end - this.#base) | 0;
    const { numbers, words } = this.#blocks[position >>> blockBits] ?? this.#addBlock();
    const row = rowNumbers * (position & (blockRows - 1));
    numbers[row + field.revision] = revision;
    numbers[row + field.offset] = this.#total;
    words[2 * row + column.key] = key;
    words[2 * row + column.version] = version;
    words[2 * row + column.before] = before;
    words[2 * row + column.valueBytes] = valueBytes;
    this.end += 1;
    const newest = this.#newest;
    if (revision !== newest.revision) {
      newest.revision = revision;
      newest.offset = this.#total;
    }
    this.#total += countedBytes + changeBytes;
    if (this.#total - newest.offset < this.#largest.bytes) return;
    this.#largest.revision = revision;
    this.#largest.bytes = this.#total - newest.offset;
  }

  revisionOf(change: ChangeNumber): number {
    return this.#number(change, field.revision);
  }

  keyOf(change: ChangeNumber): Address {
    return this.#word(change, column.key);
  }

  versionOf(change: ChangeNumber): Address {
    return this.#word(change, column.version);
  }

  /** The version that the change has replaced, or 0. */
  beforeOf(change: ChangeNumber): Address {
    return this.#word(change, column.before);
  }

  /** The length of the new value; negative if the key was deleted. */
  valueBytesOf(change: ChangeNumber): number {
    return this.#word(change, column.valueBytes);
  }

  /** Visits the changes from `first` up to `end`. It is quicker than to ask for each one. */
  visit(first: ChangeNumber, end: ChangeNumber, visitor: RowVisitor): void {
    const last = (end - this.#base) | 0;
    for (let position = (first - this.#base) | 0; position < last; ) {
      const row = position & (blockRows - 1);
      const count = Math.min(blockRows - row, last - position);
      const { words } = this.#blocks[position >>> blockBits] as Block;
      visitor(words, rowWords * row, rowWords * (row + count));
      position += count;
    }
  }

  /** Bytes of this change and all later ones. */
  bytesFrom(change: ChangeNumber): number {
    return change < this.end ? this.#total - this.#number(change, field.offset) : 0;
  }

  /** The first change after a revision. */
  after(revision: number): ChangeNumber {
    return this.#firstWithout((change) => this.revisionOf(change) <= revision);
  }

  /** The oldest revision after which there are changes of at most `bytes` bytes. */
  before(bytes: number): number {
    const change = this.#firstWithout((one) => this.bytesFrom(one) > bytes);
    return Math.max(this.oldest, change > this.first ? this.revisionOf(change - 1) : 0);
  }

  /** The first change that stays. Earlier ones wait only for a pin, or for the watches. */
  get firstKept(): ChangeNumber {
    return this.#isDue(this.first) ? this.#firstWithout((one) => this.#isDue(one)) : this.first;
  }

  /** A snapshot with room for `bytesMax` bytes of changes has those after this revision. */
  snapshotStart(bytesMax: number): number {
    // Every checkpoint writes these changes again, so it takes only a part of a long history.
    const { historyBytes } = this.limits;
    const usualBytes = Math.max(Math.min(historyBytes, 2 ** 20), historyBytes / 4);
    const wanted = Math.min(this.#held, this.before(usualBytes));
    return Math.max(wanted, this.before(bytesMax));
  }

  /** Keeps the state after this revision until `unpin`, whatever that costs. */
  pin(owner: object, revision: number): void {
    this.#pins.set(owner, revision);
  }

  unpin(owner: object): void {
    if (this.#pins.delete(owner)) this.#hasMore = this.#mayForget(this.first);
  }

  /**
   * Forgets what nobody needs, and all changes up to `compacted` that no pin needs, but at most
   * `changesMax` changes. Returns those that were forgotten, so that their memory can be freed.
   * They can be read until the next call.
   */
  forget(
    compacted: number,
    changesMax: number = none,
  ): readonly [first: ChangeNumber, end: ChangeNumber] {
    const { first } = this;
    this.#dropBlocks();
    this.#compacted = compacted;
    const pinned = this.#pinned;
    this.oldest = Math.max(this.oldest, Math.min(compacted, pinned));
    const end = Math.min(this.#unread, first + changesMax);
    const change = this.#pass(Math.min(end, this.end), pinned);
    this.first = change;
    if (this.#largest.revision <= this.oldest) this.#largest.bytes = 0;
    this.#hasMore = change === end && this.#mayForget(change);
    return [first, change];
  }

  /** Moves `oldest` over the changes that are due. A revision goes as a whole. */
  #pass(end: ChangeNumber, pinned: number): ChangeNumber {
    const base = this.#base;
    const last = (end - base) | 0;
    let position = (this.first - base) | 0;
    while (position + strideRows < last && this.#isPassed(position + strideRows, pinned)) {
      position += strideRows;
    }
    let newest = 0;
    for (; position < last; position += 1) {
      const revision = this.revisionOf(base + position);
      if (revision !== newest && !this.#isPassed(position, pinned)) break;
      newest = revision;
    }
    this.oldest = Math.max(this.oldest, newest);
    return base + position;
  }

  #isPassed(position: number, pinned: number): boolean {
    const { numbers } = this.#blocks[position >>> blockBits] as Block;
    const row = rowNumbers * (position & (blockRows - 1));
    const revision = numbers[row + field.revision] ?? 0;
    return revision <= pinned && this.#isDueAt(revision, numbers[row + field.offset] ?? 0);
  }

  /** Invariant: if a change is due, so are all before it. */
  #isDue(change: ChangeNumber): boolean {
    if (change >= this.end) return false;
    return this.#isDueAt(this.revisionOf(change), this.#number(change, field.offset));
  }

  #isDueAt(revision: number, offset: number): boolean {
    const bytesMax = revision > this.#held ? this.lagBytesMax : this.limits.historyBytes;
    return this.#total - offset > bytesMax || revision <= this.available;
  }

  #mayForget(change: ChangeNumber): boolean {
    return change < this.#unread && this.#isDue(change) && this.revisionOf(change) <= this.#pinned;
  }

  get #pinned(): number {
    return this.#pins.size === 0 ? none : Math.min(...this.#pins.values());
  }

  /** The first change that lacks a property. All changes before it must have it. */
  #firstWithout(has: (change: ChangeNumber) => boolean): ChangeNumber {
    let low = this.first;
    let high = this.end;
    while (low < high) {
      const middle = Math.floor((low + high) / 2);
      if (has(middle)) low = middle + 1;
      else high = middle;
    }
    return low;
  }

  #number(change: ChangeNumber, at: number): number {
    const position = change - this.#base;
    const row = rowNumbers * (position & (blockRows - 1));
    return this.#blocks[position >>> blockBits]?.numbers[row + at] ?? 0;
  }

  #word(change: ChangeNumber, at: number): number {
    const position = change - this.#base;
    const row = rowNumbers * (position & (blockRows - 1));
    return this.#blocks[position >>> blockBits]?.words[2 * row + at] ?? 0;
  }

  #addBlock(): Block {
    const block = this.#spare ?? emptyBlock();
    this.#spare = undefined;
    this.#blocks.push(block);
    return block;
  }

  #dropBlocks(): void {
    for (; this.first - this.#base >= blockRows; this.#base += blockRows) {
      this.#spare = this.#blocks.shift();
    }
  }
}

function emptyBlock(): Block {
  const numbers = new Float64Array(rowNumbers * blockRows);
  return { numbers, words: new Int32Array(numbers.buffer) };
}
