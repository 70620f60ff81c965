/**
 * The free list of the page allocator for a store's memory (`memory.ts`). It tracks _runs_ of
 * consecutive free pages, merges adjacent runs, and allocates by best fit. Its operations do not
 * slow down as the number of runs grows.
 */

/** Runs of at least this many pages (16 MiB) share one list. Few allocations are larger. */
const longRun = 257;

/** A set of runs of free pages. Invariant: no two runs are adjacent. */
export class FreeRuns {
  /** The total number of free pages. */
  pages = 0;
  /**
   * The number of pages in runs of at least `longRun` pages, which are long enough for any value.
   */
  longPages = 0;
  /** The length of each run, keyed by its first page. */
  readonly #lengths = new Map<number, number>();
  /** The first page of each run, keyed by the page after its last one. */
  readonly #firsts = new Map<number, number>();
  /** The first pages of the runs, grouped by run length. */
  readonly #lists: (Set<number> | undefined)[] = [];

  /**
   * Allocates `count` pages from the shortest run that has enough. Returns the first page, or 0.
   */
  take(count: number): number {
    if (count > this.pages) return 0;
    for (let length = Math.min(count, longRun); length <= longRun; length += 1) {
      for (const page of this.#lists[length] ?? []) {
        if ((this.#lengths.get(page) ?? 0) < count) continue;
        this.#add(page + count, this.#remove(page) - count);
        return page;
      }
    }
    return 0;
  }

  /** Frees `count` pages, and merges them with any adjacent runs. */
  give(page: number, count: number): void {
    const first = this.#firsts.get(page) ?? page;
    this.#add(first, this.#remove(first) + count + this.#remove(page + count));
  }

  #add(page: number, length: number): void {
    if (length === 0) return;
    this.pages += length;
    if (length >= longRun) this.longPages += length;
    this.#lengths.set(page, length);
    this.#firsts.set(page + length, page);
    const at = Math.min(length, longRun);
    this.#lists[at] ??= new Set();
    this.#lists[at].add(page);
  }

  /** Removes the run that starts at `page`. Returns its length, or 0 if there is none. */
  #remove(page: number): number {
    const length = this.#lengths.get(page);
    if (length === undefined) return 0;
    this.pages -= length;
    if (length >= longRun) this.longPages -= length;
    this.#lengths.delete(page);
    this.#firsts.delete(page + length);
    this.#lists[Math.min(length, longRun)]?.delete(page);
    return length;
  }
}
