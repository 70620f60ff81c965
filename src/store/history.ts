/**
 * The changes of a store in the order of their revisions, as far back as they are remembered.
 *
 *     … forgotten │ first change ……………… last change │
 *              oldest                            newest revision
 *
 * Each change leads to the version that it made, and that one to the version before it. So the
 * state after any revision from `oldest` on can be read.
 */
import type { Address } from './memory.js';

/** Changes of so many bytes are always remembered. They fit into the caches of a processor. */
const keptBytes = 2 ** 20;
/** While somebody reads the past, changes of so many more bytes are remembered for the reader. */
const readerBytes = 2 ** 26;
const readersMax = 64;
/** Bytes of a change beside its value: its row here, its version, the unused end of its slot. */
const changeBytes = 64;

/**
 * After so many bytes of changes, the node tells a waiting watch how far it has looked. The watch
 * goes on from there if the node dies. The next node remembers four times as much.
 */
const newsBytes = 2 ** 18;

/** Numbers of 8 bytes in a row. A power of two, so that rows go round a ring. */
const rowNumbers = 4;
/** Words of a row, after its revision. */
const column = { key: 2, version: 3, before: 4, valueBytes: 5 } as const;

/** How many changes were ever made before this one. */
export type ChangeNumber = number;

export class History {
  /** The state after an older revision is no longer known. */
  oldest: number;
  /** The first change that is remembered, and the next one to come. */
  first: ChangeNumber = 0;
  end: ChangeNumber = 0;
  /** Whoever waits for changes and knows an older revision should hear how far it has looked. */
  news = 0;
  /** A row for each change: its revision, and then as words what `Column` names. */
  #revisions = new Float64Array(rowNumbers * 64);
  #words = new Int32Array(this.#revisions.buffer);
  #bytes = 0;
  #hasMore = false;
  /** Bytes of all changes that were ever made. */
  #total = 0;
  /** The `#total` at which the next news is due. */
  #newsAt = newsBytes;
  /** Revisions that are read a part at a time, and `#total` at the last part. */
  readonly #readers = new Map<number, number>();
  readonly #pins = new Map<object, number>();

  constructor(oldest: number) {
    this.oldest = oldest;
  }

  /** `before` is the version that was replaced, and `valueBytes` the length of the new value. */
  add(revision: number, key: Address, version: Address, before: Address, valueBytes: number): void {
    if (rowNumbers * (this.end - this.first) === this.#revisions.length) this.#grow();
    const row = (rowNumbers * this.end) & (this.#revisions.length - 1);
    const words = this.#words;
    this.#revisions[row] = revision;
    words[2 * row + column.key] = key;
    words[2 * row + column.version] = version;
    words[2 * row + column.before] = before;
    words[2 * row + column.valueBytes] = valueBytes;
    this.end += 1;
    const bytes = valueBytes + changeBytes;
    this.#bytes += bytes;
    this.#total += bytes;
    if (this.#total < this.#newsAt) return;
    this.news = revision;
    this.#newsAt = this.#total - (this.#total % newsBytes) + newsBytes;
  }

  revisionOf(change: ChangeNumber): number {
    return this.#revisions[(rowNumbers * change) & (this.#revisions.length - 1)] ?? 0;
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

  /** The first change after a revision. */
  after(revision: number): ChangeNumber {
    let low = this.first;
    let high = this.end;
    while (low < high) {
      const middle = Math.floor((low + high) / 2);
      if (this.revisionOf(middle) <= revision) low = middle + 1;
      else high = middle;
    }
    return low;
  }

  /** The newest revision after which changes of at least `bytes` bytes are remembered. */
  before(bytes: number): number {
    let left = bytes;
    for (let change = this.end; change > this.first; change -= 1) {
      left -= this.valueBytesOf(change - 1) + changeBytes;
      if (left < 0) return this.revisionOf(change - 1);
    }
    return this.oldest;
  }

  /** Somebody reads the state after this revision, and will read more of it. */
  note(revision: number): void {
    this.#readers.delete(revision);
    this.#readers.set(revision, this.#total);
    const [first] = this.#readers.keys();
    if (this.#readers.size > readersMax && first !== undefined) this.#readers.delete(first);
  }

  /** Keeps the state after this revision until `unpin`. */
  pin(owner: object, revision: number): void {
    this.#pins.set(owner, revision);
  }

  unpin(owner: object): void {
    this.#pins.delete(owner);
  }

  /**
   * Forgets what nobody needs, and all changes up to `compacted` that no pin needs, but at most
   * `changesMax` changes. Returns those that were forgotten, so that their memory can be freed.
   */
  forget(
    compacted: number,
    changesMax: number = Number.POSITIVE_INFINITY,
  ): readonly [first: ChangeNumber, end: ChangeNumber] {
    const { first } = this;
    const isCompacted = this.oldest < compacted;
    if (this.#bytes <= keptBytes && !isCompacted && !this.#hasMore) return [first, first];
    const pinned = this.#pins.size === 0 ? Number.POSITIVE_INFINITY : lowestOf(this.#pins.values());
    const needed = this.#readers.size === 0 ? pinned : Math.min(pinned, this.#readRevision());
    if (isCompacted) {
      this.oldest = Math.max(this.oldest, Math.min(compacted, pinned));
      this.news = Math.max(this.news, compacted);
    }
    this.#hasMore = false;
    let change = first;
    for (; change < this.end; change += 1) {
      const revision = this.revisionOf(change);
      const mayGo = this.#bytes > keptBytes && revision <= needed;
      if (!mayGo && revision > this.oldest) break;
      this.#hasMore = change - first >= changesMax;
      if (this.#hasMore) break;
      this.#bytes -= this.valueBytesOf(change) + changeBytes;
      this.oldest = Math.max(this.oldest, revision);
    }
    this.first = change;
    return [first, change];
  }

  /** Whether the last `forget` has left work for the next one. */
  get hasMore(): boolean {
    return this.#hasMore;
  }

  /** The oldest revision that was read lately. */
  #readRevision(): number {
    for (const [revision, total] of this.#readers) {
      if (this.#total - total > readerBytes) this.#readers.delete(revision);
    }
    return lowestOf(this.#readers.keys());
  }

  #word(change: ChangeNumber, at: number): number {
    const row = (rowNumbers * change) & (this.#revisions.length - 1);
    return this.#words[2 * row + at] ?? 0;
  }

  #grow(): void {
    const old = this.#revisions;
    const wide = new Float64Array(2 * old.length);
    for (let change = this.first; change < this.end; change += 1) {
      const row = (rowNumbers * change) & (old.length - 1);
      wide.set(old.subarray(row, row + rowNumbers), (rowNumbers * change) & (wide.length - 1));
    }
    this.#revisions = wide;
    this.#words = new Int32Array(wide.buffer);
  }
}

/** As `Math.min(...revisions)`, which is too slow to run after every batch. */
function lowestOf(revisions: Iterable<number>): number {
  let lowest = Number.POSITIVE_INFINITY;
  for (const revision of revisions) lowest = Math.min(lowest, revision);
  return lowest;
}
