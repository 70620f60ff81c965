/**
 * Runs code that reads and writes, as if nobody else used the store meanwhile.
 *
 *     lock keys ───> run the code ──> commit, if what it read is unchanged ──> done
 *                        ^                               │
 *                        └── with the current values ────┘
 */
import { callback, checkOption, invalidOption } from '../options/options.js';
import { CallDeadline } from '../time/call-deadline.js';
import type { Clock } from '../time/clock.js';
import type { BalsaTransaction } from './balsa-store.js';
import type { WriteCall } from './call-options.js';
import { Contender, type Contention } from './contention.js';
import { KeyLocker, type KeyLocks, type Observation, observationOf } from './key-locks.js';
import { anyKey, keyBytes } from './key-range.js';
import type { Nesting } from './nesting.js';
import type { CommitResult, StoreOperation } from './operation.js';
import type { TransactionOptions } from './store.js';
import type { TimeLimits } from './time-limits.js';
import { guardsOf, isIn, isUnder, lockOfRange, type RangeGuard } from './transaction-range.js';
import { type Known, lookAt, type RunEngine, TransactionRun, tooMany } from './transaction-run.js';
import { Progress } from './transaction-timeout.js';
import { keyOfWrite, valueAfter } from './transaction-writes.js';
import { failureOf, outcomeSaidBy, settledBy } from './write-outcome.js';
import { OnceUse } from './writes/once.js';

/** What a transaction needs of its store. */
export interface TransactionEngine extends RunEngine {
  readonly clock: Pick<Clock, 'nowMs'>;
  readonly limits: TimeLimits;
  /** Aborted when the store is closed. */
  readonly closing: AbortSignal;
  readonly keyLocks: KeyLocks;
  readonly contention: Contention;
  readonly nesting: Nesting;
  /** Commits in its turn, if the locks of the call are held. */
  readonly write: (operations: readonly StoreOperation[], call: WriteCall) => Promise<CommitResult>;
}

/** What the reads of a transaction carry, beside its options. */
export interface InTransaction {
  /**
   * When it was called. A read of an earlier revision rejects with `RAFT_COMPACTED` if it finds a
   * key whose time was over by then. The next run gets a revision without that key.
   */
  readonly beganMs?: number;
}

type Code<T, Tx = BalsaTransaction> = (tx: Tx) => Promise<T> | T;

export async function runTransaction<T>(
  engine: TransactionEngine,
  code: Code<T>,
  options?: TransactionOptions,
): Promise<T> {
  const call = checkOption(engine.options.transaction, '', options);
  const { once } = call;
  checkOption(callback, 'transaction', code);
  if (engine.nesting.isInside()) {
    const found = 'begins within another one of the same store';
    throw invalidOption('transaction', found, 'only calls of tx there');
  }
  const use = once && new OnceUse(once);
  const runs = use
    ? new Runs(engine, { ...call, once: undefined }, use.around<TransactionRun, T>(code, engine))
    : new Runs(engine, call, code);
  let result: T;
  try {
    result = await runs.untilCommitted();
  } catch (error) {
    const failure = runs.failure(error);
    throw use ? use.failed(failure) : failure;
  } finally {
    runs.end();
    // A loop of transactions that need no message must let the event loop run.
    if (engine.readBudget?.isSpent()) await engine.readBudget.wait();
  }
  return use ? use.done(result) : result;
}

const nothing: Known = { observations: new Map(), from: 0, isAlone: false };
const alone: Known = { ...nothing, isAlone: true };

class Runs<T> {
  readonly #engine: TransactionEngine;
  readonly #call: WriteCall;
  readonly #readCall: WriteCall & InTransaction;
  readonly #code: Code<T, TransactionRun>;
  readonly #locker: KeyLocker;
  readonly #contender: Contender;
  readonly #progress = new Progress();
  readonly #deadline: CallDeadline;
  #run: TransactionRun | undefined;
  /** The commit that may have written. A commit that only checks can never do so. */
  #write: Promise<CommitResult> | undefined;
  /** What that commit has rejected with. The engine knows best what became of it. */
  #writeError: unknown;

  constructor(engine: TransactionEngine, call: WriteCall, code: Code<T, TransactionRun>) {
    this.#engine = engine;
    this.#call = call;
    this.#readCall = { ...call, beganMs: engine.clock.nowMs() };
    this.#code = code;
    this.#locker = new KeyLocker(engine.keyLocks);
    this.#contender = new Contender(engine.contention, call);
    this.#deadline = new CallDeadline({
      clock: engine.limits,
      signals: [call.signal, engine.closing],
      timeoutMs: call.timeoutMs,
      late: () => this.#progress.timedOut(call.timeoutMs),
    });
  }

  async untilCommitted(): Promise<T> {
    let known = nothing;
    for (;;) {
      this.#deadline.throwIfReached();
      const run = new TransactionRun(this.#engine, this.#readCall, this.#locker, known);
      this.#run?.release();
      this.#run = run;
      this.#progress.runs += 1;
      let result: PromiseSettledResult<T>;
      try {
        const value = await this.#engine.nesting.run(() => this.#code(run), this.#deadline);
        if (run.refusal) throw run.refusal;
        if (run.hasOpenTtls) await this.#deadline.race(run.resolveTtls());
        result = { status: 'fulfilled', value };
      } catch (reason) {
        result = { status: 'rejected', reason };
      }
      run.end();
      this.#deadline.throwIfReached();
      // An error may come from old values. So what was read is checked, but nothing is written.
      if (result.status === 'rejected') run.writes.clear();
      const next = await this.#deadline.race(this.#finish(run));
      if (next) known = next;
      else if (result.status === 'rejected') throw result.reason;
      else return result.value;
    }
  }

  /** What the caller gets if `reason` ends the transaction. */
  failure(reason: unknown): unknown {
    const write = this.#write;
    if (write === undefined) {
      // The code's own error stays as it is, unless it claims that something may have been done.
      return outcomeSaidBy(reason) === undefined ? reason : failureOf(reason, 'rejected');
    }
    if (reason === this.#writeError) return reason;
    return failureOf(reason, 'unknown', () => settledBy(write));
  }

  end(): void {
    this.#run?.end();
    this.#run?.release();
    this.#deadline[Symbol.dispose]();
    this.#locker.end();
  }

  /** Commits the run, or resolves to what the next one should know. */
  async #finish(run: TransactionRun): Promise<Known | undefined> {
    const { reads, ranges, writes } = run;
    // What a key lock has told may be what has led the run into the past.
    if (run.isOutdated) return alone;
    for (const name of this.#lackingLocks(run)) await this.#locker.takeToWrite(name);
    // The caller may have heard meanwhile that nothing is done.
    this.#deadline.throwIfReached();
    // A run that writes nothing has its place in the order at the revision that it has read.
    const guards = writes.size > 0 && ranges.length > 0 ? guardsOf(ranges) : [];
    const newer = this.#newerIn(guards);
    if (newer.length > 0) this.#progress.conflicted(undefined);
    for (const [key, observation] of reads) {
      const latest = this.#newerThan(key, observation);
      if (latest === undefined) continue;
      newer.push(latest);
      this.#progress.conflicted(key);
    }
    if (newer.length > 0) return { ...nothing, from: latestOf(newer) };
    if (writes.size === 0 && run.isProven && this.#call.lock === undefined) return undefined;
    if (writes.size === 0 && !run.isProven && ranges.length > 0) return alone;
    if (reads.size > this.#engine.operationsMax && writes.size === 0) return alone;
    for (const [key, { revision }] of reads) {
      const mustWait = writes.has(key) && this.#contender.mustWait(key);
      const next = mustWait ? await this.#waitFor(key, revision) : undefined;
      if (next === undefined) continue;
      this.#progress.conflicted(key);
      return next;
    }
    return await this.#commit(run, guards);
  }

  /** Leaves a key to other clients. If they have changed it, resolves to what is known of it then. */
  async #waitFor(key: string, revision: number): Promise<Known | undefined> {
    let seen = observationOf(undefined, 0, 0);
    const look = async (): Promise<number> => {
      this.#deadline.throwIfReached();
      seen = await lookAt(this.#engine, key, this.#call);
      return seen.revision;
    };
    if (!(await this.#contender.wait(key, revision, look))) return undefined;
    this.#locker.tell(key, seen);
    return { observations: new Map([[key, seen]]), from: seen.since, isAlone: false };
  }

  /** Gives up the locks of what the run has only read. Returns those that it has yet to take. */
  #lackingLocks({ reads, ranges, writes }: TransactionRun): string[] {
    const locker = this.#locker;
    for (const [key, observation] of reads) {
      locker.tell(key, observation);
      if (!writes.has(key)) locker.share(key);
    }
    const lacking: string[] = [];
    for (const [key, { kind }] of writes) {
      if (!locker.holds(key) && (kind !== 'increment' || reads.has(key))) lacking.push(key);
    }
    if (lacking.length > 1) lacking.sort();
    if (ranges.length === 0) return lacking;
    const written = Array.from(writes.values(), keyOfWrite);
    const ofRanges: string[] = [];
    for (const lock of new Set(ranges.map(({ query }) => lockOfRange(query.span)))) {
      if (!written.some((key) => isUnder(lock, key))) locker.share(lock);
      else if (!locker.holds(lock)) ofRanges.push(lock);
    }
    return [...ofRanges.sort(), ...lacking];
  }

  /** What the transactions before it in a line have set in these ranges after they were read. */
  #newerIn(guards: readonly RangeGuard[]): Observation[] {
    const newer: Observation[] = [];
    const [first] = guards;
    if (first === undefined) return newer;
    for (const [name, observation] of this.#locker.heard) {
      if (observation.revision <= first.revision) continue;
      const key = keyBytes(name, anyKey);
      if (guards.some(({ span }) => isIn(span, key))) newer.push(observation);
    }
    return newer;
  }

  /** What another transaction of this client has seen or done in the meantime. */
  #newerThan(key: string, { revision, seenAt }: Observation): Observation | undefined {
    const latest = this.#locker.latest(key);
    return latest && latest.seenAt > seenAt && latest.revision !== revision ? latest : undefined;
  }

  async #commit(
    { reads, writes }: TransactionRun,
    guards: readonly RangeGuard[],
  ): Promise<Known | undefined> {
    const { codec, write: commit, operationsMax } = this.#engine;
    // The caller has been told that nothing was written.
    this.#deadline.throwIfReached();
    if (reads.size + guards.length > operationsMax) {
      const what = guards.length > 0 ? 'keys and ranges' : 'keys';
      throw tooMany('reads', `${reads.size + guards.length} ${what}`, operationsMax);
    }
    const operations: StoreOperation[] = [];
    for (const [name, { revision }] of reads) {
      const write = writes.get(name);
      const key = write?.kind === 'set' ? write.key : keyBytes(name, this.#engine);
      operations.push({ kind: 'check', key, revision });
    }
    for (const guard of guards) operations.push(guard);
    for (const write of writes.values()) operations.push(write);
    this.#run?.release();
    this.#contender.sent();
    const request = commit(operations, this.#call);
    if (writes.size > 0) this.#write = request;
    this.#progress.isCommitting = true;
    let result: CommitResult;
    try {
      result = await request;
    } catch (error) {
      this.#writeError = error;
      throw error;
    }
    const { succeeded, revision, entries = [] } = result;
    this.#progress.isCommitting = false;
    if (succeeded) {
      this.#contender.won([...writes.keys()].filter((key) => reads.has(key)));
      for (const [key, write] of writes) {
        const read = reads.get(key);
        // Only the store knows the sum.
        if (write.kind === 'increment' && read === undefined) continue;
        const value = valueAfter(write, read?.value, codec);
        this.#locker.tell(key, observationOf(value, value ? revision : 0, revision));
      }
      return undefined;
    }
    this.#write = undefined;
    const changed = [...reads].filter(([, read], at) => {
      return at < entries.length && read.revision !== (entries[at]?.revision ?? 0);
    });
    for (const [key] of changed) this.#progress.conflicted(key);
    if (changed.length === 0 && guards.length > 0) this.#progress.conflicted(undefined);
    if (entries.length < reads.size) return { ...alone, from: revision };
    const observations = new Map<string, Observation>();
    for (const [at, key] of [...reads.keys()].entries()) {
      const entry = entries[at];
      // There was no room for its value in the answer.
      if (entry && entry.value === undefined) continue;
      const observation = observationOf(
        entry && codec.encode(entry.value),
        entry?.revision ?? 0,
        revision,
      );
      observations.set(key, observation);
      this.#locker.tell(key, observation);
    }
    // A run that only checks could lose to the next writer in line again and again.
    const isAlone = observations.size < reads.size || writes.size === 0;
    const from = guards.length > 0 ? revision : latestOf([...observations.values()]);
    const [key, { revision: now = 0 } = {}] =
      [...observations].find(([name, one]) => one.revision !== reads.get(name)?.revision) ?? [];
    const mustWait = key !== undefined && writes.size > 0 && this.#contender.lost(key);
    return (mustWait && (await this.#waitFor(key, now))) || { observations, from, isAlone };
  }
}

/** Nobody needs to look at anything older. */
function latestOf(observations: readonly Observation[]): number {
  return Math.max(...observations.map(({ since }) => since));
}
