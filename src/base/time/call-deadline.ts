/**
 * Combines a timeout and any number of abort signals into a single deadline for an API call.
 * Whichever fires first supplies the reason for stopping the call.
 *
 * A caller can race a promise against the deadline (`race`), poll it (`throwIfReached`), or pass it
 * on as an `AbortSignal` (`signal`).
 */
import type { Clock, Timer } from './clock.ts';
import { Interruption } from './interruption.ts';
import { onAbort } from './on-abort.ts';

export interface CallDeadlineOptions {
  readonly clock: Pick<Clock, 'setTimer'>;
  readonly signals: readonly (AbortSignal | undefined)[];
  /** The timeout in milliseconds. `undefined` or `Infinity` means no timeout. */
  readonly timeoutMs: number | undefined;
  /** Creates the reason, usually an error, when the timeout expires. */
  readonly late: () => unknown;
  /**
   * Called once, with the first reason. If a signal is already aborted, the constructor calls it.
   */
  readonly onReach?: (reason: unknown) => void;
}

/**
 * A deadline that is reached on timeout or abort. Disposing it removes its timer and its abort
 * listeners.
 */
export class CallDeadline extends Interruption implements Disposable {
  readonly #listeners: Disposable[] = [];
  readonly #timer: Timer | undefined;
  readonly #onReach: CallDeadlineOptions['onReach'];
  /**
   * Created on first use of `signal`, because it costs more than the rest of the deadline together.
   */
  #controller: AbortController | undefined;

  constructor({ clock, signals, timeoutMs, late: timeoutReason, onReach }: CallDeadlineOptions) {
    super();
    this.#onReach = onReach;
    for (const given of signals) {
      if (given) this.#listeners.push(onAbort(given, () => this.#reach(given.reason)));
    }
    if (timeoutMs !== undefined && timeoutMs < Infinity)
      this.#timer = clock.setTimer(timeoutMs, () => this.#reach(timeoutReason()));
  }

  get signal(): AbortSignal {
    this.#controller ??= new AbortController();
    if (this.end) this.#controller.abort(this.end.reason);
    return this.#controller.signal;
  }

  [Symbol.dispose](): void {
    this.#timer?.[Symbol.dispose]();
    for (const listener of this.#listeners) listener[Symbol.dispose]();
  }

  #reach(reason: unknown): void {
    if (!this.reach(reason)) return;
    this.#controller?.abort(reason);
    this.#onReach?.(reason);
  }
}

/**
 * Settles like `work`, or rejects with the signal's reason if the signal is aborted first. The work
 * itself is not cancelled.
 */
export function untilAborted<T>(work: Promise<T>, signal: AbortSignal): Promise<T> {
  return new Promise((resolve, reject) => {
    const listener = onAbort(signal, () => reject(signal.reason));
    work.then(resolve, reject).finally(() => listener[Symbol.dispose]());
  });
}
