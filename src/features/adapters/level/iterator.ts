/** An iterator of Level: scans of the store at one revision. Each `seek` begins a new scan. */
import { AbstractIterator } from 'abstract-level';
import type { CallLimit } from '../../../api/bounds/call-limit.js';
import type { StoreEntry } from '../../../api/store.js';
import {
  isBetween,
  type LevelBound,
  type LevelBounds,
  type LevelRange,
  type LevelSpace,
  rangeBetween,
} from './level-space.js';
import type { HeldRevision, LevelSnapshot } from './snapshot.js';

/** What abstract-level passes to `_iterator` and `_clear`. */
export interface LevelScan extends LevelRange {
  readonly reverse: boolean;
  /** -1 stands for all. */
  readonly limit: number;
  readonly values?: boolean;
  readonly snapshot?: LevelSnapshot | undefined;
}

type LevelEntry = [key: Buffer, value: Buffer | undefined];

export interface IteratorParts {
  readonly space: LevelSpace;
  /** The iterator closes it, unless it belongs to a snapshot. */
  readonly held: HeldRevision;
  readonly calls: CallLimit;
}

/** Programs often read only a few entries behind a `seek`. So a scan asks for these first. */
const firstEntries = 32;

export class LevelIterator extends AbstractIterator<object, Buffer, Buffer> {
  readonly #space: LevelSpace;
  readonly #options: LevelScan;
  readonly #bounds: LevelBounds;
  readonly #held: HeldRevision;
  readonly #calls: CallLimit;
  #scan: AsyncGenerator<LevelEntry, void> | undefined;
  /** Where the rest of the scan begins. */
  #position: LevelBound | undefined;
  /** Where the next read begins a new scan. */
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
      // A step that has timed out may still find an entry. That one must not move the position.
      if (entry) this.#position = { key: this.#space.storeKey(entry[0]), isIncluded: false };
      return entry;
    } catch (error) {
      // A scan that has failed is done. The next read must go on, and not report the end.
      this.#start = this.#position;
      throw error;
    }
  }

  _seek(target: Buffer): void {
    const key = this.#space.storeKey(target);
    // A target outside the range ends the iterator.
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
    for (const limit of [Math.min(left, firstEntries), left]) {
      const range = rangeBetween({
        ...this.#bounds,
        [reverse ? 'upper' : 'lower']: this.#position,
      });
      if (range === undefined) return;
      const read = { revision, reverse, limit };
      let count = 0;
      for await (const found of values ? store.entries(range, read) : store.keys(range, read)) {
        count += 1;
        yield this.#pass(found);
      }
      if (count < limit) return;
    }
  }

  #pass(found: StoreEntry | string): LevelEntry {
    const isKey = typeof found === 'string';
    const key = this.#space.levelKey(isKey ? found : found.key);
    return [key, isKey ? undefined : this.#space.levelValue(found.value)];
  }
}
