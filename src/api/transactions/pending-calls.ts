/**
 * Tracks the asynchronous calls that belong to one run (attempt) of a transaction's callback, so
 * that the commit waits for those that the callback did not await. These are reads through `tx`, as
 * in `keys.forEach(async (key) => tx.set(key, await tx.get(key)))`, and calls that take `{ tx }`.
 */
import { MicrotaskDelay } from '../../base/runtime/microtask-delay.js';
import { isThenable } from '../../base/runtime/promises.js';
import { awaiting, enclosing, thread } from '../nesting.js';

/**
 * How many microtasks must pass without a call on `tx` before the run is complete. The result of a
 * read takes one to three microtasks to pass through each async function that returns it.
 */
const quietMicrotasks = 16;

/** How many microtasks it takes the retry loop to learn that the callback has returned. */
const returnMicrotasks = 2;

/** The number of stack traces per run that may fail to find a cache's `load` function. */
const loadTraces = 16;

/** The waits that the concurrent runs of one client share. */
export class WorkDelays {
  readonly afterRead: MicrotaskDelay = new MicrotaskDelay(returnMicrotasks);
  readonly quietPeriod: MicrotaskDelay = new MicrotaskDelay(quietMicrotasks);
}

export class PendingWork {
  /** Counts the uses of `tx`. */
  calls = 0;
  /** Counts the reads through `tx`. */
  reads = 0;
  /** Whether the run is over, so that `tx` can no longer be used. */
  isFinished = false;
  #pending = 0;
  /** Whether the callback has had concurrent reads, or has made a call that takes `{ tx }`. */
  #hasOverlapped = false;
  #isSettling = false;
  #wake: (() => void) | undefined;
  /** The first failure of a call that the callback did not await. */
  #failure: { readonly reason: unknown } | undefined;
  /** The number of cache loads that began before the run. */
  readonly #earlierLoads = thread.loads;
  #loadTraces = loadTraces;
  #onOutcome: ((isCommitted: boolean) => void)[] | undefined;
  #isCommitted: boolean | undefined;
  readonly #delays: WorkDelays;

  constructor(delays: WorkDelays) {
    this.#delays = delays;
  }

  /**
   * Whether `settle` must be called now that the callback has returned. It would double the cost of
   * a _lookup_, a callback that returns a value and writes nothing, so it is skipped for a lookup
   * that has awaited each of its reads in turn.
   */
  needsSettling({ isLookup }: { readonly isLookup: boolean }): boolean {
    return this.#pending > 0 || this.#hasOverlapped || (this.reads > 0 && !isLookup);
  }

  /**
   * Called before a read through `tx`. If a cache's `load` function makes the read, marks that load
   * so that its result, which may depend on uncommitted data, is not cached. A load that encloses
   * the whole transaction is unaffected.
   */
  markLoads(): void {
    this.reads += 1;
    if (thread.loads === this.#earlierLoads || this.#loadTraces === 0) return;
    const loads = enclosing().filter((one) => one.kind === 'load');
    if (loads.length === 0) this.#loadTraces -= 1;
    for (const load of loads) load.hasUsedTransaction ||= load.serial > this.#earlierLoads;
  }

  /**
   * Waits for a read through `tx`. Even a read from memory is delayed by a few microtasks, so that
   * it is still pending if the callback returns without awaiting it. The delay also gives an async
   * function that returned the reader's promise time to subscribe to it, which `enclosing` needs to
   * find the callback.
   */
  async read<T>(reading: Promise<T> | T): Promise<T> {
    this.#begin();
    try {
      const result = isThenable(reading) ? await reading : reading;
      await this.#delays.afterRead.wait();
      return result;
    } catch (reason) {
      if (this.#isSettling) this.#failure ??= { reason };
      throw reason;
    } finally {
      this.#end();
    }
  }

  /**
   * Makes a call that takes `{ tx }`. If the call fails while the callback is not awaiting it, the
   * transaction fails with the same error, and the call's own rejection counts as handled.
   */
  include<T>(call: () => Promise<T>): Promise<T> {
    if (this.isFinished) return call();
    this.#hasOverlapped = true;
    const run = async (): Promise<T> => {
      this.#begin();
      try {
        return await call();
      } catch (reason) {
        const activities = await awaiting();
        if (!activities.some((one) => one.kind === 'transaction' && one.run.work === this)) {
          this.#failure ??= { reason };
          result.catch(() => undefined);
        }
        throw reason;
      } finally {
        this.#end();
      }
    };
    const result = run();
    return result;
  }

  /**
   * Called when the callback has returned. Waits for the pending calls and for the code that they
   * resume, and rejects if one of them failed.
   */
  async settle(): Promise<void> {
    this.#isSettling = true;
    for (let seen = -1; seen !== this.calls || this.#pending > 0;) {
      if (this.#pending > 0) await new Promise<void>((resolve) => (this.#wake = resolve));
      seen = this.calls;
      await this.#delays.quietPeriod.wait();
    }
    if (this.#failure) throw this.#failure.reason;
  }

  /** Resolves to whether this run has committed. An unknown outcome counts as false. */
  committed(): Promise<boolean> {
    if (this.#isCommitted !== undefined) return Promise.resolve(this.#isCommitted);
    return new Promise((resolve) => {
      this.#onOutcome ??= [];
      this.#onOutcome.push(resolve);
    });
  }

  /** Records the outcome of the run. Only the first call counts. */
  conclude({ isCommitted }: { readonly isCommitted: boolean }): void {
    this.#isCommitted ??= isCommitted;
    if (this.#onOutcome) for (const resolve of this.#onOutcome) resolve(this.#isCommitted);
  }

  #begin(): void {
    this.#hasOverlapped ||= this.#pending > 0;
    this.#pending += 1;
  }

  #end(): void {
    this.calls += 1;
    this.#pending -= 1;
    if (this.#pending === 0) this.#wake?.();
  }
}
