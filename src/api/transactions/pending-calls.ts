/**
 * Tracks the asynchronous calls of one run (attempt) of a transaction's callback, which must not
 * commit before they have finished. There are two kinds:
 *
 * - A read through `tx`. If one is pending when the callback returns, an `await` is missing, as in
 *   `keys.forEach(async (key) => tx.set(key, await tx.get(key)))`, and the transaction fails.
 *   A scan that its consumer has left is only waited for, because a stream reads ahead.
 * - A _joined_ call of the queue or the cache, which takes `{ tx }`. The transaction waits for it,
 *   and fails if it does.
 *
 * A read from memory must be as pending as one that waits for a response. Reads therefore resolve
 * in the order of their calls, and each only after all code that can run has run. If the callback
 * also awaits other I/O, an unawaited read may finish first, and then belongs to the transaction.
 */
import { optionError } from '../../base/options/options.ts';
import { isThenable } from '../../base/runtime/promises.ts';
import { currentScope, inNewScope } from '../../base/runtime/scope.ts';
import { microtasksDrained } from '../../base/time/microtasks.ts';
import type { Activity } from '../call-context.ts';

/** An iterator over a range. */
export interface Scan {
  hasYielded: boolean;
  /** Whether the consumer has called `return` or `throw` after it had received an item. */
  isLeft: boolean;
}

export class PendingCalls {
  /** The number of reads that have begun. */
  reads = 0;
  /** Whether the run is over, so that `tx` can no longer be used. */
  isFinished = false;
  #pendingReads = 0;
  /** The scans that have a pending read. Each has at most one. */
  #pendingScans: Set<Scan> | undefined;
  #lastRead: Promise<unknown> | undefined;
  /** The joined calls that `settle` has yet to wait for. They never reject. */
  #joined: Promise<unknown>[] | undefined;
  #failure: { readonly reason: unknown } | undefined;
  #onOutcome: ((isCommitted: boolean) => void)[] | undefined;
  #isCommitted: boolean | undefined;

  /** Whether `settle` has anything to do. */
  get needsSettling(): boolean {
    return this.#pendingReads > 0 || this.#joined !== undefined || this.#failure !== undefined;
  }

  /** Whether an `await` is missing, if the callback has returned. */
  get isAwaitMissing(): boolean {
    if (this.#pendingReads === 0) return false;
    const left = [...(this.#pendingScans ?? [])].filter((scan) => scan.isLeft);
    return this.#pendingReads > left.length;
  }

  /** Delivers the result of a read through `tx`. */
  read<T>(reading: Promise<T> | T, scan?: Scan): Promise<T> {
    this.reads += 1;
    for (let scope = currentScope(); scope; scope = scope.parent) {
      const one = scope.activity as Activity<{ pending: PendingCalls }> | undefined;
      if (one?.kind === 'joined') return Promise.resolve(reading);
      if (one?.kind === 'transaction' && one.run.pending === this) break;
      // The load's result may now depend on uncommitted data.
      if (one?.kind === 'load') one.hasUsedTransaction = true;
    }
    const mustWait = this.#pendingReads > 0 || isThenable(reading);
    const result = mustWait ? this.#deliverLater(reading, scan) : this.#deliver(reading as T);
    this.#lastRead = result;
    return result;
  }

  /** Makes a joined call. The transaction reports its failure, so the caller need not. */
  join<T>(call: () => Promise<T>): Promise<T> {
    const result = asJoined(call);
    if (this.isFinished) return result;
    this.#joined ??= [];
    this.#joined.push(result.catch((reason) => (this.#failure ??= { reason })));
    return result;
  }

  /**
   * Called when the callback has returned. Waits for the pending calls and for the code that they
   * resume, which would otherwise fail on a closed `tx`. Rejects if the run must not commit.
   */
  async settle(): Promise<void> {
    while (this.#pendingReads > 0 || this.#joined) {
      if (this.isAwaitMissing) this.#failure ??= { reason: missingAwait() };
      const pending = [this.#lastRead?.catch(() => undefined), ...(this.#joined ?? [])];
      this.#joined = undefined;
      for (const call of pending) await call;
      await microtasksDrained();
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

  /** The fast path, for a result that is known and has no earlier read to wait for. */
  #deliver<T>(value: T): Promise<T> {
    this.#pendingReads += 1;
    return microtasksDrained().then(() => {
      this.#pendingReads -= 1;
      return value;
    });
  }

  async #deliverLater<T>(reading: Promise<T> | T, scan: Scan | undefined): Promise<T> {
    const previous = this.#pendingReads > 0 ? this.#lastRead : undefined;
    this.#pendingReads += 1;
    if (scan) this.#pendingScans = (this.#pendingScans ?? new Set()).add(scan);
    try {
      return await reading;
    } finally {
      if (previous) await previous.catch(() => undefined);
      await microtasksDrained();
      this.#pendingReads -= 1;
      if (scan) this.#pendingScans?.delete(scan);
    }
  }
}

/** Creates a scan. A generator queues `return` behind a pending `next`, so it would learn too late. */
export function openScan<T>(generate: (scan: Scan) => AsyncGenerator<T>): AsyncGenerator<T> {
  const scan = { hasYielded: false, isLeft: false };
  const items = generate(scan);
  for (const name of ['return', 'throw'] as const) {
    const close = items[name].bind(items);
    items[name] = (value: unknown) => {
      scan.isLeft = scan.hasYielded;
      return close(value);
    };
  }
  return items;
}

/** Runs balsa's own work for a transaction. It may use the store, and awaits its reads itself. */
export function asJoined<T>(call: () => Promise<T>): Promise<T> {
  return inNewScope<Activity, T>({ kind: 'joined' }, call);
}

function missingAwait(): Error {
  return optionError(
    'tx',
    "The transaction's callback returned while a read on 'tx' was pending, so an await is missing. " +
      'Nothing was written. Await every read: for example, replace forEach(async …) with for … of. ' +
      'A stream reads ahead, so to stop early, use for await on tx.entries() or tx.keys() itself.',
  );
}
