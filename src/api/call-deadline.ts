/** The first of several reasons to stop: a signal, or the end of a time. */
import type { Clock, Timer } from '../clock.js';

export interface CallDeadlineOptions {
  readonly clock: Clock;
  readonly signals: readonly (AbortSignal | undefined)[];
  /** `undefined`: no limit. */
  readonly timeoutMs: number | undefined;
  /** The reason when the time is over. */
  readonly late: () => unknown;
}

/** Disposing it removes its timer and its listeners. */
export class CallDeadline implements Disposable {
  /** Rejects with the reason, and never resolves. */
  readonly reached: Promise<never>;
  readonly #controller = new AbortController();
  readonly #listeners: readonly Disposable[];
  readonly #timer: Timer | undefined;

  constructor({ clock, signals, timeoutMs, late }: CallDeadlineOptions) {
    const { signal } = this.#controller;
    this.reached = new Promise((_, reject) => {
      signal.addEventListener('abort', () => reject(signal.reason), { once: true });
    });
    // It may come while nobody waits for it.
    this.reached.catch(() => undefined);
    this.#listeners = signals.flatMap((given) => {
      return given ? onAbort(given, () => this.#controller.abort(given.reason)) : [];
    });
    const end = (): void => this.#controller.abort(late());
    if (timeoutMs !== undefined) this.#timer = clock.setTimer(timeoutMs, end);
  }

  get signal(): AbortSignal {
    return this.#controller.signal;
  }

  [Symbol.dispose](): void {
    this.#timer?.[Symbol.dispose]();
    for (const listener of this.#listeners) listener[Symbol.dispose]();
  }
}

/** Who waits for a signal. */
const waiting = new WeakMap<EventTarget, Set<() => void>>();

function callAll({ target }: Event): void {
  for (const callback of (target && waiting.get(target)) ?? []) callback();
}

/**
 * Calls back when the signal is aborted, or at once if it already is.
 *
 * The signal has one listener, however many wait for it: Node.js takes more than ten for a leak.
 */
export function onAbort(signal: AbortSignal, callback: () => void): Disposable {
  if (signal.aborted) callback();
  const callbacks = waiting.get(signal) ?? new Set();
  waiting.set(signal, callbacks);
  // A second call for the same function adds no second listener.
  signal.addEventListener('abort', callAll);
  callbacks.add(callback);
  return {
    [Symbol.dispose]: () => {
      if (!callbacks.delete(callback) || callbacks.size > 0) return;
      waiting.delete(signal);
      signal.removeEventListener('abort', callAll);
    },
  };
}
