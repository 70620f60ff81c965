/** Converts clock readings to whole ticks. A fraction of a tick carries over to the next one. */
export class TickCounter {
  /** The time from the last whole tick to the last reading. */
  restMs = 0;
  readonly #tickMs: number;
  #tickedMs: number;

  constructor(tickMs: number, nowMs: number) {
    this.#tickMs = tickMs;
    this.#tickedMs = nowMs;
  }

  /** Returns the time at which `ticks` more ticks will have elapsed. */
  dueMs(ticks: number): number {
    return this.#tickedMs + ticks * this.#tickMs;
  }

  /** Updates `restMs`, and returns the whole ticks that have elapsed and were not consumed yet. */
  read(nowMs: number): number {
    const ticks = Math.max(0, Math.floor((nowMs - this.#tickedMs) / this.#tickMs));
    this.restMs = Math.max(0, nowMs - (this.#tickedMs + ticks * this.#tickMs));
    return ticks;
  }

  /** Like `read`, and consumes the ticks. */
  take(nowMs: number): number {
    const ticks = this.read(nowMs);
    this.#tickedMs += ticks * this.#tickMs;
    return ticks;
  }
}
