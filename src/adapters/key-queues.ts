/** Runs the work for each key in the order of the calls. A store promises no such order. */
export class KeyQueues {
  /** The end of the last work for each key that has any. It never rejects. */
  readonly #ends = new Map<string, Promise<void>>();

  /** Never begins within the call. A failure does not stop the work behind it. */
  add<T>(key: string, work: () => Promise<T>): Promise<T> {
    const result = this.drained(key).then(work);
    const forget = (): void => {
      if (this.#ends.get(key) === end) this.#ends.delete(key);
    };
    const end = result.then(forget, forget);
    this.#ends.set(key, end);
    return result;
  }

  /** Resolves when the work that was added so far has ended. */
  drained(key: string): Promise<void> {
    return this.#ends.get(key) ?? Promise.resolve();
  }

  /** The same for all keys. */
  async allDrained(): Promise<void> {
    await Promise.all(this.#ends.values());
  }
}
