/**
 * A timeout and a signal for a call of an adapter or a queue, which may make many calls of a store.
 *
 * The caller hears of the end at once. The code of the call may still wait for something, but its
 * store refuses all further calls. So nothing begins after the caller was told that it failed.
 */
import timers from 'node:timers';
import { RaftError } from '../../base/errors.js';
import { type Option, optional, whole } from '../../base/options/options.js';
import { inMicrotask } from '../../base/runtime/promises.js';
import { CallDeadline } from '../../base/time/call-deadline.js';
import { type Clock, systemClock } from '../../base/time/clock.js';
import { onAbort } from '../../base/time/on-abort.js';
import { simulations, unfaked } from '../../base/time/real-timers.js';
import type { Store } from '../store.js';
import { BoundedCall, type Call, unboundedCall } from './bounded-call.js';
import { boundedStore } from './bounded-store.js';

export interface Bounds {
  readonly timeoutMs?: number | undefined;
  readonly signal?: AbortSignal | undefined;
}

/** The range is that of a call of the store. */
export const callTimeout: Option<number | undefined> = optional(whole({ min: 1, max: 86_400_000 }));

const setRealTimeout = unfaked(timers, 'setTimeout');
const clearRealTimeout = unfaked(timers, 'clearTimeout');

/** As the timeouts of a store, it ignores fake timers and freezes, and is virtual in `simulate`. */
export const callClock: Pick<Clock, 'setTimer'> = {
  setTimer(delayMs, callback) {
    if (simulations() === undefined) return systemClock.setTimer(delayMs, callback);
    const timer = setRealTimeout(callback, delayMs);
    return { [Symbol.dispose]: () => clearRealTimeout(timer) };
  },
};

/** After an abort, the store gets this long to say what became of a write. */
const verdictMs = 1;

/** Calls of one moment share it: the store puts only calls with the same signal into one batch. */
interface SharedDeadline {
  readonly deadline: CallDeadline;
  readonly timeoutMs: number | undefined;
  readonly signal: AbortSignal | undefined;
  calls: number;
}

export class CallLimit {
  /** Of a call that states none. */
  readonly timeoutMs: number | undefined;
  #latest: SharedDeadline | undefined;

  constructor(timeoutMs: number | undefined) {
    this.timeoutMs = timeoutMs;
  }

  /** Begins the work within the call. Without a timeout and a signal, it does nothing else. */
  run<T>(work: (call: Call) => Promise<T>, bounds?: Bounds): Promise<T> {
    const timeoutMs = bounds?.timeoutMs ?? this.timeoutMs;
    if (timeoutMs === undefined && bounds?.signal === undefined) return work(unboundedCall);
    return this.#runBounded(work, this.#deadlineFor(timeoutMs, bounds?.signal));
  }

  /** For a scan that outlasts a call. Each of its requests gets the timeout. */
  forScans<S extends Store>(store: S): S {
    const { timeoutMs } = this;
    return timeoutMs === undefined ? store : boundedStore(store, { timeoutMs }, unboundedCall);
  }

  /** The same items. Each step is a call. */
  steps<T>(items: AsyncGenerator<T, void>): AsyncGenerator<T, void> {
    return this.timeoutMs === undefined ? items : this.#boundedSteps(items);
  }

  async *#boundedSteps<T>(items: AsyncGenerator<T, void>): AsyncGenerator<T, void> {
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
      // It comes after a step that has timed out, and is still under way.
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
          if (call.isWriting) waits.push(callClock.setTimer(verdictMs, giveUp));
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
      return new RaftError('RAFT_TIMEOUT', `no answer within ${timeoutMs} ms`, { details });
    };
    const deadline = new CallDeadline({ clock: callClock, signals: [signal], timeoutMs, late });
    this.#latest = { deadline, timeoutMs, signal, calls: 0 };
    void inMicrotask(() => {
      this.#latest = undefined;
    });
    return this.#latest;
  }
}
