/** The process in which a simulated cluster lives: its calendar, and the runs of its program. */
import type { VirtualTime } from './virtual-time.js';

/** The calendar when a scenario begins, in ms since 1970. It can be set back by years. */
export const firstWallClockMs = 1_800_000_000_000;

/** A change of the calendar. Times are virtual. */
export interface Jump {
  readonly atMs: number;
  readonly byMs: number;
}

/** The time between two runs. `untilMs` is Infinity while it lasts. */
export interface Downtime {
  readonly atMs: number;
  untilMs: number;
}

export class ProcessHost {
  readonly jumps: Jump[] = [];
  readonly downtimes: Downtime[] = [];
  /** The calendar minus the monotonic clock when the present run began. */
  calendarOffsetMs: number = firstWallClockMs;
  readonly #time: VirtualTime;
  readonly #seed: number;
  #aheadMs = firstWallClockMs;
  #bootMs = 0;

  constructor(time: VirtualTime, seed: number) {
    this.#time = time;
    this.#seed = seed;
  }

  get isRunning(): boolean {
    return this.downtimes.at(-1)?.untilMs !== Number.POSITIVE_INFINITY;
  }

  /** The name of the present run. */
  get run(): string {
    return `${this.#seed}.${this.downtimes.length}`;
  }

  /** The monotonic clock that all threads share. */
  get clockMs(): number {
    return this.#time.nowMs() - this.#bootMs;
  }

  /** In ms since 1970. */
  get wallClockMs(): number {
    return this.#time.nowMs() + this.#aheadMs;
  }

  jump(byMs: number): void {
    this.#aheadMs += byMs;
    this.jumps.push({ atMs: this.#time.nowMs(), byMs });
  }

  end(): void {
    this.downtimes.push({ atMs: this.#time.nowMs(), untilMs: Number.POSITIVE_INFINITY });
  }

  /** The monotonic clock begins again at 0. Returns what it showed. */
  reboot(): number {
    const upMs = this.clockMs;
    this.#bootMs += upMs;
    return upMs;
  }

  begin(): void {
    const last = this.downtimes.at(-1);
    if (last !== undefined) last.untilMs = this.#time.nowMs();
    this.calendarOffsetMs = this.#aheadMs + this.#bootMs;
  }
}
