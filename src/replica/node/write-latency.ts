/**
 * Measures write latency at the leader, for the `latency` report. A sample runs from the start of
 * the loop iteration that appends an entry to the end of the iteration that responds to it, so
 * writes from all threads and processes are covered.
 *
 * Measuring starts with the first request for a report, and stops when the requests do.
 */
import type { Gauges } from '../gauges.ts';

export interface Latency {
  /** The median latency, or `null` if there were no recent writes. */
  readonly p50Ms: number | null;
  readonly p99Ms: number | null;
}

/** Percentiles cover the writes that finished within this many ms. */
const windowMs = 500;
const samplesMax = 4_096;
/** Measuring stops if no report has been requested for this long. */
const idleMsMax = 5_000;

export class WriteLatency {
  /**
   * For each iteration whose entries are not applied yet: the last index that it appended, and its
   * start time.
   */
  #inFlight: { readonly index: number; readonly beganMs: number }[] = [];
  readonly #samples: { readonly endedMs: number; readonly tookMs: number }[] = [];
  #count = 0;
  #before: Gauges | undefined;
  #requestedMs = Number.NEGATIVE_INFINITY;

  /**
   * Whether measuring is active, in which case the node must call `recordTurn` after each
   * iteration.
   */
  isMeasuring = false;

  /** Returns the recent percentiles. The first call starts the measurement. */
  take(nowMs: number): Latency {
    this.isMeasuring = true;
    this.#requestedMs = nowMs;
    const recent = this.#samples.filter(({ endedMs }) => endedMs > nowMs - windowMs);
    const sorted = recent.map(({ tookMs }) => tookMs).sort((a, b) => a - b);
    const at = (share: number): number | null => sorted[Math.floor(share * sorted.length)] ?? null;
    return { p50Ms: at(0.5), p99Ms: at(0.99) };
  }

  /**
   * Records a finished loop iteration, given the node's gauges (its role, indexes and counters) at
   * its end.
   */
  recordTurn(gauges: Gauges, { beganMs, endedMs }: Record<'beganMs' | 'endedMs', number>): void {
    const before = this.#before;
    this.isMeasuring = endedMs - this.#requestedMs < idleMsMax;
    this.#before = this.isMeasuring && gauges.role === 'leader' ? gauges : undefined;
    if (this.#before === undefined) this.#inFlight = [];
    if (this.#before === undefined || before === undefined) return;
    const { lastLogIndex: index, lastApplied } = gauges;
    if (index > before.lastLogIndex) this.#inFlight.push({ index, beganMs });
    // Ignore entries that the leader writes itself, such as those that expire keys.
    const isOfClient = gauges.writesServed !== before.writesServed;
    for (
      let first = this.#inFlight[0];
      first && first.index <= lastApplied;
      first = this.#inFlight[0]
    ) {
      this.#inFlight.shift();
      if (!isOfClient) continue;
      this.#samples[this.#count % samplesMax] = { endedMs, tookMs: endedMs - first.beganMs };
      this.#count += 1;
    }
  }
}
