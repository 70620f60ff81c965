/**
 * A snapshot of a custom state machine that is being read piece by piece.
 *
 * A state machine need not support two snapshots at the same time. So that a slow reader does not
 * prevent the next snapshot, the rest of a small one can be read ahead into memory.
 */

export class OpenSnapshot implements IterableIterator<Uint8Array, undefined> {
  /** The state machine's pieces, until the last one has been read or the reader has given up. */
  #source: Iterator<Uint8Array, undefined> | undefined;
  readonly #ahead: Uint8Array[] = [];
  #aheadBytes = 0;
  /** What the state machine threw during `readAhead`. The reader gets it after the last piece. */
  #failure: { readonly error: unknown } | undefined;

  constructor(source: Iterator<Uint8Array, undefined>) {
    this.#source = source;
  }

  /** Copies the remaining pieces, up to about `bytesMax`. Returns true if none is left. */
  readAhead(bytesMax: number): boolean {
    try {
      while (this.#source !== undefined && this.#aheadBytes <= bytesMax) {
        const { value } = this.#source.next();
        if (value === undefined) this.#source = undefined;
        else this.#ahead.push(new Uint8Array(value));
        this.#aheadBytes += value?.length ?? 0;
      }
    } catch (error) {
      this.#failure = { error };
      this.#source = undefined;
    }
    return this.#source === undefined;
  }

  next(): IteratorResult<Uint8Array, undefined> {
    const value = this.#ahead.shift();
    this.#aheadBytes -= value?.length ?? 0;
    if (value !== undefined) return { value, done: false };
    if (this.#failure !== undefined) throw this.#failure.error;
    return this.#source?.next() ?? { value, done: true };
  }

  return(): IteratorResult<Uint8Array, undefined> {
    this.#source?.return?.();
    this.#source = undefined;
    this.#ahead.length = 0;
    return { value: undefined, done: true };
  }

  [Symbol.iterator](): this {
    return this;
  }
}
