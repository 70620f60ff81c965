/** How long `getOrLoad` waits for the store, before it goes on without it. */
import { type FailedOutcome, RaftError } from '../../../base/errors.js';
import type { Writer } from '../writes/writer.js';
import { Timeouts } from './timeouts.js';

/** A writer that completes so many calls in one period has a backlog, and no slow store. */
const backlogCalls = 128;
/** A wait in a backlog ends after so many periods. */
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
   * Resolves to `undefined` if the request fails or takes too long, and reports that. The request
   * gets a function that throws once nobody waits for it.
   */
  ask<T>(request: (check: () => void) => Promise<T>): Promise<T | undefined> {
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
        else giveUp(this.#late('unknown'));
      };
      let wait = timeouts.begin(onTimeout);
      const fail = (error: unknown): unknown => timeouts.end(wait) && giveUp(error);
      const check = (): void => {
        if (wait.onTimeout === undefined) throw this.#late('rejected');
      };
      try {
        request(check).then((answer) => timeouts.end(wait) && resolve(answer), fail);
      } catch (error) {
        fail(error);
      }
    });
  }

  /** Resolves when a promise has settled, or after one period. */
  until(promise: Promise<unknown>): Promise<void> {
    return new Promise((resolve) => {
      const wait = this.#timeouts.begin(resolve);
      const end = (): unknown => this.#timeouts.end(wait) && resolve();
      promise.then(end, end);
    });
  }

  #late(outcome: FailedOutcome): RaftError {
    const { timeoutMs } = this.#timeouts;
    const message = `the cache has had no answer within storeWaitMs (${timeoutMs} ms); getOrLoad goes on without it`;
    return new RaftError('RAFT_TIMEOUT', message, { details: { outcome, timeoutMs } });
  }
}
