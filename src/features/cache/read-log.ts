/**
 * The in-memory log of reads that each cache handle (the result of one `openCache` call) keeps:
 * hit, miss and load counts, and the keys that were hit.
 *
 * A read does not write to the store. It is recorded here, and `Reporter` stores the log in the
 * background, so that eviction can spare recently read entries. Losing this data makes eviction
 * less accurate, but never lets the cache exceed its size limit.
 */

export class ReadLog {
  /**
   * Maps the user's key to the store key for each entry that was already hit in the current
   * reporting period. A repeated hit needs only this lookup, and does not even rebuild the store
   * key. `Reporter` clears the map when a new period begins.
   */
  readonly recent: Map<string, string> = new Map();
  /** The store keys whose hits have not been reported yet. */
  readonly hits: Set<string> = new Set();
  /** The counts that have not been added to the stored statistics yet. */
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
