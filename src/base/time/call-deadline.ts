/** The first of several reasons to stop: a signal, or the end of a time. */
import type { Clock, Timer } from './clock.js';
import { Interruption } from './interruption.js';
import { onAbort } from './on-abort.js';

export interface CallDeadlineOptions {
  readonly clock: Pick<Clock, 'setTimer'>;
  readonly signals: readonly (AbortSignal | undefined)[];
  /** `undefined` or `Infinity`: no limit. */
  readonly timeoutMs: number | undefined;
  /** The reason when the time is over. */
  readonly late: () => unknown;
  /** Hears the first reason. With a signal that is aborted already, the constructor calls it. */
  readonly onReach?: (reason: unknown) => void;
}

/** Disposing it removes its timer and its listeners. */
export class CallDeadline extends Interruption implements Disposable {
  readonly #listeners: Disposable[] = [];
  readonly #timer: Timer | undefined;
  readonly #onReach: CallDeadlineOptions['onReach'];
  /** Made when somebody asks for it: it costs more than all the rest. */
  #controller: AbortController | undefined;

  constructor({ clock, signals, timeoutMs, late, onReach }: CallDeadlineOptions) {
    super();
    this.#onReach = onReach;
    for (const given of signals) {
      if (given) this.#listeners.push(onAbort(given, () => this.#reach(given.reason)));
    }
    if (timeoutMs !== undefined && timeoutMs < Infinity)
      this.#timer = clock.setTimer(timeoutMs, () => this.#reach(late()));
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

/** Settles as the work does, or rejects with the reason of the signal. The work goes on. */
export function untilAborted<T>(work: Promise<T>, signal: AbortSignal): Promise<T> {
  return new Promise((resolve, reject) => {
    const listener = onAbort(signal, () => reject(signal.reason));
    work.then(resolve, reject).finally(() => listener[Symbol.dispose]());
  });
}
