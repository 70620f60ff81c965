/**
 * Waits for a number of microtasks, so that promise chains that are already running can make
 * progress first. Many concurrent callers can share one wait.
 *
 * A loop of `await undefined` allocates a promise and two closures in each step. Callers that begin
 * to wait before the loop's first step has run therefore share that loop. Microtasks run in FIFO
 * order, so its steps alternate with the steps of every caller's own work.
 */
export class MicrotaskDelay {
  readonly #microtasks: number;
  /** The loop whose first step has not run yet. */
  #joinable: Promise<void> | undefined;

  constructor(microtasks: number) {
    this.#microtasks = microtasks;
  }

  /**
   * Code that awaits the result resumes after every chain of `microtasks` microtasks that is
   * already queued, or that the current microtask goes on to queue.
   */
  wait(): Promise<void> {
    this.#joinable ??= this.#loop();
    return this.#joinable;
  }

  async #loop(): Promise<void> {
    await undefined;
    this.#joinable = undefined;
    for (let left = this.#microtasks - 1; left > 0; left -= 1) await undefined;
  }
}
