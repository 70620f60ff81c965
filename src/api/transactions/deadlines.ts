/**
 * Interrupts a store's transactions when they time out, their signal is aborted, or the store is
 * closed. A _deadline_ tracks these three conditions for one transaction.
 *
 * Nearly all transactions finish first, and a timer and a close listener for each would be a large
 * part of their cost. The deadlines are therefore kept in linked lists that share one listener for
 * the store's closing. While any deadline has a timeout, a single timer checks every few ms whether
 * one is due.
 */
import { Link, LinkedList } from '../../base/memory/linked-list.ts';
import type { Clock, Timer } from '../../base/time/clock.ts';
import type { Interruption } from '../../base/time/interruption.ts';
import { onAbort } from '../../base/time/on-abort.ts';
import type { CheckedCall } from '../call-options.ts';

/**
 * The longest interval between checks. The timer keeps the process alive for at most this long
 * after the last deadline is disposed.
 */
const checkEveryMs = 5;

/** Creates the error for a call that has timed out. */
export interface TimeoutErrorSource {
  timedOut(timeoutMs: number): unknown;
}

type Limits = Pick<CheckedCall, 'timeoutMs' | 'signal'>;

export class Deadlines {
  readonly #clock: Clock;
  readonly #closing: AbortSignal;
  readonly #timed = new LinkedList<Deadline>();
  readonly #untimed = new LinkedList<Deadline>();
  /** No timeout is due before this time. */
  #earliestMs = Number.POSITIVE_INFINITY;
  #timer: Timer | undefined;
  /** When the timer is due. */
  #checkAtMs = Number.POSITIVE_INFINITY;

  constructor(clock: Clock, closing: AbortSignal) {
    this.#clock = clock;
    this.#closing = closing;
    onAbort(closing, () => {
      this.#timer?.[Symbol.dispose]();
      for (const deadline of [...this.#timed, ...this.#untimed])
        deadline.interruption.reach(closing.reason);
    });
  }

  /**
   * Triggers `interruption` when the call times out, its signal is aborted, or the store is closed.
   * Dispose of the result when the call finishes. Until then, a deadline with a timeout keeps the
   * process alive.
   */
  add(call: Limits, interruption: Interruption, errorSource: TimeoutErrorSource): Disposable {
    const deadline = new Deadline(call, interruption, errorSource);
    const isTimed = call.timeoutMs < Number.POSITIVE_INFINITY;
    (isTimed ? this.#timed : this.#untimed).push(deadline);
    if (this.#closing.aborted) interruption.reach(this.#closing.reason);
    else if (isTimed) {
      const nowMs = this.#clock.nowMs();
      deadline.dueMs = nowMs + call.timeoutMs;
      this.#earliestMs = Math.min(this.#earliestMs, deadline.dueMs);
      this.#checkWithin(call.timeoutMs, nowMs);
    }
    return deadline;
  }

  #checkWithin(delayMs: number, nowMs: number): void {
    const waitMs = Math.min(delayMs, checkEveryMs);
    if (nowMs + waitMs >= this.#checkAtMs) return;
    this.#checkAtMs = nowMs + waitMs;
    this.#timer?.[Symbol.dispose]();
    this.#timer = this.#clock.setTimer(waitMs, this.#check);
  }

  readonly #check = (): void => {
    const nowMs = this.#clock.nowMs();
    this.#checkAtMs = Number.POSITIVE_INFINITY;
    if (this.#timed.isEmpty || this.#earliestMs <= nowMs) this.#timeOut(nowMs);
    const leftMs = this.#earliestMs - nowMs;
    if (leftMs < Number.POSITIVE_INFINITY) this.#checkWithin(Math.ceil(leftMs), nowMs);
  };

  #timeOut(nowMs: number): void {
    this.#earliestMs = Number.POSITIVE_INFINITY;
    for (const deadline of this.#timed) {
      if (deadline.dueMs > nowMs) this.#earliestMs = Math.min(this.#earliestMs, deadline.dueMs);
      else deadline.timeOut();
    }
  }
}

class Deadline extends Link implements Disposable {
  dueMs: number = Number.POSITIVE_INFINITY;
  readonly interruption: Interruption;
  readonly #timeoutMs: number;
  readonly #errorSource: TimeoutErrorSource;
  readonly #listener: Disposable | undefined;

  constructor(
    { timeoutMs, signal }: Limits,
    interruption: Interruption,
    errorSource: TimeoutErrorSource,
  ) {
    super();
    this.interruption = interruption;
    this.#timeoutMs = timeoutMs;
    this.#errorSource = errorSource;
    this.#listener = signal && this.#listenTo(signal);
  }

  timeOut(): void {
    const { interruption } = this;
    if (!interruption.end) interruption.reach(this.#errorSource.timedOut(this.#timeoutMs));
  }

  [Symbol.dispose](): void {
    this.unlink();
    this.#listener?.[Symbol.dispose]();
  }

  #listenTo(signal: AbortSignal): Disposable {
    return onAbort(signal, () => this.interruption.reach(signal.reason));
  }
}
