/**
 * The iterator of the `balsa/level` adapter. It streams a key range from the store at one fixed
 * revision, so it sees a consistent snapshot. A `seek`, or a retry after an error, starts a new
 * scan at the same revision.
 */
import { AbstractIterator } from 'abstract-level';
import type { CallLimit, StoreEntry } from '../../../for-features.ts';
import {
  isBetween,
  type LevelBound,
  type LevelBounds,
  type LevelRange,
  type LevelSpace,
  rangeBetween,
} from './level-space.ts';
import type { HeldRevision, LevelSnapshot } from './snapshot.ts';

/** The options that abstract-level passes to `_iterator` and `_clear`. */
export interface LevelScan extends LevelRange {
  readonly reverse: boolean;
  /** The maximum number of entries, or -1 for no limit. */
  readonly limit: number;
  readonly values?: boolean;
  readonly snapshot?: LevelSnapshot | undefined;
}

type LevelEntry = [key: Buffer, value: Buffer | undefined];

export interface IteratorParts {
  readonly space: LevelSpace;
  /** The revision to read. The iterator releases it on close, unless it belongs to a snapshot. */
  readonly held: HeldRevision;
  readonly calls: CallLimit;
}

/**
 * The size of a scan's first request. It is small because applications often read only a few
 * entries after a `seek`.
 */
const firstPageEntries = 32;

export class LevelIterator extends AbstractIterator<object, Buffer, Buffer> {
  readonly #space: LevelSpace;
  readonly #options: LevelScan;
  readonly #bounds: LevelBounds;
  readonly #held: HeldRevision;
  readonly #calls: CallLimit;
  #scan: AsyncGenerator<LevelEntry, void> | undefined;
  /** Where the unread part of the current scan begins. */
  #position: LevelBound | undefined;
  /** If set, the next read starts a new scan from here. */
  #start: LevelBound | undefined;

  constructor(db: object, options: LevelScan, { space, held, calls }: IteratorParts) {
    super(db, options as object);
    this.#space = space;
    this.#options = options;
    this.#bounds = space.boundsOf(options);
    this.#held = held;
    this.#calls = calls;
    this.#start = options.reverse ? this.#bounds.upper : this.#bounds.lower;
  }

  async _next(): Promise<LevelEntry | undefined> {
    if (this.#start) {
      await this.#scan?.return(undefined);
      this.#position = this.#start;
      this.#scan = this.#calls.steps(this.#entriesFromPosition());
      this.#start = undefined;
    }
    try {
      const entry = (await this.#scan?.next())?.value ?? undefined;
      // Advance the position here rather than in the scan, because a step that timed out may still
      // find an entry that is never returned.
      if (entry) this.#position = { key: this.#space.storeKey(entry[0]), isIncluded: false };
      return entry;
    } catch (error) {
      // A generator that has thrown is finished. Restart the scan, so that the next read continues
      // instead of reporting the end.
      this.#start = this.#position;
      throw error;
    }
  }

  _seek(target: Buffer): void {
    const key = this.#space.storeKey(target);
    // Seeking outside the range moves the iterator to its end.
    const { lower, upper } = this.#bounds;
    const end = { key: (this.#options.reverse ? lower : upper).key, isIncluded: false };
    this.#start = isBetween(this.#bounds, key) ? { key, isIncluded: true } : end;
  }

  async _close(): Promise<void> {
    await this.#scan?.return(undefined);
    if (!this.#options.snapshot) await this.#held.close();
  }

  async *#entriesFromPosition(): AsyncGenerator<LevelEntry> {
    const revision = await this.#held.revision;
    if (revision === undefined) return;
    const store = this.#calls.forScans(this.#space.store);
    const { reverse, values } = this.#options;
    const left = Math.min(this.limit - this.count, Number.MAX_SAFE_INTEGER);
    for (const limit of [Math.min(left, firstPageEntries), left]) {
      const range = rangeBetween({
        ...this.#bounds,
        [reverse ? 'upper' : 'lower']: this.#position,
      });
      if (range === undefined) return;
      const read = { revision, reverse, limit };
      let count = 0;
      for await (const found of values ? store.entries(range, read) : store.keys(range, read)) {
        count += 1;
        yield this.#toLevelEntry(found);
      }
      if (count < limit) return;
    }
  }

  #toLevelEntry(found: StoreEntry | string): LevelEntry {
    const isKey = typeof found === 'string';
    const key = this.#space.levelKey(isKey ? found : found.key);
    return [key, isKey ? undefined : this.#space.levelValue(found.value)];
  }
}
