/** Limits how many tasks run at once. A burst of requests would make all of them time out. */
import { onAbort } from './on-abort.js';

export class Semaphore {
  #free: number;
  readonly #waiting = new Set<() => void>();

  constructor(runningMax: number) {
    this.#free = runningMax;
  }

  /** How many tasks have not begun. */
  get waiting(): number {
    return this.#waiting.size;
  }

  /** Tasks begin in the order of the calls. Rejects if the signal comes before that. */
  async run<T>(task: () => Promise<T>, signal?: AbortSignal): Promise<T> {
    signal?.throwIfAborted();
    if (this.#free > 0) this.#free -= 1;
    else await this.#wait(signal);
    try {
      return await task();
    } finally {
      const [next] = this.#waiting;
      if (next) next();
      else this.#free += 1;
    }
  }

  #wait(signal: AbortSignal | undefined): Promise<void> {
    return new Promise((resolve, reject) => {
      const begin = (): void => {
        this.#waiting.delete(begin);
        listener?.[Symbol.dispose]();
        if (signal?.aborted) reject(signal.reason);
        else resolve();
      };
      const listener = signal && onAbort(signal, begin);
      this.#waiting.add(begin);
    });
  }
}
