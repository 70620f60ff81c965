/**
 * Handles calls that a callback makes on the store instead of on its `tx` or `locked` argument.
 * Left alone, such a call would bypass the transaction's conflict check or the lock. Each client
 * has one `OutsideCalls`, which its methods consult while a callback may be on the stack. Inside a
 * transaction:
 *
 * - A read returns the committed data as usual, and _joins_ the transaction: the commit checks that
 *   the data is unchanged (`joined-reads.ts`).
 * - A write is rejected, because a rerun would repeat it and a failure would not undo it. The
 *   exception is a background write, which the callback does not await, to a key that the
 *   transaction has not used.
 *
 * Inside `withLock`, a write that the callback awaits is _fenced_: like a write through `locked`,
 * it succeeds only while the lock is held.
 *
 * It takes a stack trace to tell such a call from a concurrent one (`nesting.ts`), and a trace
 * costs as much as twenty reads. Traces are therefore rate-limited, and a trace can miss the
 * callback anyway. Two rules that are exempt from the rate limit prevent lost updates:
 *
 * - All keys that are read while a callback is running are recorded, whoever reads them. If the
 *   transaction sets or deletes one of them without a read through `tx`, that read joins it too.
 * - A write to a key that a transaction has read through `tx` is always traced.
 */
import { tryOrUndefined } from '../base/errors.js';
import { optionError } from '../base/options/options.js';
import { inMicrotask } from '../base/runtime/promises.js';
import type { Clock } from '../base/time/clock.js';
import { onAbort } from '../base/time/on-abort.js';
import type { Activity, RunningTransaction, WriteGate } from './activity.js';
import type { WriteCall } from './call-options.js';
import { keyText } from './key-range.js';
import { awaiting, enclosing, Nesting, runAs, thread } from './nesting.js';
import type { Page, PageQuery, StoreOperation } from './operation.js';
import type { Key, Lock } from './store.js';
import type { KeyLocks } from './transactions/key-locks.js';
import { footprintOf } from './writes/write.js';

export interface OutsideParts {
  /** The `client` of the store's `info()`. */
  readonly client: object;
  readonly clock: Pick<Clock, 'nowMs'>;
  readonly keyLocks: KeyLocks;
  /** Whether writes cost so much more than traces that fencing is exempt from the rate limit. */
  readonly isRemote: boolean;
  readonly knownRevision: () => number;
}

export interface OutsideWrite<Call> {
  readonly operations: readonly StoreOperation[];
  readonly call: Call;
  /** Whether the write is the commit of a transaction. Default false. */
  readonly isOfTransaction?: boolean | undefined;
}

/**
 * The rate limit for stack traces, a token bucket of size `burst` that refills at `perMs`. A trace
 * that finds a transaction's callback raises the balance to `afterFind`, because the application is
 * likely to make more such calls.
 *
 * Fencing would slow down a long burst of writes, so once the bucket is empty it pauses for
 * `fencePauseMs`. A `withLock` callback that was frozen long enough to lose its lock has outlasted
 * that pause.
 */
const traces = { burst: 256, perMs: 4, afterFind: 65_536, fencePauseMs: 250 } as const;

/** Reads are recorded in two generations (`#recent` and `#older`) of at most this many keys. */
const generationKeys = 32_768;

/** The queue and the cache handle transactions themselves (`features/shared/transactions.ts`). */
const featureKey = /^balsa-(queue|cache)\//;

const writeAdvice = 'Use tx.set(), tx.delete() or tx.increment()';

const noTrace = (): Activity[] => [];

export class OutsideCalls implements WriteGate {
  readonly nesting: Nesting = new Nesting();
  readonly #parts: OutsideParts;
  #traces: number = traces.burst;
  #refilledMs = 0;
  /** The number of runs (attempts of a transaction's callback) that have begun. */
  #runs = 0;
  /** The number of runs that have begun and not ended. */
  #open = 0;
  /** For each key that was read while a callback was running, the value of `#runs` at that time. */
  #recent = new Map<string, number>();
  #older: { readonly keys: Map<string, number>; readonly runs: number } | undefined;
  /** Runs up to this number may have made reads that are no longer recorded. */
  #forgottenRuns = 0;
  /** The number of writes that are waiting in `#hold`. */
  #held = 0;
  /** The number of `withLock` callbacks that are running, and of those that have lost the lock. */
  readonly #locks = { running: 0, lost: 0 };
  /**
   * The run that made a read in the last two microtasks. A read from memory can resume its caller
   * before an async function that returned the caller's promise has subscribed to it, so the next
   * trace may miss the run.
   */
  #reader: RunningTransaction | undefined;

  constructor(parts: OutsideParts) {
    this.#parts = parts;
    thread.clients.set(parts.client, this);
  }

  /** Whether a write can be sent without passing through `write`. */
  get isIdle(): boolean {
    return this.#held === 0 && this.#locks.running === 0 && !this.nesting.mayBeInside;
  }

  /** Registers a run whose callback is about to start, and returns its number for `wasRead`. */
  begin(): number {
    this.#open += 1;
    this.#runs += 1;
    return this.#runs;
  }

  /** Whether any read has been recorded. */
  get hasReads(): boolean {
    return this.#recent.size > 0;
  }

  /** Whether anyone may have read the key through the store since the run began. */
  wasRead(key: string, run: number): boolean {
    return (this.#recent.get(key) ?? this.#older?.keys.get(key) ?? this.#forgottenRuns) >= run;
  }

  /** Called once for each `begin`, when the run no longer needs `wasRead`. */
  end(): void {
    this.#open -= 1;
    if (this.#open > 0 || this.#recent.size === 0) return;
    this.#recent.clear();
    this.#older = undefined;
  }

  /** Returns a revision that the store has reached, without sending a request. */
  knownRevision(): number {
    return this.#parts.knownRevision();
  }

  /** Returns the run whose callback made the current call. This trace is not rate-limited. */
  findRun(): RunningTransaction | undefined {
    if (!this.nesting.mayBeInside) return undefined;
    return enclosing().find((one) => this.#isOwn(one))?.run;
  }

  /** Runs the callback of a `withLock`. */
  async runLocked<T>(lock: Lock, id: string, code: () => Promise<T> | T): Promise<T> {
    const locks = this.#locks;
    let lost = 0;
    const listener = onAbort(lock.signal, () => {
      lost = 1;
      locks.lost += 1;
    });
    this.#refill(0);
    locks.running += 1;
    try {
      return await runAs({ kind: 'lock', client: this.#parts.client, id, lock }, code, undefined);
    } finally {
      listener[Symbol.dispose]();
      locks.running -= 1;
      locks.lost -= lost;
    }
  }

  /** Called before the store reads a key. `options` are the caller's, and are not yet validated. */
  readKey(key: Key, options?: unknown): void {
    if (!this.nesting.mayBeInside) return;
    const name = this.#record(key, options);
    if (name !== undefined && this.#mayTrace()) this.#join([name]);
  }

  readKeys(keys: readonly Key[], options: unknown): void {
    if (!this.nesting.mayBeInside) return;
    const names = keys.flatMap((key) => this.#record(key, options) ?? []);
    if (names.length > 0 && this.#mayTrace()) this.#join(names);
  }

  /**
   * Called when a page of a range has arrived. The trace is not rate-limited, because the page
   * already cost a request.
   */
  readPage(query: PageQuery, page: Page): void {
    if (!this.nesting.mayBeInside || featureKey.test(nameOf(query.start) ?? '')) return;
    this.#runIn(enclosing())?.joined.addPage(query, page);
  }

  /** Whether `write` might delay, fence or reject a write to this key. */
  mayHold(key: Key): boolean {
    if (this.#held > 0 || this.#mayFence()) return true;
    if (!this.nesting.mayBeInside) return false;
    return this.#mayTrace() || this.#parts.keyLocks.byKey.has(nameOf(key) ?? '');
  }

  /** Calls `send` for a write of the store, unless the write has to be rejected. */
  write<Call extends WriteCall, T>(
    write: OutsideWrite<Call>,
    send: (call: Call) => Promise<T>,
  ): Promise<T> {
    const { operations, call, isOfTransaction } = write;
    if (this.isIdle) return send(call);
    const { keys, range } = footprintOf({ method: 'atomic', operations });
    const names = [...keys, ...(range ? [range.start] : [])]
      .map((key) => nameOf(key) ?? '')
      .filter((name) => !featureKey.test(name));
    const mayFence = call.lock === undefined && this.#mayFence();
    const mayRefuse = !isOfTransaction && this.nesting.mayBeInside;
    const isTraced = (mayFence || mayRefuse) && names.some((name) => this.mayHold(name));
    const activities = isTraced ? this.#trace() : [];
    const run = mayRefuse ? this.#runIn(activities) : undefined;
    if (run && names.some((name) => hasUsed(run, name))) throw writeRefused(writeAdvice);
    const isSuspect = run ?? (isTraced && this.#reader);
    if (!isSuspect && !(mayFence && this.#locksIn(activities).length > 0))
      return this.inOrder(() => send(call));
    return this.#hold((waiting) => {
      if (mayRefuse && this.#runIn(waiting)) throw writeRefused(writeAdvice);
      const lock = mayFence ? this.#locksIn(waiting) : [];
      return send(lock.length > 0 ? { ...call, lock } : call);
    });
  }

  /**
   * Calls `send` for a write of the queue or the cache, or for a state machine's command, unless a
   * transaction's callback awaits it. `advice` says what to do instead.
   */
  featureWrite<T>(advice: string, send: () => Promise<T>): Promise<T> {
    const isTraced = this.nesting.mayBeInside && this.#mayTrace();
    if (!isTraced || !(this.#runIn(this.#trace()) ?? this.#reader)) return this.inOrder(send);
    return this.#hold((waiting) => {
      if (this.#runIn(waiting)) throw writeRefused(advice);
      return send();
    });
  }

  /** Calls `send` after the writes that are being held, which preserves the order of the calls. */
  inOrder<T>(send: () => Promise<T>): Promise<T> {
    return this.#held === 0 ? send() : this.#hold(() => send(), noTrace);
  }

  /** Delays a write for the few microtasks that it takes to see which callbacks await it. */
  async #hold<T>(
    send: (waiting: readonly Activity[]) => Promise<T>,
    trace = enclosing,
  ): Promise<T> {
    this.#held += 1;
    const waiting = await awaiting(trace);
    this.#held -= 1;
    return await send(waiting);
  }

  #join(names: readonly string[]): void {
    const activities = this.#trace();
    const run = this.#runIn(activities);
    if (run === undefined) {
      if (activities.at(-1)?.kind === 'adapter') return;
      for (const name of names) this.#reader?.joined.presume(name);
      return;
    }
    for (const name of names) run.joined.addKey(name);
    this.#reader = run;
    const forget = (): void => {
      if (this.#reader === run) this.#reader = undefined;
    };
    void inMicrotask(() => inMicrotask(forget));
  }

  /** Whether the rate limit allows a trace. An empty bucket is refilled after `pauseMs`. */
  #hasTraces(pauseMs = 0): boolean {
    if (this.#traces === 0) this.#refill(pauseMs);
    return this.#traces > 0;
  }

  #refill(pauseMs: number): void {
    const nowMs = this.#parts.clock.nowMs();
    const passedMs = nowMs - this.#refilledMs;
    const earned = Math.floor(passedMs * traces.perMs);
    if (earned <= 0 || passedMs < pauseMs || this.#traces >= traces.burst) return;
    this.#traces = Math.min(traces.burst, this.#traces + earned);
    this.#refilledMs = nowMs;
  }

  #mayTrace(): boolean {
    return this.nesting.depth > 0 || this.#hasTraces();
  }

  #mayFence(): boolean {
    const { running, lost } = this.#locks;
    return (
      running > 0 && (lost > 0 || this.#parts.isRemote || this.#hasTraces(traces.fencePauseMs))
    );
  }

  #trace(): Activity[] {
    const activities = enclosing();
    this.#traces = this.#runIn(activities) ? traces.afterFind : Math.max(0, this.#traces - 1);
    return activities;
  }

  #locksIn(activities: readonly Activity[]): Lock[] {
    const { client } = this.#parts;
    return activities.flatMap((one) =>
      one.kind === 'lock' && one.client === client ? one.lock : [],
    );
  }

  /**
   * Returns the innermost transaction among the callbacks, unless a cache's `load` function is
   * nested inside it. The calls of a `load` function are not part of the transaction.
   */
  #runIn(activities: readonly Activity[]): RunningTransaction | undefined {
    const found = activities.find((one) => one.kind === 'load' || this.#isOwn(one));
    return found?.kind === 'transaction' ? found.run : undefined;
  }

  #isOwn(activity: Activity): activity is Activity & { kind: 'transaction' } {
    return activity.kind === 'transaction' && activity.client === this.#parts.client;
  }

  /** Records a read, and returns the key as a string if the read can join a transaction. */
  #record(key: Key, options: unknown): string | undefined {
    const name = nameOf(key);
    if (name === undefined || (name.startsWith('balsa-') && featureKey.test(name)))
      return undefined;
    // A past revision cannot change.
    if (options !== undefined && Object(options).revision) return undefined;
    if (this.#recent.size === generationKeys) {
      this.#forgottenRuns = this.#older?.runs ?? this.#forgottenRuns;
      this.#older = { keys: this.#recent, runs: this.#runs };
      this.#recent = new Map();
    }
    this.#recent.set(name, this.#runs);
    return name;
  }
}

function hasUsed({ reads, writes, joined }: RunningTransaction, key: string): boolean {
  return reads.has(key) || writes.has(key) || joined.has(key);
}

/** Returns `undefined` for an invalid key, which the method itself rejects. */
function nameOf(key: Key): string | undefined {
  return typeof key === 'string' ? key : tryOrUndefined(() => keyText(key));
}

function writeRefused(advice: string): Error {
  return optionError(
    'transaction',
    "A transaction's callback made or awaited this write, but the write is not part of the " +
      'transaction. It could be repeated when the callback runs again, and would remain if the ' +
      `transaction failed. ${advice}, or await the write before or after the transaction.`,
  );
}
