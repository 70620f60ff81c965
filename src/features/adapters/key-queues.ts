import { isRaftError } from '../../base/errors.js';

/** Runs the work for each key in the order of the calls. A store promises no such order. */
export class KeyQueues {
  /** The end of the last work for each key that has any. It never rejects. */
  readonly #ends = new Map<string, Promise<void>>();
  readonly #settles: boolean;

  /** With `settles`, a write that has failed as `unknown` keeps its place while it may happen. */
  constructor({ settles }: { readonly settles: boolean } = { settles: false }) {
    this.#settles = settles;
  }

  /** Never begins within the call. A failure does not stop the work behind it. */
  add<T>(key: string, work: () => Promise<T>): Promise<T> {
    const result = this.drained(key).then(work);
    const forget = (): void => {
      if (this.#ends.get(key) === end) this.#ends.delete(key);
    };
    const end = (this.#settles ? result.catch(settled) : result).then(forget, forget);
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

/** Resolves when the store knows the outcome, or says that it cannot find out. */
async function settled(failure: unknown): Promise<void> {
  while (isRaftError(failure)) {
    const answer: unknown = await failure.settle().catch((reason) => reason);
    // Only a question that was really asked has a timeout. It is asked again.
    if (!isRaftError(answer, 'RAFT_TIMEOUT') || answer.details.timeoutMs === undefined) return;
  }
}
