/**
 * Applies a timeout and an abort signal to one call of an adapter, queue or cache, which may make
 * many store calls. `CallLimit.run` passes the work a `Call`, whose `bind` wraps the store.
 *
 * On a timeout or abort, the call rejects promptly. The work itself may still be waiting for
 * something, but its wrapped store rejects all further calls, so nothing new starts after the
 * caller has seen the failure.
 */
import timers from 'node:timers';
import { RaftError } from '../../base/errors.ts';
import { integer, type Option, optional } from '../../base/options/options.ts';
import { inMicrotask } from '../../base/runtime/promises.ts';
import { CallDeadline } from '../../base/time/call-deadline.ts';
import { type Clock, systemClock } from '../../base/time/clock.ts';
import { onAbort } from '../../base/time/on-abort.ts';
import { simulations, unfaked } from '../../base/time/real-timers.ts';
import type { BasicStore } from '../store.ts';
import { BoundedCall, type Call, unboundedCall } from './bounded-call.ts';
import { boundedStore } from './bounded-store.ts';

export interface CallLimitOptions {
  readonly timeoutMs?: number | undefined;
  readonly signal?: AbortSignal | undefined;
}

/** Validates a call's `timeoutMs`, with the same range as for a store call. */
export const callTimeout: Option<number | undefined> = optional(
  integer({ min: 1, max: 86_400_000 }),
);

const setRealTimeout = unfaked(timers, 'setTimeout');
const clearRealTimeout = unfaked(timers, 'clearTimeout');

/**
 * The clock for call timeouts. As with a store's timeouts, it ignores fake timers and time in which
 * the process was frozen, and uses virtual time inside `simulate`.
 */
export const callClock: Pick<Clock, 'setTimer'> = {
  setTimer(delayMs, callback) {
    if (simulations() === undefined) return systemClock.setTimer(delayMs, callback);
    const timer = setRealTimeout(callback, delayMs);
    return { [Symbol.dispose]: () => clearRealTimeout(timer) };
  },
};

/** After an abort, how long to wait for the store to report the outcome of a write in flight. */
const outcomeWaitMs = 1;

/**
 * A deadline shared by calls that start together with the same timeout and signal. The store
 * batches only calls that have the same signal.
 */
interface SharedDeadline {
  readonly deadline: CallDeadline;
  readonly timeoutMs: number | undefined;
  readonly signal: AbortSignal | undefined;
  calls: number;
}

export class CallLimit {
  /** The default timeout for calls that do not specify one. */
  readonly timeoutMs: number | undefined;
  #latest: SharedDeadline | undefined;

  constructor(timeoutMs: number | undefined) {
    this.timeoutMs = timeoutMs;
  }

  /**
   * Runs `work` under the timeout and signal, starting it synchronously. If there is neither, this
   * simply calls `work`.
   */
  run<T>(work: (call: Call) => Promise<T>, options?: CallLimitOptions): Promise<T> {
    const timeoutMs = options?.timeoutMs ?? this.timeoutMs;
    if (timeoutMs === undefined && options?.signal === undefined) return work(unboundedCall);
    return this.#runBounded(work, this.#deadlineFor(timeoutMs, options?.signal));
  }

  /**
   * Returns a view of the store for a scan that outlives a single call. The timeout applies to each
   * request separately.
   */
  forScans<S extends BasicStore>(store: S): S {
    const { timeoutMs } = this;
    return timeoutMs === undefined ? store : boundedStore(store, { timeoutMs }, unboundedCall);
  }

  /** Wraps a generator so that each `next` is a call of its own. */
  async *steps<T>(items: AsyncGenerator<T, void>): AsyncGenerator<T, void> {
    let isWaiting = false;
    try {
      for (;;) {
        isWaiting = true;
        const step = await this.run(() => items.next());
        isWaiting = false;
        if (step.done) return;
        yield step.value;
      }
    } finally {
      // `return` queues behind a step that timed out and is still running, so do not await it then.
      const closing = items.return();
      if (isWaiting) closing.catch(() => undefined);
      else await closing;
    }
  }

  async #runBounded<T>(work: (call: Call) => Promise<T>, shared: SharedDeadline): Promise<T> {
    const { signal } = shared.deadline;
    const call = new BoundedCall(signal, shared.timeoutMs);
    const waits: Disposable[] = [];
    shared.calls += 1;
    try {
      signal.throwIfAborted();
      return await new Promise<T>((resolve, reject) => {
        const giveUp = (): void => reject(signal.reason);
        const end = (): void => {
          if (call.isWriting) waits.push(callClock.setTimer(outcomeWaitMs, giveUp));
          else giveUp();
        };
        waits.push(onAbort(signal, end));
        work(call).then(resolve, reject);
      });
    } catch (error) {
      throw call.failure(error);
    } finally {
      for (const wait of waits) wait[Symbol.dispose]();
      shared.calls -= 1;
      if (shared.calls === 0) shared.deadline[Symbol.dispose]();
    }
  }

  #deadlineFor(timeoutMs: number | undefined, signal: AbortSignal | undefined): SharedDeadline {
    const latest = this.#latest;
    if (latest?.calls && latest.timeoutMs === timeoutMs && latest.signal === signal) return latest;
    const late = (): RaftError => {
      const details = { outcome: 'rejected', timeoutMs: timeoutMs ?? 0 } as const;
      const message =
        `The call timed out after ${timeoutMs} ms. Check that the store is available, or pass a ` +
        "longer 'timeoutMs'.";
      return new RaftError('RAFT_TIMEOUT', message, { details });
    };
    const deadline = new CallDeadline({ clock: callClock, signals: [signal], timeoutMs, late });
    this.#latest = { deadline, timeoutMs, signal, calls: 0 };
    void inMicrotask(() => {
      this.#latest = undefined;
    });
    return this.#latest;
  }
}
