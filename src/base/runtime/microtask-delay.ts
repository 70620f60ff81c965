/**
 * Waits for a number of microtasks on behalf of many callers at once.
 *
 * A loop of `await undefined` allocates a promise and two closures in each step. Callers that begin
 * to wait before the loop's first step has run share that loop. Microtasks run in FIFO order, so
 * each further step of the shared loop runs after the preceding step of a caller's own loop would
 * have. Nobody therefore resumes earlier than with a loop of their own.
 */
export class MicrotaskDelay {
  readonly #microtasks: number;
  /** The loop whose first step has not run yet. */
  #joinable: Promise<void> | undefined;

  constructor(microtasks: number) {
    this.#microtasks = microtasks;
  }

  /** Awaiting the result takes at least as long as that many `await undefined` in a row. */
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
