/**
 * The store's history: a list of its recent changes to keys, in revision order. Watches, snapshots
 * and reads of past revisions use it, and it determines when old values can be freed.
 *
 *     … discarded │ held for readers ………… │ always kept ………… │
 *              oldest                                  newest revision
 *                 │<─ at most `historyBytesMax` ─────────────>│
 *                                         │<─ `historyBytes` ─>│
 *
 * Each change points to the version (the value of a key) that it created, and that version points
 * to the previous one. The state at any revision from `oldest` on can therefore be read.
 *
 * `forget` discards changes from the old end. A change is _due_ to be discarded once it is beyond
 * the size limit or has been compacted. Three things can keep a change longer: `held` (a slow
 * reader, up to `historyBytesMax`), a `pin` (a snapshot or digest, without limit), and `unread`
 * (watches that have not seen it yet).
 */
import type { Address } from '../memory/memory.ts';

export interface HistoryLimits {
  /** The bytes of recent changes that are always kept. */
  readonly historyBytes: number;
  /** The maximum bytes of changes kept for slow readers, not counting the largest revision. */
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

/**
 * The overhead of a change beyond its key and value: its row here, its version header, and the
 * unused rest of its allocator slot.
 */
const changeBytes = 64;

/**
 * Each change is a row. Rows are stored in blocks, so the history grows and shrinks without
 * copying.
 */
const blockBits = 10;
const blockRows = 1 << blockBits;
/**
 * A row has four 8-byte numbers. The middle two are accessed as the four 32-bit words of `column`.
 */
const rowNumbers = 4;
export const rowWords: number = 2 * rowNumbers;
export const column = { key: 2, version: 3, before: 4, valueBytes: 5 } as const;
/** The positions of a row's 8-byte fields. `offset` is the total size of all earlier changes. */
const field = { revision: 0, offset: 3 } as const;

interface Block {
  readonly numbers: Float64Array;
  readonly words: Int32Array;
}

/** Receives consecutive rows of `rowWords` words each, from word `start` up to word `end`. */
export type RowVisitor = (words: Int32Array, start: number, end: number) => void;

/** The sequence number of a change: how many changes were made before it. */
export type ChangeNumber = number;

/**
 * A range of revisions, exclusive at both ends, that was skipped when the store was created,
 * restored or recovered. Another cluster may have used those revisions.
 */
export type Gap = readonly [before: number, after: number];

/** The number of changes that `#pass` skips with a single check. */
const strideRows = 16;
const none = Number.POSITIVE_INFINITY;

export class History {
  limits: HistoryLimits = defaultHistoryLimits;
  /** The oldest revision whose state can still be reconstructed. */
  oldest: number;
  /** The oldest change that is still kept. */
  first: ChangeNumber = 0;
  /** The number that the next change will get. */
  end: ChangeNumber = 0;
  /** One gap for each skip, in order. All replicas have the same gaps, and never discard one. */
  gaps: readonly Gap[] = [];
  /** Whether `forget` has work to do, even if nothing more is written. */
  hasMore = false;
  readonly #blocks: Block[] = [];
  /** The change in the first row of the first block. */
  #base: ChangeNumber = 0;
  /**
   * The most recently emptied block, kept for reuse because it is probably still in the CPU cache.
   */
  #spare: Block | undefined;
  /** The total bytes of all changes ever added. */
  #total = 0;
  readonly #newest = { revision: 0, offset: 0 };
  readonly #largest = { revision: 0, bytes: 0 };
  readonly #pins = new Map<object, number>();
  #held = none;
  #unread: ChangeNumber = none;
  #compacted = 0;

  constructor(oldest: number) {
    this.oldest = oldest;
  }

  /** The bytes of the changes that are still kept. */
  get byteLength(): number {
    return this.bytesFrom(this.first);
  }

  /** The total bytes of all changes ever added. */
  get bytesWritten(): number {
    return this.#total;
  }

  /**
   * How many bytes a reader may lag behind. A revision cannot be split and may have any size, so
   * the largest one is added to the limit.
   */
  get lagBytesMax(): number {
    return this.limits.historyBytesMax + this.#largest.bytes;
  }

  /** The oldest revision that readers may request, taking compaction into account. */
  get available(): number {
    return Math.max(this.oldest, this.#compacted);
  }

  /**
   * Returns the first revision after the gap that contains `revision`, or `revision` if it is in no
   * gap.
   */
  pastGap(revision: number): number {
    for (const [before, after] of this.gaps)
      if (revision > before && revision < after) return after;
    return revision;
  }

  /** The oldest revision that a reader still needs, or Infinity if there is none. */
  get held(): number {
    return this.#held;
  }

  set held(revision: number) {
    const isReleased = revision > this.#held;
    this.#held = revision;
    if (isReleased) this.hasMore = this.#mayForget(this.first);
  }

  /**
   * The first change that the watches have not processed yet. Neither it nor any later change is
   * discarded.
   */
  set unread(change: ChangeNumber) {
    const wasInTheWay = this.#unread <= this.first;
    this.#unread = change;
    if (wasInTheWay) this.hasMore = this.#mayForget(this.first);
  }

  /** Inherits the limits and the held revision of the history that this one replaces. */
  inheritFrom(previous: History): void {
    this.limits = previous.limits;
    this.#held = previous.#held;
  }

  /**
   * Appends a change. `before` is the version that was replaced, and `valueBytes` is the length of
   * the new value. `countedBytes` is the length of the key plus that of the longer of the two
   * values.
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

  /** Returns the version that the change replaced, or 0. */
  previousVersionOf(change: ChangeNumber): Address {
    return this.#word(change, column.before);
  }

  /** Returns the length of the new value, or a negative number if the key was deleted. */
  valueBytesOf(change: ChangeNumber): number {
    return this.#word(change, column.valueBytes);
  }

  /** Visits the changes from `first` up to `end`. This is faster than reading them one by one. */
  visit(first: ChangeNumber, end: ChangeNumber, visitor: RowVisitor): void {
    const last = (end - this.#base) | 0;
    for (let position = (first - this.#base) | 0; position < last;) {
      const row = position & (blockRows - 1);
      const count = Math.min(blockRows - row, last - position);
      const { words } = this.#blocks[position >>> blockBits] as Block;
      visitor(words, rowWords * row, rowWords * (row + count));
      position += count;
    }
  }

  /** Returns the total bytes of this change and all later ones. */
  bytesFrom(change: ChangeNumber): number {
    return change < this.end ? this.#total - this.#number(change, field.offset) : 0;
  }

  /** Returns the first change after a revision. */
  after(revision: number): ChangeNumber {
    return this.#firstWithout((change) => this.revisionOf(change) <= revision);
  }

  /** Returns the oldest revision that is followed by at most `bytes` bytes of changes. */
  before(bytes: number): number {
    const change = this.#firstWithout((one) => this.bytesFrom(one) > bytes);
    return Math.max(this.oldest, change > this.first ? this.revisionOf(change - 1) : 0);
  }

  /**
   * The first change that is not due to be discarded. Earlier ones remain only for a pin or the
   * watches.
   */
  get firstKept(): ChangeNumber {
    return this.#isDue(this.first) ? this.#firstWithout((one) => this.#isDue(one)) : this.first;
  }

  /**
   * Returns the revision after which a snapshot includes the changes, given `bytesMax` bytes of
   * space for them.
   */
  snapshotStart(bytesMax: number): number {
    // Every checkpoint writes these changes again, so include only part of a long history.
    const { historyBytes } = this.limits;
    const usualBytes = Math.max(Math.min(historyBytes, 2 ** 20), historyBytes / 4);
    const wanted = Math.min(this.#held, this.before(usualBytes));
    return Math.max(wanted, this.before(bytesMax));
  }

  /** Keeps this revision readable until `unpin` is called, regardless of the size limits. */
  pin(owner: object, revision: number): void {
    this.#pins.set(owner, revision);
  }

  unpin(owner: object): void {
    if (this.#pins.delete(owner)) this.hasMore = this.#mayForget(this.first);
  }

  /**
   * Discards up to `changesMax` changes: those that nobody needs, and those up to the revision
   * `compacted` that no pin needs. Returns the range of discarded changes, so that the caller can
   * free their versions. Their rows stay readable until the next call.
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
    this.hasMore = change === end && this.#mayForget(change);
    return [first, change];
  }

  /**
   * Advances `oldest` past the changes that are due, and returns the first change that remains. A
   * revision becomes unreadable as a whole.
   */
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

  /**
   * Returns whether a change is due to be discarded. Invariant: if it is, so are all earlier ones.
   */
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

  /**
   * Binary search for the first change for which `has` is false. It must be true for all earlier
   * ones.
   */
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
