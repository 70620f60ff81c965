/**
 * Measures downtime during a benchmark: the longest period in which writes were waiting or failing
 * and none succeeded.
 *
 * Each client of the load generator records the gaps between its successful writes (`WriteGaps`).
 * No write succeeded where the gaps of all clients overlap, and such an overlap counts from the
 * moment when a write first waits in it (`downtimeOf`).
 *
 *     client 1   ==✓      ====✗  ========✓     = waiting   ✓ success   ✗ failure
 *     client 2    ===✓       =========✓
 *     downtime            |-----------|
 */

interface Period {
  readonly fromMs: number;
  readonly toMs: number;
}

/** A period without a successful write. A client's first and last gaps extend to infinity. */
export interface WriteGap extends Period {
  /** The periods in which at least one write was pending. */
  readonly waits: readonly Period[];
}

export interface Downtime {
  readonly ms: number;
  /** Whether writes were still waiting or failing when the run ended. */
  readonly isLowerBound: boolean;
}

/** Shorter gaps and idle periods are ignored, so that memory use does not grow with throughput. */
const periodMsMin = 1;

/** Records the gaps between the successful writes of one client. */
export class WriteGaps {
  readonly #gaps: WriteGap[] = [];
  /** The waits of the current gap that have ended in a failure. */
  #waits: Period[] = [];
  #succeededMs = -Infinity;
  #waitingSinceMs = 0;
  #pending = 0;

  /** Records the start of a write. `startMs` is in the past if the write was issued late. */
  started(startMs: number): void {
    this.#pending += 1;
    if (this.#pending > 1) return;
    const last = this.#waits.at(-1);
    const isContinued = last !== undefined && startMs - last.toMs < periodMsMin;
    if (isContinued) this.#waits.pop();
    this.#waitingSinceMs = isContinued ? last.fromMs : startMs;
  }

  succeeded(nowMs: number): void {
    if (nowMs - this.#succeededMs >= periodMsMin) this.#gaps.push(this.#gapUntil(nowMs));
    if (this.#waits.length > 0) this.#waits = [];
    this.#succeededMs = nowMs;
    this.#pending -= 1;
  }

  failed(nowMs: number): void {
    this.#pending -= 1;
    if (this.#pending === 0) this.#waits.push({ fromMs: this.#waitingSinceMs, toMs: nowMs });
  }

  /** Returns the gaps, in order, of a load that ended at `endMs`. */
  finish(endMs: number): WriteGap[] {
    return [...this.#gaps, { ...this.#gapUntil(endMs), toMs: Infinity }];
  }

  #gapUntil(toMs: number): WriteGap {
    const current = this.#pending > 0 ? [{ fromMs: this.#waitingSinceMs, toMs }] : [];
    return { fromMs: this.#succeededMs, toMs, waits: [...this.#waits, ...current] };
  }
}

/** Returns the downtime of clients that ran concurrently, or `undefined` if none of them wrote. */
export function downtimeOf(clients: readonly (readonly WriteGap[])[]): Downtime | undefined {
  if (!clients.some((gaps) => gaps.some(({ waits }) => waits.length > 0))) return undefined;
  let [ms, isLowerBound] = [0, false];
  for (const { fromMs, toMs, waits } of clients.reduce(overlapsOf)) {
    if (waits.length === 0) continue;
    const firstMs = waits.reduce((min, wait) => Math.min(min, wait.fromMs), toMs);
    const lastMs = waits.reduce((max, wait) => Math.max(max, wait.toMs), fromMs);
    isLowerBound = toMs === Infinity;
    ms = Math.max(ms, (isLowerBound ? lastMs : toMs) - Math.max(fromMs, firstMs));
  }
  return { ms: Math.round(ms * 1_000) / 1_000, isLowerBound };
}

function overlapsOf(left: readonly WriteGap[], right: readonly WriteGap[]): WriteGap[] {
  const overlaps: WriteGap[] = [];
  for (let [leftAt, rightAt] = [0, 0]; ;) {
    const [one, other] = [left[leftAt], right[rightAt]];
    if (one === undefined || other === undefined) return overlaps;
    const [fromMs, toMs] = [Math.max(one.fromMs, other.fromMs), Math.min(one.toMs, other.toMs)];
    const isInside = (wait: Period): boolean => wait.toMs > fromMs && wait.fromMs < toMs;
    const waits = [...one.waits, ...other.waits].filter(isInside);
    if (fromMs < toMs) overlaps.push({ fromMs, toMs, waits });
    if (one.toMs < other.toMs) leftAt += 1;
    else rightAt += 1;
  }
}
