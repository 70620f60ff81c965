/**
 * Limits how long the cache's `getOrLoad` waits for the store, so that a slow or failing store
 * never fails the call.
 *
 * A request that fails or outlasts `storeWaitMs` (one _period_) is reported to `onError` and
 * resolves to `undefined`, and `getOrLoad` continues without the cache. The wait is extended while
 * the write queue of this cache handle (the result of one `openCache` call) is making fast
 * progress, because the delay is then due to a local backlog.
 */
import { type FailedOutcome, RaftError } from '../../../base/errors.ts';
import type { Writer } from '../writes/writer.ts';
import { Timeouts } from './timeouts.ts';

/**
 * If the writer completes at least this many calls in one period, the store is not slow and the
 * wait is extended.
 */
const backlogCalls = 128;
/** The most periods that a request waits during a backlog. */
const periodsMax = 10;

export class StoreWaits {
  readonly #timeouts: Timeouts;
  readonly #writer: Writer;
  readonly #onError: (error: unknown) => void;

  constructor(storeWaitMs: number, writer: Writer, onError: (error: unknown) => void) {
    this.#timeouts = new Timeouts(storeWaitMs);
    this.#writer = writer;
    this.#onError = onError;
  }

  /**
   * Runs a store request. If it fails or takes too long, reports the error and resolves to
   * `undefined`. The request receives a function, `check`, that throws once nobody is waiting for
   * it.
   */
  run<T>(request: (check: () => void) => Promise<T>): Promise<T | undefined> {
    return new Promise((resolve) => {
      const timeouts = this.#timeouts;
      let [periods, completed] = [1, this.#writer.completed];
      const giveUp = (error: unknown): void => {
        this.#onError(error);
        resolve(undefined);
      };
      const onTimeout = (): void => {
        const isBacklog = this.#writer.completed - completed >= backlogCalls;
        [periods, completed] = [periods + 1, this.#writer.completed];
        if (isBacklog && periods <= periodsMax) wait = timeouts.begin(onTimeout);
        else giveUp(this.#timeoutError('unknown'));
      };
      let wait = timeouts.begin(onTimeout);
      const fail = (error: unknown): unknown => timeouts.end(wait) && giveUp(error);
      const check = (): void => {
        if (wait.onTimeout === undefined) throw this.#timeoutError('rejected');
      };
      try {
        request(check).then((response) => timeouts.end(wait) && resolve(response), fail);
      } catch (error) {
        fail(error);
      }
    });
  }

  /** Resolves when `promise` settles or after one period, whichever comes first. */
  until(promise: Promise<unknown>): Promise<void> {
    return new Promise((resolve) => {
      const wait = this.#timeouts.begin(resolve);
      const end = (): unknown => this.#timeouts.end(wait) && resolve();
      promise.then(end, end);
    });
  }

  /** `outcome` is `unknown` if the request may still take effect, and `rejected` if it will not. */
  #timeoutError(outcome: FailedOutcome): RaftError {
    const { timeoutMs } = this.#timeouts;
    const message =
      `The store did not respond within 'storeWaitMs' (${timeoutMs} ms), so ` +
      'getOrLoad() continues without the cache.';
    return new RaftError('RAFT_TIMEOUT', message, { details: { outcome, timeoutMs } });
  }
}
