/** What a handle has yet to report. Lost notes make eviction less exact, and never break the bound. */

export class Notes {
  /**
   * The store's keys of the entries that were read in this period, by the user's key. A further hit
   * needs only this lookup, and not even the key of the store has to be joined again.
   */
  readonly recent: Map<string, string> = new Map();
  /** The store's keys that wait for a report. */
  readonly hits: Set<string> = new Set();
  readonly counts = { hits: 0, misses: 0, loads: 0 };
  readonly #sizeMax: number;

  constructor(sizeMax: number) {
    this.#sizeMax = sizeMax;
  }

  addHit(key: string, storeKey: string): void {
    if (this.recent.size < this.#sizeMax) this.recent.set(key, storeKey);
    if (this.hits.size < this.#sizeMax) this.hits.add(storeKey);
  }

  clear(): void {
    this.recent.clear();
    this.hits.clear();
    Object.assign(this.counts, { hits: 0, misses: 0, loads: 0 });
  }
}
