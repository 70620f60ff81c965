/**
 * Lets any number of callbacks subscribe to an `AbortSignal` through a single event listener,
 * because Node.js warns of a leak when a signal has more than ten listeners.
 */

/** The callbacks that are registered for each signal. */
const waiting = new WeakMap<EventTarget, Set<() => void>>();

function callAll({ target }: Event): void {
  for (const callback of (target && waiting.get(target)) ?? []) callback();
}

/**
 * Calls `callback` when the signal is aborted, or immediately if it already is. Disposing the
 * result unsubscribes.
 */
export function onAbort(signal: AbortSignal, callback: () => void): Disposable {
  if (signal.aborted) callback();
  const callbacks = waiting.get(signal) ?? new Set();
  if (callbacks.size === 0) {
    waiting.set(signal, callbacks);
    signal.addEventListener('abort', callAll);
  }
  callbacks.add(callback);
  return new AbortListener(signal, callbacks, callback);
}

/**
 * The subscription handle. It is a class because object literals with a symbol key are slow to
 * create.
 */
class AbortListener implements Disposable {
  readonly #signal: AbortSignal;
  readonly #callbacks: Set<() => void>;
  readonly #callback: () => void;

  constructor(signal: AbortSignal, callbacks: Set<() => void>, callback: () => void) {
    this.#signal = signal;
    this.#callbacks = callbacks;
    this.#callback = callback;
  }

  [Symbol.dispose](): void {
    if (!this.#callbacks.delete(this.#callback) || this.#callbacks.size > 0) return;
    waiting.delete(this.#signal);
    this.#signal.removeEventListener('abort', callAll);
  }
}
