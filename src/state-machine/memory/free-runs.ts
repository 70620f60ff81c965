/** The free pages of a store's memory. No call takes longer when there are many. */

/** Runs of this many pages, or more, share one list. Few records are longer: it is 16 MiB. */
const longRun = 257;

/** A run is free pages that lie together. Invariant: no two runs touch each other. */
export class FreeRuns {
  /** Pages of all runs. */
  pages = 0;
  /** Pages of the runs that are long enough for any record. */
  longPages = 0;
  /** The length of each run, by its first page. */
  readonly #lengths = new Map<number, number>();
  /** The first page of each run, by the page after its last one. */
  readonly #firsts = new Map<number, number>();
  /** The first pages of the runs, by their length. */
  readonly #lists: (Set<number> | undefined)[] = [];

  /** Takes pages from the shortest run that has enough. Returns the first one, or 0. */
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

  /** Returns the length of the run that began here, or 0. */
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
