/**
 * Computes how much counters have increased in the last minute, for dashboard figures such as
 * recently completed jobs and cache hits. The store keeps only running totals, so `Growth` keeps a
 * sliding window of samples for each named counter.
 */

const windowMs = 60_000;
/** Samples are kept a little longer than the window, so that infrequent polls still span it. */
const keptMs = 80_000;

interface Sample {
  readonly atMs: number;
  readonly total: number;
}

export class Growth {
  /** The samples of each counter, oldest first. */
  readonly #samples = new Map<string, readonly Sample[]>();

  /**
   * Records a sample. Returns the increase (`by`) and elapsed time (`withinMs`) since the newest
   * sample that is at least a minute old, or since the oldest sample if none is.
   */
  record(name: string, now: Sample): { readonly by: number; readonly withinMs: number } {
    for (const [other, samples] of this.#samples) {
      if ((samples.at(-1)?.atMs ?? 0) < now.atMs - keptMs) this.#samples.delete(other);
    }
    const known = this.#samples.get(name) ?? [];
    // A total decreases when its queue or cache is cleared.
    const isReset = now.total < (known.at(-1)?.total ?? 0);
    const recent = isReset ? [] : known.filter(({ atMs }) => atMs >= now.atMs - keptMs);
    const start = recent.findLastIndex(({ atMs }) => atMs <= now.atMs - windowMs);
    const samples = [...recent.slice(Math.max(0, start)), now];
    this.#samples.set(name, samples);
    const [first = now] = samples;
    return { by: now.total - first.total, withinMs: now.atMs - first.atMs };
  }
}
