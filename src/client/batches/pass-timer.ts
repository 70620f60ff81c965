/**
 * The single timer of the store client's request loop (`Requests`). It starts each _pass_, the
 * periodic check for expired deadlines, overdue responses and dead nodes. The timer fires once,
 * and the loop sets it again for as long as calls are pending.
 */

import type { Clock, Timer } from '../../base/time/clock.ts';
import type { Batch } from './batch.ts';
import type { WaitSignal } from './wait-signal.ts';

const passMs = 5;
/**
 * The longest interval between passes while a shared store has no host. Normally the interval is
 * `passMs`.
 */
const slowPassMsMax = 1_000;

export class PassTimer {
  readonly #clock: Clock;
  readonly #wait: WaitSignal;
  readonly #pass: () => void;
  /** `normal` means that a pass is due within `passMs`, and `slow` that it may be due later. */
  #state: 'idle' | 'normal' | 'slow' = 'idle';
  /** Defined unless the state is `idle`. */
  #timer: Timer | undefined;

  constructor(clock: Clock, wait: WaitSignal, pass: () => void) {
    this.#clock = clock;
    this.#wait = wait;
    this.#pass = pass;
  }

  get isSlow(): boolean {
    return this.#state === 'slow';
  }

  /** Schedules a pass in `passMs`, unless one is already due by then. */
  schedule(): void {
    if (this.#state === 'normal') return;
    this.cancel();
    this.#wait.begin(this.#clock.nowMs());
    this.#timer = this.#clock.setTimer(passMs, this.#fire);
    this.#state = 'normal';
  }

  /**
   * Schedules the next pass for the earliest deadline, because nothing else can happen while a
   * shared store has no host. A new call or a new host restores the normal interval.
   */
  scheduleSlow(unsettled: Iterable<Batch>, nowMs: number): void {
    if (this.#state !== 'idle') return;
    let untilMs = nowMs + slowPassMsMax;
    for (const { deadlineMs } of unsettled) untilMs = Math.min(untilMs, deadlineMs);
    this.#timer = this.#clock.setTimer(Math.max(passMs, untilMs - nowMs), this.#fire);
    this.#state = 'slow';
  }

  cancel(): void {
    this.#timer?.[Symbol.dispose]();
    this.#timer = undefined;
    this.#state = 'idle';
  }

  readonly #fire = (): void => {
    this.#timer = undefined;
    this.#state = 'idle';
    this.#pass();
  };
}
