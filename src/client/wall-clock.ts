/**
 * Tells the store when the calendar has jumped, for example because it was corrected. The nodes
 * never read the calendar themselves (`state-machine/store-time.ts`).
 */

import type { Clock, Timer } from '../base/time/clock.js';
import { op } from '../protocol/command.js';
import type { ClientCore } from './core.js';

/** A smaller difference is no jump. */
const jumpMsMin = 20;
const lookEveryMs = 1_000;

/** The calendar minus a monotonic clock, in ms. */
export function wallClockOffset(wallClock: () => number, clock: Pick<Clock, 'nowMs'>): number {
  // The thread may stall between two readings.
  for (let tries = 1; ; tries += 1) {
    const beforeMs = clock.nowMs();
    const offsetMs = wallClock() - beforeMs;
    if (clock.nowMs() - beforeMs < 1 || tries === 3) return offsetMs;
  }
}

export class WallClockWatch {
  readonly #core: ClientCore;
  readonly #clock: Clock;
  readonly #wallClock: () => number;
  /** The offset that the store knows, as far as this client can tell. */
  #toldMs: number;
  /** The wall-clock time at the last check before a command. */
  #checkedAtMs = Number.NaN;
  #telling: Promise<void> | undefined;
  #timer: Timer | undefined;

  constructor(core: ClientCore, clock: Clock, wallClock: () => number) {
    this.#core = core;
    this.#clock = clock;
    this.#wallClock = wallClock;
    this.#toldMs = wallClockOffset(wallClock, clock);
  }

  /** If there was a jump, the store hears of it before the next write of this client. */
  check(): void {
    const offsetMs = wallClockOffset(this.#wallClock, this.#clock);
    if (Math.abs(offsetMs - this.#toldMs) >= jumpMsMin) this.#telling = this.#tell(offsetMs);
  }

  /**
   * As `check`, for each command of a burst. While a batch is being filled, the full check is only
   * repeated when the wall clock has changed, because it costs more than encoding a command.
   */
  checkBeforeCommand(): void {
    const wallClockMs = this.#wallClock();
    if (wallClockMs === this.#checkedAtMs && this.#core.writes.hasOpenBatch) return;
    this.#checkedAtMs = wallClockMs;
    this.check();
  }

  /** Checks each second from now on, so that the next run knows of a jump even after a crash. */
  readonly watch = (): void => {
    if (this.#core.isStopped) return;
    this.check();
    this.#timer = this.#clock.setTimer(lookEveryMs, this.watch, { keepsAlive: false });
  };

  /** Ends `watch` with a last check. Never rejects. */
  async close(): Promise<void> {
    if (this.#timer === undefined || this.#core.isStopped) return;
    this.#timer[Symbol.dispose]();
    this.check();
    await this.#telling;
  }

  async #tell(offsetMs: number): Promise<void> {
    const { writes } = this.#core;
    this.#toldMs = offsetMs;
    try {
      await writes.add(writes.ownOptions, op.calendar, '', undefined, [offsetMs]);
    } catch {
      this.#toldMs = Number.POSITIVE_INFINITY;
    }
  }
}
