/**
 * A FIFO semaphore that limits how many asynchronous tasks run concurrently. Callers use it to
 * throttle bursts of requests, which could otherwise all time out.
 */
import { onAbort } from './on-abort.ts';

export class Semaphore {
  #free: number;
  readonly #waiting = new Set<() => void>();

  constructor(runningMax: number) {
    this.#free = runningMax;
  }

  /** The number of tasks that are waiting to start. */
  get waiting(): number {
    return this.#waiting.size;
  }

  /**
   * Runs `task` once a slot is free. Tasks start in call order. Rejects if `signal` is aborted
   * before the task starts.
   */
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
