/**
 * What a handle has learnt, and has yet to report to the directory. A hit writes nothing itself.
 * Lost notes make eviction less exact, and never break the bound.
 */
import { nowMs } from '../feature/ambient.js';
import { headerOf, linksOf, pageOf, type StoredRecord } from './format/record.js';
import type { CacheSpace } from './format/space.js';
import type { Counts } from './format/state.js';

/** The keys of records, by their page. The page that has waited longest comes first. */
export class PageNotes {
  readonly #keys = new Map<number, Set<string>>();
  readonly #sizeMax: number;
  #size = 0;

  constructor(sizeMax: number) {
    this.#sizeMax = sizeMax;
  }

  get isEmpty(): boolean {
    return this.#size === 0;
  }

  add(page: number, key: string): void {
    if (this.#size >= this.#sizeMax) return;
    let keys = this.#keys.get(page);
    if (keys === undefined) {
      keys = new Set();
      this.#keys.set(page, keys);
    }
    this.#size -= keys.size - keys.add(key).size;
  }

  pages(count: number): number[] {
    const pages: number[] = [];
    for (const page of this.#keys.keys()) {
      if (pages.length >= count) break;
      pages.push(page);
    }
    return pages;
  }

  of(page: number): Iterable<string> {
    return this.#keys.get(page) ?? [];
  }

  forget(pages: Iterable<number>): void {
    for (const page of pages) {
      this.#size -= this.#keys.get(page)?.size ?? 0;
      this.#keys.delete(page);
    }
  }

  clear(): void {
    this.#keys.clear();
    this.#size = 0;
  }
}

/** Where the record of an entry was when it was read. */
export interface Hit {
  readonly storeKey: string;
  readonly page: number;
}

/** So many deletes of transactions are followed up, and each for so long. */
const expected = { count: 1_024, ms: 30_000 } as const;

export class Notes {
  /**
   * The entries without links that were read since the last sweep, by the user's key. A further hit
   * needs only this lookup, and not even the key of the store has to be joined again.
   */
  readonly recent: Map<string, Hit> = new Map();
  /** Records that were read. */
  readonly hits: PageNotes;
  /** Records that were replaced or deleted, and chunks that nothing needs any more. */
  readonly garbage: PageNotes;
  readonly counts: Omit<Counts, 'evictions'> = { hits: 0, misses: 0, loads: 0 };

  /** By key: the records that a transaction will delete, if it commits. */
  readonly #expected = new Map<string, { readonly header: string; readonly sinceMs: number }>();
  readonly #sizeMax: number;

  constructor(sizeMax: number) {
    this.#sizeMax = sizeMax;
    this.hits = new PageNotes(sizeMax);
    this.garbage = new PageNotes(sizeMax);
  }

  get hasPages(): boolean {
    return (
      this.recent.size + this.#expected.size > 0 || !this.hits.isEmpty || !this.garbage.isEmpty
    );
  }

  get isEmpty(): boolean {
    const { hits, misses, loads } = this.counts;
    return !this.hasPages && hits + misses + loads === 0;
  }

  addRecent(key: string, hit: Hit): void {
    if (this.recent.size < this.#sizeMax) this.recent.set(key, hit);
  }

  /** Notes a record that is gone, and its chunks. */
  addGarbage({ keys }: CacheSpace, key: string, record: StoredRecord): void {
    this.garbage.add(pageOf(record), key);
    const { token = '', pages = [] } = linksOf(record).chunks ?? {};
    for (const [at, page] of pages.entries()) this.garbage.add(page, keys.chunk(token, at));
  }

  expectGarbage(space: CacheSpace, key: string, record: StoredRecord): void {
    if (this.#expected.size >= expected.count) return;
    const earlier = this.#expected.get(key)?.header;
    if (earlier !== undefined && earlier !== headerOf(record)) this.addGarbage(space, key, earlier);
    this.#expected.set(key, { header: headerOf(record), sinceMs: nowMs() });
  }

  /** Looks which of the expected deletes have happened. */
  async confirm(space: CacheSpace): Promise<void> {
    const all = [...this.#expected];
    const records = await space.records(all.map(([key]) => key));
    for (const [at, [key, one]] of all.entries()) {
      const record = records[at];
      const isGone = record === undefined || headerOf(record) !== one.header;
      if (isGone) this.addGarbage(space, key, one.header);
      const isOver = isGone || Math.abs(nowMs() - one.sinceMs) > expected.ms;
      if (isOver && this.#expected.get(key) === one) this.#expected.delete(key);
    }
  }

  /** Moves the recent hits to `hits`. */
  collect(): void {
    for (const { page, storeKey } of this.recent.values()) this.hits.add(page, storeKey);
    this.recent.clear();
  }

  forget(pages: readonly number[]): void {
    this.hits.forget(pages);
    this.garbage.forget(pages);
  }

  forgetPages(): void {
    this.recent.clear();
    this.hits.clear();
    this.garbage.clear();
  }
}
