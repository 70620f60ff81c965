/**
 * Memoizes the dashboard's expensive queries, whose cost grows with the size of the store.
 *
 * Each result is reused for a period proportional to the time it took to compute. A page that polls
 * a query therefore uses about the same small share of the store's time, however large the store
 * is. Concurrent requests share one computation, and failures are not cached.
 */
import { systemClock } from '../../../base/time/clock.ts';

/** A result expires this many times its computation time after the computation began. */
const lifetimeFactor = 20;
const entriesMax = 32;

export class QueryCache<Result> {
  readonly #entries = new Map<string, { readonly response: Promise<Result>; untilMs: number }>();

  /** Returns the memoized result for the key `key`, or computes it with `compute`. */
  get(key: string, compute: () => Promise<Result>): Promise<Result> {
    const beganMs = systemClock.nowMs();
    const known = this.#entries.get(key);
    if (known !== undefined && known.untilMs > beganMs) return known.response;
    const kept = { response: compute(), untilMs: Number.POSITIVE_INFINITY };
    if (this.#entries.size === entriesMax) this.#entries.clear();
    this.#entries.set(key, kept);
    kept.response.then(
      () => {
        kept.untilMs = beganMs + lifetimeFactor * (systemClock.nowMs() - beganMs);
      },
      () => this.#entries.delete(key),
    );
    return kept.response;
  }
}
