/**
 * Ends each run (attempt) of a transaction's callback: commits its writes on condition that its
 * reads are unchanged, or else finds out what the next run inherits. No commit is sent if the client
 * already knows that it would fail or is unnecessary.
 */

import { bugError, isRaftError, type RaftError } from '../../base/errors.ts';
import type { Interruption } from '../../base/time/interruption.ts';
import type { WriteCall } from '../call-options.ts';
import { keyBytes } from '../key-range.ts';
import type { StoreOperation } from '../operation.ts';
import { failureOf, isRejectedForSize, outcomeClaimedBy, settledBy } from '../write-outcome.ts';
import type { Outcome } from '../writes/write.ts';
import { Contender, type Contention } from './contention.ts';
import { Handover } from './handover.ts';
import { type KeyLocker, type KeyLocks, type Observation, observationOf } from './key-locks.ts';
import { missingLocks, newerIn, newerThan, publishWrites } from './locking.ts';
import { guardsOf, type RangeGuard } from './range.ts';
import type { TransactionRun } from './run.ts';
import { observeLatest, type RunEngine, type RunHints, tooMany } from './run-engine.ts';
import type { Progress } from './timeout.ts';

export interface CommitEngine extends RunEngine {
  readonly keyLocks: KeyLocks;
  readonly contention: Contention;
  /**
   * Commits the operations after the client's earlier writes to the same keys, provided that the
   * locks in `call.lock` are still held.
   */
  readonly write: (operations: readonly StoreOperation[], call: WriteCall) => Promise<Outcome>;
}

interface CommitParts {
  readonly engine: CommitEngine;
  readonly call: WriteCall;
  readonly locker: KeyLocker;
  readonly progress: Progress;
  readonly interruption: Interruption;
}

/** What the next run inherits, or `undefined` if the transaction is complete. */
type Step = RunHints | undefined | Promise<RunHints | undefined>;

export const noHints: RunHints = { observations: new Map(), from: 0, trustsOnlyStore: false };
const storeOnly: RunHints = { ...noHints, trustsOnlyStore: true };
const noGuards: readonly RangeGuard[] = [];

/** Commits the runs of one transaction. */
export class Committer {
  /** Whether a commit has received a response, so that the event loop has had a chance to run. */
  hasResponse = false;
  readonly #engine: CommitEngine;
  readonly #call: WriteCall;
  readonly #locker: KeyLocker;
  readonly #progress: Progress;
  readonly #interruption: Interruption;
  readonly #contender: Contender;
  readonly #handover: Handover;
  /** The commit that may have been applied, if any. A commit of only checks is not recorded. */
  #write: Promise<Outcome> | undefined;
  /** The error of that commit. It is passed on unchanged, because the engine knows the outcome. */
  #writeError: unknown;

  constructor({ engine, call, locker, progress, interruption }: CommitParts) {
    this.#engine = engine;
    this.#call = call;
    this.#locker = locker;
    this.#progress = progress;
    this.#interruption = interruption;
    this.#contender = new Contender(engine.contention, call);
    this.#handover = new Handover(locker, call);
  }

  /** Called before each run. `#write` is cleared only when the store has refused the commit. */
  assertNothingWritten(): void {
    if (this.#write !== undefined) throw brokenCommit('may already have been applied');
  }

  /** Returns the error to report when the transaction fails with `reason`. */
  failureOf(reason: unknown): unknown {
    const write = this.#write;
    if (write === undefined) {
      // Pass on the callback's own error unchanged, unless it claims that a write may have
      // happened.
      return outcomeClaimedBy(reason) === undefined ? reason : failureOf(reason, 'rejected');
    }
    if (reason === this.#writeError) return reason;
    return failureOf(reason, 'unknown', () => settledBy(write));
  }

  /** Releases the key locks, but only after a commit that is still in flight. */
  unlock(): void {
    const commit = this.#progress.isCommitting ? this.#write : undefined;
    if (commit) this.#handover.unlockAfter(commit, this.#engine.keyLocks.clock);
    else this.#locker.end();
  }

  /** Commits the run, or returns what the next run inherits. */
  commit(run: TransactionRun): Step {
    this.#interruption.throwIfReached();
    // An observation inherited through a key lock may have pinned the run to the compacted
    // revision, so the next run trusts only the store.
    if (run.reader.isOutdated) return storeOnly;
    const lacking = missingLocks(this.#locker, run);
    return lacking.length > 0 ? this.#lockFirst(run, lacking) : this.#evaluateRun(run);
  }

  async #lockFirst(run: TransactionRun, lacking: readonly string[]): Promise<RunHints | undefined> {
    for (const name of lacking) await this.#locker.takeToWrite(name);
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
    const guards = !writes.isEmpty && ranges.length > 0 ? guardsOf(ranges) : noGuards;
    const newer = newerIn(this.#locker, guards);
    if (newer.length > 0) this.#progress.conflicted(undefined);
    for (const [key, observation] of reads) {
      const latest = newerThan(this.#locker, key, observation);
      if (latest === undefined) continue;
      newer.push(latest);
      this.#progress.conflicted(key);
    }
    if (newer.length > 0) return { ...noHints, from: latestOf(newer) };
    if (writes.isEmpty && run.reader.areReadsFresh && this.#call.lock === undefined)
      return undefined;
    if (writes.isEmpty && !run.reader.areReadsFresh && ranges.length > 0) return storeOnly;
    if (reads.size + guards.length > this.#engine.operationsMax) run.dropOptionalReads();
    if (reads.size > this.#engine.operationsMax && writes.isEmpty) return storeOnly;
    return this.#sendAfterBackoff(run, guards);
  }

  /**
   * Commits the run, but first pauses for other clients if the backoff in `Contender` requires it.
   */
  #sendAfterBackoff(
    run: TransactionRun,
    guards: readonly RangeGuard[],
  ): Promise<RunHints | undefined> {
    for (const [key, { revision }] of run.reads) {
      if (!run.writes.byKey.has(key) || !this.#contender.mustWait(key)) continue;
      return this.#waitFor(key, revision).then((next) => {
        if (next) this.#progress.conflicted(key);
        return next ?? this.#sendAfterBackoff(run, guards);
      });
    }
    return this.#send(run, guards);
  }

  /**
   * Pauses so that other clients can write a key. If they changed it, resolves to what the next run
   * inherits.
   */
  async #waitFor(key: string, revision: number): Promise<RunHints | undefined> {
    let seen = observationOf(undefined, 0, 0);
    const poll = async (): Promise<number> => {
      this.#interruption.throwIfReached();
      seen = await observeLatest(this.#engine, key, this.#call);
      return seen.revision;
    };
    if (!(await this.#contender.wait(key, revision, poll))) return undefined;
    this.#locker.publish(key, seen);
    return { observations: new Map([[key, seen]]), from: seen.since, trustsOnlyStore: false };
  }

  #send(run: TransactionRun, guards: readonly RangeGuard[]): Promise<RunHints | undefined> {
    const { reads, writes } = run;
    const { write: commit, operationsMax } = this.#engine;
    // After an interruption, the caller has been told that nothing was written, so do not send.
    this.#interruption.throwIfReached();
    if (reads.size + guards.length > operationsMax) {
      const what = guards.length > 0 ? 'keys and ranges' : 'keys';
      throw tooMany('reads', `${reads.size + guards.length} ${what}`, this.#engine);
    }
    const operations: StoreOperation[] = [];
    for (const [name, { revision }] of reads) {
      const write = writes.byKey.get(name);
      const key = write?.kind === 'set' ? write.key : keyBytes(name, this.#engine);
      operations.push({ kind: 'check', key, revision });
    }
    for (const guard of guards) operations.push(guard);
    writes.appendTo(operations);
    writes.release();
    this.#contender.sent();
    const request = commit(operations, !writes.isEmpty ? this.#handover.commitCall() : this.#call);
    if (!writes.isEmpty) this.#write = request;
    this.#progress.isCommitting = true;
    return request.then(
      (result) => {
        this.#progress.isCommitting = false;
        this.hasResponse = true;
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
          ? writes.dropOptional() || run.dropOptionalReads()
          : isRejectedForSpace(error) && writes.dropOptional();
        if (isSmallerNow) {
          this.#write = undefined;
          return this.#send(run, guards);
        }
        this.#writeError = error;
        throw error;
      },
    );
  }

  /** Handles a successful commit. */
  #handleSuccess(run: TransactionRun, { revision }: Outcome): undefined {
    this.#contender.won(publishWrites(this.#locker, run, revision, this.#engine.codec));
  }

  /** Handles a commit whose guards failed, and returns what the next run inherits. */
  async #handleConflict(
    { reads, writes }: TransactionRun,
    guards: readonly RangeGuard[],
    { revision, entries = [] }: Outcome,
  ): Promise<RunHints | undefined> {
    const { codec } = this.#engine;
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
      this.#locker.publish(key, observation);
    }
    // A read-only run whose validation fails could lose to the next queued writer again and again,
    // so its next run reads from the store, which needs no validation.
    const isAlone = observations.size < reads.size || writes.isEmpty;
    const from = guards.length > 0 ? revision : latestOf([...observations.values()]);
    const [key, { revision: now = 0 } = {}] =
      [...observations].find(([name, one]) => one.revision !== reads.get(name)?.revision) ?? [];
    const mustWait = key !== undefined && !writes.isEmpty && this.#contender.lost(key);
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
