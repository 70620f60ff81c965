/**
 * What a handle has learnt, and has yet to report to the directory. A hit writes nothing itself.
 * Lost notes make eviction less exact, and never break the bound.
 */
import type { Counts } from './state.js';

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

  readonly #sizeMax: number;

  constructor(sizeMax: number) {
    this.#sizeMax = sizeMax;
    this.hits = new PageNotes(sizeMax);
    this.garbage = new PageNotes(sizeMax);
  }

  get hasPages(): boolean {
    return this.recent.size > 0 || !this.hits.isEmpty || !this.garbage.isEmpty;
  }

  get isEmpty(): boolean {
    const { hits, misses, loads } = this.counts;
    return !this.hasPages && hits + misses + loads === 0;
  }

  addRecent(key: string, hit: Hit): void {
    if (this.recent.size < this.#sizeMax) this.recent.set(key, hit);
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
