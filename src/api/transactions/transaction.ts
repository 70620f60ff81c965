/**
 * Implements `store.transaction`: serializable transactions with optimistic concurrency control.
 * This is the entry point of `src/api/transactions/`.
 *
 * Each run (attempt) calls the application's callback with a `TransactionRun`, which records reads
 * and buffers writes. The commit applies the writes only if everything that was read is unchanged.
 * After a conflict, the callback runs again with the current values:
 *
 *     begin a run ──> run the callback ──> commit, if the reads are unchanged ──> done
 *          ^                                     │
 *          └──────── with the current values ────┘
 *
 * Two mechanisms reduce conflicts, and neither is needed for correctness. In-memory key locks order
 * the transactions of one client (`locking.ts`), and backoff makes different clients take turns
 * (`contention.ts`).
 */

import { callback, checkOption, optionError } from '../../base/options/options.ts';
import { currentScope, Scope } from '../../base/runtime/scope.ts';
import { Interruption } from '../../base/time/interruption.ts';
import { type Activity, sendFenced, transactionOn } from '../call-context.ts';
import type { CheckedTransaction, WriteCall } from '../call-options.ts';
import type { Transaction, TransactionOptions } from '../store.ts';
import { rejectSoon } from '../store-errors.ts';
import { IdempotentCall } from '../writes/once.ts';
import { type CommitEngine, Committer, noHints } from './commit.ts';
import type { Deadlines } from './deadlines.ts';
import { KeyLocker } from './key-locks.ts';
import { publishReads } from './locking.ts';
import { TransactionRun } from './run.ts';
import type { RunHints, RunOwner } from './run-engine.ts';
import { Progress } from './timeout.ts';

/** What a transaction needs from its store. */
export interface TransactionEngine extends CommitEngine {
  readonly deadlines: Deadlines;
  /** Aborted when the store is closed. */
  readonly closing: AbortSignal;
}

type Code<T, Tx = Transaction> = (tx: Tx) => Promise<T> | T;

/** How a run of the callback ended. */
type Ending<T> = { readonly value: T } | { readonly reason: unknown };

/**
 * Validates the arguments, and runs `code` until it commits, throws or is interrupted. Never throws
 * synchronously.
 */
export function runTransaction<T>(
  engine: TransactionEngine,
  code: Code<T>,
  options?: TransactionOptions,
): Promise<T> {
  try {
    const { client } = engine.info;
    const call = checkOption(engine.options.transaction, '', options);
    checkOption(callback, 'transaction', code);
    if (transactionOn(client)) {
      throw optionError(
        'transaction',
        "Transactions cannot be nested. Inside a transaction, use its 'tx' argument, or write " +
          'outside(() => store.transaction(…)) if the inner one is independent of it.',
      );
    }
    return sendFenced(client, call, (fenced) => new TransactionLoop(engine, fenced, code).result());
  } catch (error) {
    return rejectSoon(error);
  }
}

/** The retry loop of one transaction. */
class TransactionLoop<T> implements RunOwner {
  readonly engine: TransactionEngine;
  readonly call: WriteCall;
  readonly locker: KeyLocker;
  readonly beganMs: number;
  readonly progress: Progress = new Progress();
  readonly interruption: Interruption = new Interruption();
  /** Checks and writes the idempotency record, if the transaction has the `once` option. */
  readonly #use: IdempotentCall | undefined;
  readonly #code: Code<T, TransactionRun>;
  readonly #committer: Committer;
  readonly #deadline: Disposable;
  #run: TransactionRun | undefined;

  constructor(engine: TransactionEngine, call: CheckedTransaction, code: Code<T>) {
    const use = call.once && new IdempotentCall(call.once);
    this.engine = engine;
    this.call = use ? { ...call, once: undefined } : call;
    this.locker = new KeyLocker(engine.keyLocks);
    this.beganMs = engine.clock.nowMs();
    this.#use = use;
    this.#code = use ? use.around<TransactionRun, T>(code, engine) : code;
    this.#committer = new Committer(this);
    this.#deadline = engine.deadlines.add(call, this.interruption, this.progress);
  }

  result(): Promise<T> {
    return this.interruption.race(this.#untilCommitted()).then(
      (value) => this.#end()?.then(() => this.#done(value)) ?? this.#done(value),
      (reason) => {
        const failure = this.#committer.failureOf(reason);
        return this.#end()?.then(() => this.#fail(failure)) ?? this.#fail(failure);
      },
    );
  }

  /** After an interruption nobody awaits this loop, and it stops at its next step. */
  async #untilCommitted(): Promise<T> {
    for (let known = noHints; ;) {
      const run = this.#begin(known);
      const ending = await this.#runCallback(run);
      const current = await this.#committer.commit(run);
      run.pending.conclude({ isCommitted: current === undefined && 'value' in ending });
      if (current) known = current;
      else if ('value' in ending) return ending.value;
      else throw ending.reason;
    }
  }

  #begin(known: RunHints): TransactionRun {
    this.interruption.throwIfReached();
    this.#committer.assertNothingWritten();
    this.#run?.writes.release();
    this.#run = new TransactionRun(this, known);
    this.progress.runs += 1;
    return this.#run;
  }

  async #runCallback(run: TransactionRun): Promise<Ending<T>> {
    const { client } = this.engine.info;
    const scope = new Scope<Activity>({ kind: 'transaction', client, run }, currentScope());
    try {
      const value = await scope.run(this.#code, run);
      // The next steps may wait for the store, and no verdict may depend on how long that takes.
      // After a missing `await`, the scope also covers the code that the pending reads resume.
      if (!run.pending.isAwaitMissing) scope.end();
      if (run.pending.needsSettling) await run.pending.settle();
      this.interruption.throwIfReached();
      if (run.writes.limitError) throw run.writes.limitError;
      if (run.writes.hasUnresolvedTtls) await run.resolveTtls();
      return { value };
    } catch (reason) {
      // Stale values may have caused the error, so the reads are still validated.
      run.writes.clear();
      return { reason };
    } finally {
      scope.end();
      run.end();
    }
  }

  /**
   * Releases everything that the transaction holds. Returns a promise if the caller must first
   * yield to the event loop.
   */
  #end(): Promise<void> | undefined {
    const run = this.#run;
    const { readBudget } = this.engine;
    // If the callback was interrupted, the next transaction continues from its reads. In a backlog,
    // none of them has enough time left to read all of its keys from the store.
    if (run && !run.pending.isFinished) publishReads(this.locker, run);
    run?.end();
    run?.pending.conclude({ isCommitted: false });
    run?.writes.release();
    this.#deadline[Symbol.dispose]();
    this.#committer.unlock();
    // A loop of transactions that send no requests must not starve the event loop.
    return !this.#committer.hasResponse && readBudget?.mustWait() ? readBudget.wait() : undefined;
  }

  #done(value: T): T {
    return this.#use ? this.#use.done(value) : value;
  }

  #fail(failure: unknown): never {
    throw this.#use ? this.#use.failed(failure) : failure;
  }
}
