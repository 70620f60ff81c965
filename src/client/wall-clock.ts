/**
 * Detects jumps of the system's wall clock, for example after a time correction, and reports them
 * to the store through the Raft log.
 *
 * The replicated state never reads the wall clock itself. It derives wall-clock time from the
 * monotonic timestamps in the log plus an offset (`state-machine/store-time.ts`). The store
 * client's `WallClockWatch` measures that offset, and writes an `op.calendar` command when it
 * changes.
 */

import type { Clock, Timer } from '../base/time/clock.ts';
import { op } from '../protocol/command.ts';
import type { ClientCore } from './core.ts';

/** Smaller changes of the offset are not treated as a jump. */
const jumpMsMin = 20;
const checkEveryMs = 1_000;

/** Returns the wall-clock time minus the time of a monotonic clock, in ms. */
export function wallClockOffset(wallClock: () => number, clock: Pick<Clock, 'nowMs'>): number {
  // The thread may stall between the two readings, so try up to three times to take them within 1
  // ms.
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
  /**
   * The offset that the store has, as far as this client knows. Infinite after a failed report, so
   * that the next check reports again.
   */
  #reportedOffsetMs: number;
  /** The wall-clock time at the last check before a command. */
  #checkedAtMs = Number.NaN;
  #reporting: Promise<void> | undefined;
  #timer: Timer | undefined;

  constructor(core: ClientCore, clock: Clock, wallClock: () => number) {
    this.#core = core;
    this.#clock = clock;
    this.#wallClock = wallClock;
    this.#reportedOffsetMs = wallClockOffset(wallClock, clock);
  }

  /**
   * Reports a jump, if there was one. The store receives the report before this client's next
   * write.
   */
  check(): void {
    const offsetMs = wallClockOffset(this.#wallClock, this.#clock);
    if (Math.abs(offsetMs - this.#reportedOffsetMs) >= jumpMsMin)
      this.#reporting = this.#report(offsetMs);
  }

  /**
   * A cheaper `check`, called before each command for a custom state machine. While a batch is
   * being filled, the full check is repeated only when the wall clock has changed, because it costs
   * more than encoding a command.
   */
  checkBeforeCommand(): void {
    const wallClockMs = this.#wallClock();
    if (wallClockMs === this.#checkedAtMs && this.#core.writes.hasOpenBatch) return;
    this.#checkedAtMs = wallClockMs;
    this.check();
  }

  /**
   * Starts checking once per second, so that a jump is in the log for the cluster's next run even
   * if this process crashes.
   */
  readonly watch = (): void => {
    if (this.#core.isStopped) return;
    this.check();
    this.#timer = this.#clock.setTimer(checkEveryMs, this.watch, { keepsAlive: false });
  };

  /** Stops the periodic checks after one final check. Never rejects. */
  async close(): Promise<void> {
    if (this.#timer === undefined || this.#core.isStopped) return;
    this.#timer[Symbol.dispose]();
    this.check();
    await this.#reporting;
  }

  async #report(offsetMs: number): Promise<void> {
    const { writes } = this.#core;
    this.#reportedOffsetMs = offsetMs;
    try {
      await writes.add(writes.internalOptions, op.calendar, '', undefined, [offsetMs]);
    } catch {
      this.#reportedOffsetMs = Number.POSITIVE_INFINITY;
    }
  }
}
