/**
 * The context of one call to an adapter, queue or cache, which may make several store calls.
 *
 * A `BoundedCall` has a timeout or an abort signal (see `call-limit.ts`), which `bind` applies to
 * every store call. It also counts the writes made, so that a timeout or abort reports the correct
 * outcome for the call as a whole: `rejected` if nothing can have been written, and otherwise
 * `unknown`.
 */
import { isRaftError } from '../../base/errors.ts';
import type { BasicStore, CallOptions } from '../store.ts';
import { failureOf, outcomeClaimedBy } from '../write-outcome.ts';
import { boundedStore } from './bounded-store.ts';

export interface Call {
  /**
   * Aborted when the call times out or is cancelled. `undefined` if it has no timeout and no
   * signal.
   */
  readonly signal: AbortSignal | undefined;
  /** Returns the view of the store that this call must use. */
  bind<S extends BasicStore>(store: S): S;
  /** Counts a write that was not made through `bind`, such as one shared by several calls. */
  track<T>(write: Promise<T>): Promise<T>;
}

/**
 * A call without a timeout or signal. It uses the store directly, so a mock or wrapper receives no
 * extra options.
 */
export const unboundedCall: Call = {
  signal: undefined,
  bind: (store) => store,
  track: (write) => write,
};

export class BoundedCall implements Call {
  readonly signal: AbortSignal;
  readonly #options: CallOptions;
  /** The number of writes in flight. */
  #inFlight = 0;
  /** The number of writes that were applied. A write whose condition failed is not counted. */
  #done = 0;
  /** The number of writes that failed but may still have been applied. */
  #inDoubt = 0;

  constructor(signal: AbortSignal, timeoutMs: number | undefined) {
    this.signal = signal;
    // The timeout overrides the store's `requestTimeoutMs`. The signal limits the call as a whole.
    this.#options = timeoutMs === undefined ? { signal } : { signal, timeoutMs };
  }

  get isWriting(): boolean {
    return this.#inFlight > 0;
  }

  bind<S extends BasicStore>(store: S): S {
    return boundedStore(store, this.#options, this);
  }

  async track<T>(write: Promise<T>): Promise<T> {
    this.#inFlight += 1;
    try {
      const result = await write;
      if (Object(result).succeeded !== false) this.#done += 1;
      return result;
    } catch (error) {
      if (outcomeClaimedBy(error) !== 'rejected') this.#inDoubt += 1;
      throw error;
    } finally {
      this.#inFlight -= 1;
    }
  }

  /**
   * Returns the error to report to the caller. A timeout or abort has the outcome `rejected` only
   * if none of the call's writes can have taken effect.
   */
  failure(error: unknown): unknown {
    if (!this.signal.aborted && !isRaftError(error, 'RAFT_TIMEOUT')) return error;
    const writes = this.#inFlight + this.#done + this.#inDoubt;
    if (writes === 0) return failureOf(error, 'rejected');
    // An error's `settle` covers one write, so it is valid for the call only if that was its only
    // write.
    const isOfOnlyWrite =
      writes === 1 && this.#inDoubt === 1 && outcomeClaimedBy(error) === 'unknown';
    return isOfOnlyWrite ? error : failureOf(error, 'unknown');
  }
}
