/** Any number of waits for one signal, with one listener. */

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
  if (callbacks.size === 0) {
    waiting.set(signal, callbacks);
    signal.addEventListener('abort', callAll);
  }
  callbacks.add(callback);
  return new AbortListener(signal, callbacks, callback);
}

/** A class, because an object literal with a symbol for a key is slow to make. */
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
