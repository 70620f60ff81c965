/**
 * The time of a store. It follows from the log alone, so it is the same on all replicas.
 *
 * Leaders write the monotonic clock of their machine into each batch. All nodes of one run of a
 * cluster share that clock. Three times follow from it:
 *
 *     nowMs       for deadlines         ignores the calendar, except for the time between two runs
 *     sessionMs   for repeated writes   counts only the time that has surely passed
 *     calendarMs  for custom machines   follows the calendar
 *
 * None of them ever goes back. Logs of data format 2 have no runs: their batches have the calendar,
 * and all three times are the same.
 */

/** A calendar that was set back by more than this is not waited for. */
const aheadMsMax = 60_000;

/** The time in a snapshot. Data format 2 has only `nowMs`. */
export interface TimeRow {
  readonly nowMs: number;
  /** Names the run of the cluster. */
  readonly run?: string | undefined;
  /** `nowMs` minus the clock of the leaders. */
  readonly shiftMs?: number;
  /** The calendar minus `nowMs`. */
  readonly calendarShiftMs?: number;
  /** The part of `nowMs` that has passed only according to the calendar. */
  readonly unprovenMs?: number;
  readonly calendarMs?: number;
}

/** What a leader knows of the time. */
export interface ClockReading {
  readonly run: string;
  /** Its monotonic clock. That begins when the machine is switched on. */
  readonly clockMs: number;
  /** The calendar minus that clock. */
  readonly offsetMs: number;
}

export class StoreTime {
  nowMs: number;
  /** `undefined` as long as the log is one of data format 2. */
  run: string | undefined;
  #shiftMs: number;
  #wallClockShiftMs: number;
  #unprovenMs: number;
  #wallClockMs: number;

  constructor(row: TimeRow = { nowMs: 0 }) {
    this.nowMs = row.nowMs;
    this.run = row.run;
    this.#shiftMs = row.shiftMs ?? 0;
    this.#wallClockShiftMs = row.calendarShiftMs ?? 0;
    this.#unprovenMs = row.unprovenMs ?? 0;
    this.#wallClockMs = row.calendarMs ?? row.nowMs;
  }

  get row(): TimeRow {
    const { nowMs, run } = this;
    if (run === undefined) return { nowMs };
    const shifts = { shiftMs: this.#shiftMs, calendarShiftMs: this.#wallClockShiftMs };
    return { nowMs, run, ...shifts, unprovenMs: this.#unprovenMs, calendarMs: this.#wallClockMs };
  }

  /** `nowMs` minus the clock of the leaders. */
  get shiftMs(): number {
    return this.#shiftMs;
  }

  get sessionMs(): number {
    return this.nowMs - this.#unprovenMs;
  }

  /** Whole ms since 1970. */
  get calendarMs(): number {
    return this.run === undefined ? this.nowMs : Math.floor(this.#wallClockMs);
  }

  /** The time of the store when the leaders of this run read `clockMs`. */
  at(clockMs: number): number {
    return Math.max(this.nowMs, clockMs + this.#shiftMs);
  }

  /** The time that a new run would begin with if the calendar showed `wallClockMs`. */
  atWallClock(wallClockMs: number): number {
    return Math.max(this.nowMs, wallClockMs - this.#wallClockShiftMs);
  }

  /** A batch has this time. The batch before it may have come from a clock that was ahead. */
  advance(clockMs: number): void {
    const nowMs = clockMs + this.#shiftMs;
    if (!(nowMs > this.nowMs)) return;
    // After the calendar was set back a little, half speed lets it catch up.
    const aheadMs = this.#wallClockMs - (this.nowMs + this.#wallClockShiftMs);
    const passedMs = (nowMs - this.nowMs) * (aheadMs > aheadMsMax ? 1 : 0.5);
    this.nowMs = nowMs;
    this.#wallClockMs = Math.max(this.#wallClockMs + passedMs, nowMs + this.#wallClockShiftMs);
  }

  /** Another run begins. Only the calendar can tell how long the store was closed. */
  beginRun({ run, clockMs, offsetMs }: ClockReading): void {
    const nowMs = this.atWallClock(clockMs + offsetMs);
    const closedMs = nowMs - this.nowMs;
    // A clock that shows less than before has been switched on since.
    const lastClockMs = this.nowMs - this.#shiftMs;
    const upMs = clockMs >= lastClockMs ? clockMs - lastClockMs : clockMs;
    this.#unprovenMs += this.run === undefined ? closedMs : Math.max(0, closedMs - upMs);
    this.run = run;
    this.nowMs = nowMs;
    this.#shiftMs = nowMs - clockMs;
    this.correctWallClock(offsetMs);
  }

  /** The calendar minus the clock of the leaders is `offsetMs` from now on. */
  correctWallClock(offsetMs: number): void {
    this.#wallClockShiftMs = offsetMs - this.#shiftMs;
    this.#wallClockMs = Math.max(this.#wallClockMs, this.nowMs + this.#wallClockShiftMs);
  }
}
