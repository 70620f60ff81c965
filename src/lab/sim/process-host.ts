/**
 * Models the operating-system process that hosts a simulated cluster, and the clocks of its
 * machine.
 *
 * The process can exit and start again; each lifetime is one _run_. Its wall clock can jump, and
 * its monotonic clock restarts at 0 when the machine reboots. Both clocks are derived from virtual
 * time. All jumps and downtimes are recorded, so that the checks on key expiry can allow for them.
 */
import type { VirtualTime } from './virtual-time.ts';

/**
 * The wall-clock time at the start of a scenario, in ms since 1970. It is large enough to be set
 * back by years.
 */
export const firstWallClockMs = 1_800_000_000_000;

/** A jump of the wall clock by `byMs`, at the virtual time `atMs`. */
export interface Jump {
  readonly atMs: number;
  readonly byMs: number;
}

/**
 * The period between two runs of the process. `untilMs` is Infinity while the process is still
 * down.
 */
export interface Downtime {
  readonly atMs: number;
  untilMs: number;
}

export class ProcessHost {
  readonly jumps: Jump[] = [];
  readonly downtimes: Downtime[] = [];
  /** The wall clock minus the monotonic clock, as of the start of the current run. */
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

  /** The unique id of the current run. */
  get run(): string {
    return `${this.#seed}.${this.downtimes.length}`;
  }

  /** The time on the monotonic clock that all threads of the process share. */
  get clockMs(): number {
    return this.#time.nowMs() - this.#bootMs;
  }

  /** The wall-clock time, in ms since 1970. */
  get wallClockMs(): number {
    return this.#time.nowMs() + this.#aheadMs;
  }

  jump(byMs: number): void {
    this.#aheadMs += byMs;
    this.jumps.push({ atMs: this.#time.nowMs(), byMs });
  }

  /** Records that the process has exited. */
  end(): void {
    this.downtimes.push({ atMs: this.#time.nowMs(), untilMs: Number.POSITIVE_INFINITY });
  }

  /** Resets the monotonic clock to 0, as a reboot does, and returns its previous reading. */
  reboot(): number {
    const upMs = this.clockMs;
    this.#bootMs += upMs;
    return upMs;
  }

  /** Records that the next run of the process has started. */
  begin(): void {
    const last = this.downtimes.at(-1);
    if (last !== undefined) last.untilMs = this.#time.nowMs();
    this.calendarOffsetMs = this.#aheadMs + this.#bootMs;
  }
}
