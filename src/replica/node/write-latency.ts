/**
 * How long a leader takes for writes: from the turn that puts an entry into its log to the end of
 * the turn that answers it. It covers the writes of all threads and processes.
 */
import type { Gauges } from '../gauges.js';

export interface Latency {
  /** `null`: there were no writes. */
  readonly p50Ms: number | null;
  readonly p99Ms: number | null;
}

/** `Latency` is of the writes that have ended within this time. */
const windowMs = 500;
const samplesMax = 4_096;
/** The measurement ends if nobody has asked for so long. */
const idleMsMax = 5_000;

export class WriteLatency {
  /** The end of the log after each turn that has added to it, until that is applied. */
  #open: { readonly index: number; readonly beganMs: number }[] = [];
  readonly #samples: { readonly endedMs: number; readonly tookMs: number }[] = [];
  #count = 0;
  #before: Gauges | undefined;
  #askedMs = Number.NEGATIVE_INFINITY;

  /** Whether its node has to `note` its turns. */
  isOn = false;

  /** The first call starts the measurement. */
  take(nowMs: number): Latency {
    this.isOn = true;
    this.#askedMs = nowMs;
    const recent = this.#samples.filter(({ endedMs }) => endedMs > nowMs - windowMs);
    const sorted = recent.map(({ tookMs }) => tookMs).sort((a, b) => a - b);
    const at = (share: number): number | null => sorted[Math.floor(share * sorted.length)] ?? null;
    return { p50Ms: at(0.5), p99Ms: at(0.99) };
  }

  /** A turn has ended with these gauges. */
  note(gauges: Gauges, { beganMs, endedMs }: Record<'beganMs' | 'endedMs', number>): void {
    const before = this.#before;
    this.isOn = endedMs - this.#askedMs < idleMsMax;
    this.#before = this.isOn && gauges.role === 'leader' ? gauges : undefined;
    if (this.#before === undefined) this.#open = [];
    if (this.#before === undefined || before === undefined) return;
    const { lastLogIndex: index, lastApplied } = gauges;
    if (index > before.lastLogIndex) this.#open.push({ index, beganMs });
    // The leader also writes entries of its own, as for keys that expire.
    const isOfClient = gauges.writesServed !== before.writesServed;
    for (let first = this.#open[0]; first && first.index <= lastApplied; first = this.#open[0]) {
      this.#open.shift();
      if (!isOfClient) continue;
      this.#samples[this.#count % samplesMax] = { endedMs, tookMs: endedMs - first.beganMs };
      this.#count += 1;
    }
  }
}
