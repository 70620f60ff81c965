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
  /** Since the last report. A note costs a fifth of a hit, so a flood of hits is only sampled. */
  #added = 0;

  constructor(sizeMax: number) {
    this.#sizeMax = sizeMax;
  }

  get isEmpty(): boolean {
    return this.#size === 0;
  }

  add(page: number, key: string): void {
    if (this.#added >= this.#sizeMax || this.#size >= this.#sizeMax) return;
    this.#added += 1;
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
    this.#added = 0;
    for (const page of pages) {
      this.#size -= this.#keys.get(page)?.size ?? 0;
      this.#keys.delete(page);
    }
  }

  clear(): void {
    this.#keys.clear();
    this.#size = 0;
    this.#added = 0;
  }
}

export class Notes {
  /** Records that were read. */
  readonly hits: PageNotes;
  /** Records that were replaced or deleted, and chunks that nothing needs any more. */
  readonly garbage: PageNotes;
  readonly counts: Omit<Counts, 'evictions'> = { hits: 0, misses: 0, loads: 0 };

  constructor(sizeMax: number) {
    this.hits = new PageNotes(sizeMax);
    this.garbage = new PageNotes(sizeMax);
  }

  get hasPages(): boolean {
    return !this.hits.isEmpty || !this.garbage.isEmpty;
  }

  get isEmpty(): boolean {
    const { hits, misses, loads } = this.counts;
    return !this.hasPages && hits + misses + loads === 0;
  }

  forgetPages(): void {
    this.hits.clear();
    this.garbage.clear();
  }
}
