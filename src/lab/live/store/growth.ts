/** By how much counters have grown in the last minute. The store keeps only their totals. */

const windowMs = 60_000;
/** A sample is kept a little longer, so that a page that asks seldom still spans the window. */
const keptMs = 80_000;

interface Sample {
  readonly atMs: number;
  readonly total: number;
}

export class Growth {
  /** By the name of a counter, the oldest first. */
  readonly #samples = new Map<string, readonly Sample[]>();

  /** Notes a total. Returns the growth since the last sample that is a minute old, or the first. */
  note(name: string, now: Sample): { readonly by: number; readonly withinMs: number } {
    for (const [other, samples] of this.#samples) {
      if ((samples.at(-1)?.atMs ?? 0) < now.atMs - keptMs) this.#samples.delete(other);
    }
    const known = this.#samples.get(name) ?? [];
    // A counter falls when its queue or cache is cleared.
    const isReset = now.total < (known.at(-1)?.total ?? 0);
    const recent = isReset ? [] : known.filter(({ atMs }) => atMs >= now.atMs - keptMs);
    const start = recent.findLastIndex(({ atMs }) => atMs <= now.atMs - windowMs);
    const samples = [...recent.slice(Math.max(0, start)), now];
    this.#samples.set(name, samples);
    const [first = now] = samples;
    return { by: now.total - first.total, withinMs: now.atMs - first.atMs };
  }
}
