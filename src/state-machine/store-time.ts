/**
 * The store's replicated clock. It is derived from the log alone, so it is the same on all
 * replicas.
 *
 * The leader writes the computer's monotonic clock into each batch. All nodes share that clock
 * during one _run_ of the cluster, which lasts from the cluster's start to its stop. `StoreTime`
 * derives three times from it:
 *
 * - `nowMs`, the _store time_, is for TTLs and leases. It ignores the wall clock, except to measure
 *   the time between two runs.
 * - `sessionMs` is for the expiry of client sessions. It counts only time that has certainly
 *   passed.
 * - `wallClockMs` is for custom state machines. It follows the wall clock.
 *
 * None of the three ever decreases. Logs of data format 2 have no runs: their batches carry the
 * wall-clock time, and all three times are equal.
 */

/**
 * `wallClockMs` slows down to let a wall clock that was set back catch up, unless it is ahead by
 * more than this.
 */
const aheadMsMax = 60_000;

/** The clock's state as a snapshot stores it. Data format 2 has only `nowMs`. */
export interface TimeRow {
  readonly nowMs: number;
  /** The id of the cluster's run. */
  readonly run?: string | undefined;
  /** `nowMs` minus the leaders' monotonic clock. */
  readonly shiftMs?: number;
  /** The wall clock minus `nowMs`. */
  readonly calendarShiftMs?: number;
  /** The part of `nowMs` that has passed only according to the wall clock. */
  readonly unprovenMs?: number;
  readonly calendarMs?: number;
}

/** A leader's reading of its clocks. */
export interface ClockReading {
  readonly run: string;
  /** The monotonic clock, which counts from when the computer was started. */
  readonly clockMs: number;
  /** The wall clock minus the monotonic clock. */
  readonly offsetMs: number;
}

export class StoreTime {
  nowMs: number;
  /** The id of the current run, or `undefined` as long as the log has data format 2. */
  run: string | undefined;
  /** `nowMs` minus the leaders' monotonic clock. */
  shiftMs: number;
  #wallClockShiftMs: number;
  #unprovenMs: number;
  #wallClockMs: number;

  constructor(row: TimeRow = { nowMs: 0 }) {
    this.nowMs = row.nowMs;
    this.run = row.run;
    this.shiftMs = row.shiftMs ?? 0;
    this.#wallClockShiftMs = row.calendarShiftMs ?? 0;
    this.#unprovenMs = row.unprovenMs ?? 0;
    this.#wallClockMs = row.calendarMs ?? row.nowMs;
  }

  get row(): TimeRow {
    const { nowMs, run } = this;
    if (run === undefined) return { nowMs };
    const shifts = { shiftMs: this.shiftMs, calendarShiftMs: this.#wallClockShiftMs };
    return { nowMs, run, ...shifts, unprovenMs: this.#unprovenMs, calendarMs: this.#wallClockMs };
  }

  get sessionMs(): number {
    return this.nowMs - this.#unprovenMs;
  }

  /** The wall-clock time for custom state machines, in integer milliseconds since 1970. */
  get wallClockMs(): number {
    return this.run === undefined ? this.nowMs : Math.floor(this.#wallClockMs);
  }

  /** Converts a reading of this run's monotonic clock to store time. Never less than `nowMs`. */
  at(clockMs: number): number {
    return Math.max(this.nowMs, clockMs + this.shiftMs);
  }

  /**
   * Returns the store time at which a new run would begin if the wall clock showed `wallClockMs`.
   */
  atWallClock(wallClockMs: number): number {
    return Math.max(this.nowMs, wallClockMs - this.#wallClockShiftMs);
  }

  /**
   * Advances the time to a batch's timestamp. An earlier timestamp is ignored, since the previous
   * batch may have come from a clock that was ahead.
   */
  advance(clockMs: number): void {
    const nowMs = clockMs + this.shiftMs;
    if (!(nowMs > this.nowMs)) return;
    // If the wall clock was set back a little, advance at half speed so that it can catch up.
    const aheadMs = this.#wallClockMs - (this.nowMs + this.#wallClockShiftMs);
    const passedMs = (nowMs - this.nowMs) * (aheadMs > aheadMsMax ? 1 : 0.5);
    this.nowMs = nowMs;
    this.#wallClockMs = Math.max(this.#wallClockMs + passedMs, nowMs + this.#wallClockShiftMs);
  }

  /** Begins a new run. Only the wall clock can tell how long the store was closed. */
  beginRun({ run, clockMs, offsetMs }: ClockReading): void {
    const nowMs = this.atWallClock(clockMs + offsetMs);
    const closedMs = nowMs - this.nowMs;
    // If the monotonic clock shows less than before, the computer has restarted since.
    const lastClockMs = this.nowMs - this.shiftMs;
    const upMs = clockMs >= lastClockMs ? clockMs - lastClockMs : clockMs;
    this.#unprovenMs += this.run === undefined ? closedMs : Math.max(0, closedMs - upMs);
    this.run = run;
    this.nowMs = nowMs;
    this.shiftMs = nowMs - clockMs;
    this.correctWallClock(offsetMs);
  }

  /** Records that the wall clock minus the leaders' monotonic clock is `offsetMs` from now on. */
  correctWallClock(offsetMs: number): void {
    this.#wallClockShiftMs = offsetMs - this.shiftMs;
    this.#wallClockMs = Math.max(this.#wallClockMs, this.nowMs + this.#wallClockShiftMs);
  }
}
