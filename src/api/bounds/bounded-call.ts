/** One call of an adapter or a queue. It counts its writes, to tell the outcome of them all. */
import { isRaftError } from '../../base/errors.js';
import type { CallOptions, Store } from '../store.js';
import { failureOf, outcomeSaidBy } from '../write-outcome.js';
import { boundedStore } from './bounded-store.js';

export interface Call {
  /** Aborted when the caller waits no longer. `undefined` if the call has no bounds. */
  readonly signal: AbortSignal | undefined;
  /** The store as this call must use it. */
  bind<S extends Store>(store: S): S;
  /** Counts a write that was not made through `bind`, such as one that several calls share. */
  track<T>(write: Promise<T>): Promise<T>;
}

/** It leaves the store as it is, so a mock or a wrapper gets no options. */
export const unboundedCall: Call = {
  signal: undefined,
  bind: (store) => store,
  track: (write) => write,
};

export class BoundedCall implements Call {
  readonly signal: AbortSignal;
  readonly #options: CallOptions;
  /** Writes that are under way. */
  #open = 0;
  #done = 0;
  /** Writes that have failed, and may still happen. */
  #inDoubt = 0;

  constructor(signal: AbortSignal, timeoutMs: number | undefined) {
    this.signal = signal;
    // The timeout replaces the store's `requestTimeoutMs`. The signal ends the call as a whole.
    this.#options = timeoutMs === undefined ? { signal } : { signal, timeoutMs };
  }

  get isWriting(): boolean {
    return this.#open > 0;
  }

  bind<S extends Store>(store: S): S {
    return boundedStore(store, this.#options, this);
  }

  async track<T>(write: Promise<T>): Promise<T> {
    this.#open += 1;
    try {
      const result = await write;
      if (Object(result).succeeded !== false) this.#done += 1;
      return result;
    } catch (error) {
      if (outcomeSaidBy(error) !== 'rejected') this.#inDoubt += 1;
      throw error;
    } finally {
      this.#open -= 1;
    }
  }

  /** What the caller gets. A timeout is `rejected` only if no write of the call can have an effect. */
  failure(error: unknown): unknown {
    if (!this.signal.aborted && !isRaftError(error, 'RAFT_TIMEOUT')) return error;
    const writes = this.#open + this.#done + this.#inDoubt;
    if (writes === 0) return failureOf(error, 'rejected');
    // Only the error of a single write can settle the whole call.
    const isOfOnlyWrite = writes === 1 && this.#inDoubt === 1 && outcomeSaidBy(error) === 'unknown';
    return isOfOnlyWrite ? error : failureOf(error, 'unknown');
  }
}
