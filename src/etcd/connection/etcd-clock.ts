/**
 * Tracks the wall clock of etcd, which decides whether a key that looks expired to this machine may
 * be deleted (`leases/expired-keys.ts`), and whether this machine may state when a key expires
 * (`leases/ttl-leases.ts`).
 *
 * etcd's gRPC API reveals no time, but its HTTP responses have a `Date` header in whole seconds.
 * Each reading gives a lower and an upper bound, which the monotonic clock carries forward. A
 * reading that is timed for a full second halves the distance between the bounds, so a few of them
 * in the background make the bounds accurate to about two round trips.
 *
 *     etcd's clock    ──── 12:00:07 ───────────── 12:00:08 ────
 *     readings              ▲ "07": at least 07.000   ▲ "08": at least 08.000
 */
import type { Clock, Timer } from '../../base/time/clock.ts';

/** A larger difference between this machine's clock and etcd's means that one of them is wrong. */
export const skewMsMax = 1_000;
/** The rate at which two clocks may drift apart. Quartz clocks stay well within it. */
const drift = 200e-6;
const readTimeoutMs = 1_000;
/** The minimum time between two readings. */
const pauseMs = 20;
/** The resolution of the header. A reading is repeated after this long even if it can't add much. */
const secondMs = 1_000;
/** The age at which `refreshIfOld` repeats a reading. */
const oldMs = 60_000;
/** After this many failed readings in a row, the clock counts as unavailable. */
const failuresMax = 3;
/** Background readings stop at this accuracy, plus two round trips, or after this many of them. */
const accuracyMs = 4;
const halvingsMax = 10;

/** Reads the `Date` header once. Rejects, or resolves to `NaN`, if etcd did not send one. */
export type DateReader = (signal: AbortSignal) => Promise<number>;

export class EtcdClock {
  readonly #clock: Clock;
  readonly #read: DateReader;
  /** The bounds of etcd's wall clock at the time `atMs` of the monotonic clock. */
  #known = { atMs: 0, earliestMs: -Infinity, latestMs: Infinity };
  #askedAtMs = -Infinity;
  #failures = 0;
  #reading: Promise<void> | undefined;
  #halvingTimer: Timer | undefined;

  constructor(clock: Clock, read: DateReader) {
    this.#clock = clock;
    this.#read = read;
  }

  /** A time that etcd's clock has reached. `-Infinity` before the first reading. */
  get earliestMs(): number {
    const { atMs, earliestMs } = this.#known;
    return earliestMs + (this.#clock.nowMs() - atMs) * (1 - drift);
  }

  /** A time that etcd's clock has not passed. `Infinity` unless there is a recent reading. */
  get latestMs(): number {
    const isRecent = this.#clock.nowMs() - this.#known.atMs <= 2 * secondMs;
    return isRecent ? this.#latestMs : Infinity;
  }

  /** Whether readings keep failing, as they do behind a proxy that forwards only gRPC. */
  get isUnavailable(): boolean {
    return this.#failures >= failuresMax;
  }

  /** Starts a reading if one could raise the lower bound. Returns the reading in progress, if any. */
  refresh(): Promise<void> | undefined {
    const sinceMs = this.#clock.nowMs() - this.#askedAtMs;
    const mayHaveTicked = Math.floor(this.#latestMs / secondMs) * secondMs > this.earliestMs;
    const isWorthIt = sinceMs >= (mayHaveTicked && !this.isUnavailable ? pauseMs : secondMs);
    if (isWorthIt) this.#startReading(halvingsMax);
    return this.#reading;
  }

  /**
   * Starts a single reading unless there is a recent one. Returns the reading in progress, if it is
   * worth waiting for.
   */
  refreshIfOld(): Promise<void> | undefined {
    const mayRecover = this.#failures > 0 && !this.isUnavailable;
    if (this.#clock.nowMs() - this.#askedAtMs >= (mayRecover ? secondMs : oldMs)) {
      this.#startReading(0);
    }
    return this.isUnavailable ? undefined : this.#reading;
  }

  get #latestMs(): number {
    const { atMs, latestMs } = this.#known;
    return latestMs + (this.#clock.nowMs() - atMs) * (1 + drift);
  }

  #startReading(halvings: number): void {
    this.#reading ??= this.#takeReading().then(() => {
      this.#reading = undefined;
      this.#halvingTimer?.[Symbol.dispose]();
      if (this.#failures === 0 && halvings > 0) this.#scheduleHalving(halvings - 1);
    });
  }

  /** Schedules a reading for when the middle of the bounds reaches a full second. */
  #scheduleHalving(halvings: number): void {
    const { atMs, earliestMs, latestMs } = this.#known;
    if (latestMs - earliestMs <= accuracyMs + 2 * (atMs - this.#askedAtMs)) return;
    const delayMs = secondMs - (((earliestMs + latestMs) / 2) % secondMs);
    const read = (): void => this.#startReading(halvings);
    this.#halvingTimer = this.#clock.setTimer(delayMs, read, { keepsAlive: false });
  }

  async #takeReading(): Promise<void> {
    const controller = new AbortController();
    using _ = this.#clock.setTimer(readTimeoutMs, () => controller.abort(), { keepsAlive: false });
    this.#askedAtMs = this.#clock.nowMs();
    // A failure needs no report of its own: the call that waits for the clock explains it.
    const dateMs = await this.#read(controller.signal).catch(() => Number.NaN);
    this.#failures = Number.isNaN(dateMs) ? this.#failures + 1 : 0;
    if (Number.isNaN(dateMs)) return;
    const atMs = this.#clock.nowMs();
    const read = { atMs, earliestMs: dateMs, latestMs: dateMs + secondMs + atMs - this.#askedAtMs };
    const earliestMs = Math.max(read.earliestMs, this.earliestMs);
    const latestMs = Math.min(read.latestMs, this.#latestMs);
    // If the bounds contradict each other, etcd's clock was set, or another member has responded.
    this.#known = earliestMs <= latestMs ? { atMs, earliestMs, latestMs } : read;
  }
}
