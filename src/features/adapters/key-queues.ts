/**
 * Per-key serialization of asynchronous work. The store does not guarantee that concurrent calls
 * are applied in the order they were made, so the session and rate limit adapters queue their
 * writes to each key here.
 */

/** Runs the tasks for each key one at a time, in order. Different keys run concurrently. */
export class KeyQueues {
  /** For each key with pending work, a promise for the end of its last task. Never rejects. */
  readonly #tails = new Map<string, Promise<void>>();

  /** Queues a task, which never starts synchronously. A failure does not affect later tasks. */
  add<T>(key: string, work: () => Promise<T>): Promise<T> {
    const result = this.drained(key).then(work);
    const forget = (): void => {
      if (this.#tails.get(key) === end) this.#tails.delete(key);
    };
    const end = result.then(forget, forget);
    this.#tails.set(key, end);
    return result;
  }

  /** Resolves when all tasks queued so far for `key` have finished. */
  drained(key: string): Promise<void> {
    return this.#tails.get(key) ?? Promise.resolve();
  }

  /** Resolves when all tasks queued so far, for any key, have finished. */
  async allDrained(): Promise<void> {
    await Promise.all([...this.#tails.values()]);
  }
}
