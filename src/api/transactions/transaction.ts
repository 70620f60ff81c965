/**
 * Implements `store.transaction`: serializable transactions with optimistic concurrency control.
 *
 * Each run (attempt) calls the application's callback with a `TransactionRun`, which records reads
 * and buffers writes. The commit applies the writes only if everything that was read is unchanged.
 * After a conflict, the callback runs again with the current values:
 *
 *     lock keys ───> run the callback ──> commit, if the reads are unchanged ──> done
 *                         ^                               │
 *                         └── with the current values ────┘
 *
 * Two mechanisms reduce conflicts, and neither is needed for correctness. In-memory key locks order
 * the transactions of one client (`locking.ts`), and backoff makes different clients take
 * turns (`contention.ts`).
 */

import { bugError, isRaftError, type RaftError } from '../../base/errors.js';
import { callback, checkOption, optionError } from '../../base/options/options.js';
import { isThenable } from '../../base/runtime/promises.js';
import { Interruption } from '../../base/time/interruption.js';
import type { CheckedTransaction, WriteCall } from '../call-options.js';
import { keyBytes } from '../key-range.js';
import type { Runner } from '../nesting.js';
import type { StoreOperation } from '../operation.js';
import type { Transaction, TransactionOptions } from '../store.js';
import { rejectSoon } from '../store-errors.js';
import { failureOf, isRejectedForSize, outcomeClaimedBy, settledBy } from '../write-outcome.js';
import { IdempotentCall } from '../writes/once.js';
import type { Outcome } from '../writes/write.js';
import { Contender, type Contention } from './contention.js';
import type { Deadlines } from './deadlines.js';
import { Handover } from './handover.js';
import { KeyLocker, type KeyLocks, type Observation, observationOf } from './key-locks.js';
import { missingLocks, newerIn, newerThan, publishReads, publishWrites } from './locking.js';
import { guardsOf, type RangeGuard } from './range.js';
import { TransactionRun } from './run.js';
import {
  observeLatest,
  type RunEngine,
  type RunHints,
  type RunOwner,
  tooMany,
} from './run-engine.js';
import { Progress } from './timeout.js';

/** What a transaction needs from its store. */
export interface TransactionEngine extends RunEngine {
  readonly deadlines: Deadlines;
  /** Aborted when the store is closed. */
  readonly closing: AbortSignal;
  readonly keyLocks: KeyLocks;
  readonly contention: Contention;
  /**
   * Commits the operations after the client's earlier writes to the same keys, provided that the
   * locks in `call.lock` are still held.
   */
  readonly write: (operations: readonly StoreOperation[], call: WriteCall) => Promise<Outcome>;
}

type Code<T, Tx = Transaction> = (tx: Tx) => Promise<T> | T;
/**
 * What the next run inherits, or `undefined` if the transaction is complete. A run inherits
 * observations: values of keys, each with the interval of revisions over which it is known to be
 * valid.
 */
type Step = RunHints | undefined | Promise<RunHints | undefined>;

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
    const call = checkOption(engine.options.transaction, '', options);
    checkOption(callback, 'transaction', code);
    if (engine.outside.findRun()) {
      throw optionError(
        'transaction',
        "Transactions cannot be nested. Inside a transaction, use its 'tx' argument.",
      );
    }
    return new TransactionLoop(engine, call, code).result();
  } catch (error) {
    return rejectSoon(error);
  }
}

const noHints: RunHints = { observations: new Map(), from: 0, trustsOnlyStore: false };
const storeOnly: RunHints = { ...noHints, trustsOnlyStore: true };
const noGuards: readonly RangeGuard[] = [];

/**
 * The retry loop of one transaction.
 *
 * A transaction without contention passes through only one async function, `#untilCommitted`. Each
 * additional one would cost a promise, a microtask and a copy of its variables.
 */
class TransactionLoop<T> implements RunOwner {
  readonly engine: TransactionEngine;
  readonly call: WriteCall;
  readonly locker: KeyLocker;
  readonly beganMs: number;
  /** Checks and writes the idempotency record, if the transaction has the `once` option. */
  readonly #use: IdempotentCall | undefined;
  readonly #code: Code<T, TransactionRun>;
  readonly #contender: Contender;
  readonly #handover: Handover;
  readonly #progress = new Progress();
  readonly #interruption = new Interruption();
  readonly #deadline: Disposable;
  #run: TransactionRun | undefined;
  /** Lets `Nesting` detect nested transactions. Set while the callback is running. */
  #runner: Runner | undefined;
  /**
   * The commit that may have been applied, if any. A commit that has only checks is not recorded.
   */
  #write: Promise<Outcome> | undefined;
  /**
   * The error with which that commit rejected. It is passed on unchanged, because the engine knows
   * the outcome best.
   */
  #writeError: unknown;
  /**
   * Whether a commit has received a response, which means that the event loop has had a chance to
   * run.
   */
  #hasResponse = false;

  constructor(engine: TransactionEngine, call: CheckedTransaction, code: Code<T>) {
    const use = call.once && new IdempotentCall(call.once);
    this.engine = engine;
    this.call = use ? { ...call, once: undefined } : call;
    this.locker = new KeyLocker(engine.keyLocks);
    this.beganMs = engine.clock.nowMs();
    this.#use = use;
    this.#code = use ? use.around<TransactionRun, T>(code, engine) : code;
    this.#contender = new Contender(engine.contention, call);
    this.#handover = new Handover(this.locker, this.call);
    this.#deadline = engine.deadlines.add(call, this.#interruption, this.#progress);
  }

  get runs(): number {
    return this.#progress.runs;
  }

  result(): Promise<T> {
    return this.#interruption.race(this.#untilCommitted()).then(
      (value) => this.#end()?.then(() => this.#done(value)) ?? this.#done(value),
      (reason) => {
        const failure = this.#failure(reason);
        return this.#end()?.then(() => this.#fail(failure)) ?? this.#fail(failure);
      },
    );
  }

  /**
   * Runs the callback until a run succeeds. After an interruption nobody awaits this loop, and it
   * stops at its next step.
   */
  async #untilCommitted(): Promise<T> {
    const { outside, info } = this.engine;
    const { nesting } = outside;
    for (let known = noHints; ;) {
      const run = this.#begin(known);
      const runner = nesting.take({ kind: 'transaction', client: info.client, run });
      let result: unknown;
      let hasFailed = false;
      try {
        this.#runner = runner;
        result = await nesting.run(runner, this.#code, run);
        this.#release();
        const isLookup = result !== undefined && run.writes.size === 0;
        if (run.work.needsSettling({ isLookup })) await run.work.settle();
        this.#interruption.throwIfReached();
        if (run.limitError) throw run.limitError;
        if (run.joined.areNeeded()) await run.joined.join();
        if (run.hasUnresolvedTtls) await run.resolveTtls();
      } catch (reason) {
        result = reason;
        hasFailed = true;
      }
      this.#release();
      run.end();
      this.#interruption.throwIfReached();
      // The error may have been caused by stale values, so still validate the reads, but write
      // nothing.
      if (hasFailed) run.writes.clear();
      let step = this.#finish(run);
      if (isThenable(step)) step = await step;
      run.work.conclude({ isCommitted: step === undefined && !hasFailed });
      if (step === undefined && hasFailed) throw result;
      if (step === undefined) return result as T;
      known = step;
    }
  }

  #release(): void {
    if (this.#runner) this.engine.outside.nesting.release(this.#runner);
    this.#runner = undefined;
  }

  #begin(known: RunHints): TransactionRun {
    this.#interruption.throwIfReached();
    // `#write` is cleared only when the store has confirmed that nothing was written.
    if (this.#write !== undefined) throw brokenCommit('may already have been applied');
    this.#run?.release();
    this.#run = new TransactionRun(this, known);
    this.#progress.runs += 1;
    return this.#run;
  }

  /** Returns the error to report when the transaction fails with `reason`. */
  #failure(reason: unknown): unknown {
    const write = this.#write;
    if (write === undefined) {
      // Pass on the callback's own error unchanged, unless it claims that a write may have
      // happened.
      return outcomeClaimedBy(reason) === undefined ? reason : failureOf(reason, 'rejected');
    }
    if (reason === this.#writeError) return reason;
    return failureOf(reason, 'unknown', () => settledBy(write));
  }

  /**
   * Releases everything that the transaction holds. Returns a promise if the caller must first
   * yield to the event loop.
   */
  #end(): Promise<void> | undefined {
    const { outside, readBudget } = this.engine;
    if (this.#runner) outside.nesting.abandon(this.#runner);
    // If the callback was interrupted, the next transaction continues from its reads. In a backlog,
    // none of them has enough time left to read all of its keys from the store.
    if (this.#runner && this.#run) publishReads(this.locker, this.#run);
    this.#runner = undefined;
    this.#run?.end();
    this.#run?.work.conclude({ isCommitted: false });
    this.#run?.release();
    this.#deadline[Symbol.dispose]();
    const commit = this.#progress.isCommitting ? this.#write : undefined;
    if (commit) this.#handover.unlockAfter(commit, this.engine.keyLocks.clock);
    else this.locker.end();
    // A loop of transactions that send no requests must not starve the event loop.
    return !this.#hasResponse && readBudget?.mustWait() ? readBudget.wait() : undefined;
  }

  #done(value: T): T {
    return this.#use ? this.#use.done(value) : value;
  }

  #fail(failure: unknown): never {
    throw this.#use ? this.#use.failed(failure) : failure;
  }

  /** Commits the run, or returns what the next run inherits. */
  #finish(run: TransactionRun): Step {
    // An observation inherited through a key lock may have pinned the run to the compacted
    // revision, so the next run trusts only the store.
    if (run.reader.isOutdated) return storeOnly;
    const lacking = missingLocks(this.locker, run);
    return lacking.length > 0 ? this.#lockFirst(run, lacking) : this.#evaluateRun(run);
  }

  async #lockFirst(run: TransactionRun, lacking: readonly string[]): Promise<RunHints | undefined> {
    for (const name of lacking) await this.locker.takeToWrite(name);
    // The caller may have been told in the meantime that the transaction had no effect.
    this.#interruption.throwIfReached();
    return await this.#evaluateRun(run);
  }

  /**
   * Commits the run, unless the client already knows that the commit would fail or is unnecessary.
   */
  #evaluateRun(run: TransactionRun): Step {
    const { reads, ranges, writes } = run;
    // A read-only run is serialized at the revision that it read, so it needs no range guards.
    let guards = writes.size > 0 && ranges.length > 0 ? guardsOf(ranges) : noGuards;
    if (writes.size > 0 && run.joined.guards) guards = [...guards, ...run.joined.guards];
    const newer = newerIn(this.locker, guards);
    if (newer.length > 0) this.#progress.conflicted(undefined);
    for (const [key, observation] of reads) {
      const latest = newerThan(this.locker, key, observation);
      if (latest === undefined) continue;
      newer.push(latest);
      this.#progress.conflicted(key);
    }
    if (newer.length > 0) return { ...noHints, from: latestOf(newer) };
    if (writes.size === 0 && run.reader.areReadsFresh && this.call.lock === undefined)
      return undefined;
    if (writes.size === 0 && !run.reader.areReadsFresh && ranges.length > 0) return storeOnly;
    if (reads.size + guards.length > this.engine.operationsMax) run.dropOptionalReads();
    if (reads.size > this.engine.operationsMax && writes.size === 0) return storeOnly;
    return this.#commitWithBackoff(run, guards);
  }

  /**
   * Commits the run, but first pauses for other clients if the backoff in `Contender` requires it.
   */
  #commitWithBackoff(
    run: TransactionRun,
    guards: readonly RangeGuard[],
  ): Promise<RunHints | undefined> {
    for (const [key, { revision }] of run.reads) {
      if (!run.writes.has(key) || !this.#contender.mustWait(key)) continue;
      return this.#waitFor(key, revision).then((next) => {
        if (next) this.#progress.conflicted(key);
        return next ?? this.#commitWithBackoff(run, guards);
      });
    }
    return this.#commit(run, guards);
  }

  /**
   * Pauses so that other clients can write a key. If they changed it, resolves to what the next run
   * inherits.
   */
  async #waitFor(key: string, revision: number): Promise<RunHints | undefined> {
    let seen = observationOf(undefined, 0, 0);
    const poll = async (): Promise<number> => {
      this.#interruption.throwIfReached();
      seen = await observeLatest(this.engine, key, this.call);
      return seen.revision;
    };
    if (!(await this.#contender.wait(key, revision, poll))) return undefined;
    this.locker.publish(key, seen);
    return { observations: new Map([[key, seen]]), from: seen.since, trustsOnlyStore: false };
  }

  #commit(run: TransactionRun, guards: readonly RangeGuard[]): Promise<RunHints | undefined> {
    const { reads, writes } = run;
    const { write: commit, operationsMax } = this.engine;
    // After an interruption, the caller has been told that nothing was written, so do not send.
    this.#interruption.throwIfReached();
    if (reads.size + guards.length > operationsMax) {
      const what = guards.length > 0 ? 'keys and ranges' : 'keys';
      throw tooMany('reads', `${reads.size + guards.length} ${what}`, this.engine);
    }
    const operations: StoreOperation[] = [];
    for (const [name, { revision }] of reads) {
      const write = writes.get(name);
      const key = write?.kind === 'set' ? write.key : keyBytes(name, this.engine);
      operations.push({ kind: 'check', key, revision });
    }
    for (const guard of guards) operations.push(guard);
    for (const write of writes.values()) operations.push(write);
    if (run.optionalWrites && writes.size > 0) {
      for (const [name, write] of run.optionalWrites) if (!writes.has(name)) operations.push(write);
    }
    run.release();
    this.#contender.sent();
    const request = commit(operations, writes.size > 0 ? this.#handover.commitCall() : this.call);
    if (writes.size > 0) this.#write = request;
    this.#progress.isCommitting = true;
    return request.then(
      (result) => {
        this.#progress.isCommitting = false;
        this.#hasResponse = true;
        if (typeof result.succeeded !== 'boolean')
          throw brokenCommit('reported neither success nor failure');
        return result.succeeded
          ? this.#handleSuccess(run, result)
          : this.#handleConflict(run, guards, result);
      },
      (error) => {
        // Retry without the optional operations if the commit was too large. This cannot be checked
        // in advance: only the engine knows a commit's size, and what etcd counts as a check.
        const isSmallerNow = isRejectedForSize(error)
          ? run.dropOptionalWrites() || run.dropOptionalReads()
          : isRejectedForSpace(error) && run.dropOptionalWrites();
        if (isSmallerNow) {
          this.#write = undefined;
          return this.#commit(run, guards);
        }
        this.#writeError = error;
        throw error;
      },
    );
  }

  /** Handles a successful commit. */
  #handleSuccess(run: TransactionRun, { revision }: Outcome): undefined {
    this.#contender.won(publishWrites(this.locker, run, revision, this.engine.codec));
  }

  /** Handles a commit whose guards failed, and returns what the next run inherits. */
  async #handleConflict(
    { reads, writes }: TransactionRun,
    guards: readonly RangeGuard[],
    { revision, entries = [] }: Outcome,
  ): Promise<RunHints | undefined> {
    const { codec } = this.engine;
    this.#write = undefined;
    const changed = [...reads].filter(([, read], at) => {
      return at < entries.length && read.revision !== (entries[at]?.revision ?? 0);
    });
    for (const [key] of changed) this.#progress.conflicted(key);
    if (changed.length === 0 && guards.length > 0) this.#progress.conflicted(undefined);
    if (entries.length < reads.size) return { ...storeOnly, from: revision };
    const observations = new Map<string, Observation>();
    for (const [at, key] of [...reads.keys()].entries()) {
      const entry = entries[at];
      // The value was omitted because the response was too large.
      if (entry && entry.value === undefined) continue;
      const observation = observationOf(
        entry && codec.encode(entry.value),
        entry?.revision ?? 0,
        revision,
      );
      observations.set(key, observation);
      this.locker.publish(key, observation);
    }
    // A read-only run whose validation fails could lose to the next queued writer again and again,
    // so its next run reads from the store, which needs no validation.
    const isAlone = observations.size < reads.size || writes.size === 0;
    const from = guards.length > 0 ? revision : latestOf([...observations.values()]);
    const [key, { revision: now = 0 } = {}] =
      [...observations].find(([name, one]) => one.revision !== reads.get(name)?.revision) ?? [];
    const mustWait = key !== undefined && writes.size > 0 && this.#contender.lost(key);
    return (
      (mustWait && (await this.#waitFor(key, now))) || {
        observations,
        from,
        trustsOnlyStore: isAlone,
      }
    );
  }
}

function brokenCommit(found: string): RaftError {
  const message = `The transaction cannot be retried, because its previous commit ${found}.`;
  return bugError(message);
}

/**
 * Returns the newest `since` of the observations. The next run need not read at any older revision.
 */
function latestOf(observations: readonly Observation[]): number {
  return Math.max(...observations.map(({ since }) => since));
}

function isRejectedForSpace(error: unknown): boolean {
  if (!isRaftError(error, 'RAFT_OVERLOADED')) return false;
  return error.details['resource'] === 'store' && error.details['outcome'] === 'rejected';
}
