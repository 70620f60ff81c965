/**
 * Handles calls that a transaction's callback makes on the store instead of on `tx`. Each client has
 * one `OutsideCalls`, which its methods consult while a callback may be on the stack.
 *
 * - A read returns the committed data as usual, and _joins_ the transaction: the commit checks that
 *   the data is unchanged (`joined-reads.ts`).
 * - A write is refused, because a rerun would repeat it and a failure would not undo it. The
 *   exception is a background write, which the callback does not await, to a key that the
 *   transaction has not used.
 *
 * It takes a stack trace to tell such a call from a concurrent one (`nesting.ts`), and a trace costs
 * as much as twenty reads. Traces are therefore rationed, and a trace can miss the callback anyway.
 * Two rules that are exempt from the ration prevent lost updates:
 *
 * - All keys that are read while a callback is running are recorded, whoever reads them. If the
 *   transaction writes one of them without having read it through `tx`, that read joins it too.
 * - A write to a key that a transaction has read through `tx` is always traced.
 */
import { tryOrUndefined } from '../base/errors.js';
import { optionError } from '../base/options/options.js';
import type { Activity, RunningTransaction, WriteGate } from './activity.js';
import type { KeyLocks } from './key-locks.js';
import { keyText } from './key-range.js';
import { awaiting, enclosing, Nesting, thread } from './nesting.js';
import type { Page, PageQuery, StoreOperation } from './operation.js';
import type { Key } from './store.js';
import { footprintOf } from './writes/write.js';

export interface OutsideParts {
  /** The `client` of the store's `info()`. */
  readonly client: object;
  readonly keyLocks: KeyLocks;
  readonly knownRevision: () => number;
}

/**
 * The ration of stack traces: up to `burst` at once, and `perMs` on average. A trace that finds a
 * callback raises the ration to `afterFind`, because that program is likely to do the same again.
 */
const traces = { burst: 256, perMs: 4, afterFind: 65_536 } as const;

/** The number of keys in each of the two generations of recorded reads. */
const generationKeys = 32_768;

/** The queue and the cache handle transactions themselves (`features/shared/transactions.ts`). */
const featureKey = /^balsa-(queue|cache)\//;

const writeAdvice = 'Use tx.set(), tx.delete() or tx.increment()';

export class OutsideCalls implements WriteGate {
  readonly nesting: Nesting = new Nesting();
  readonly #parts: OutsideParts;
  #traces: number = traces.burst;
  #refilledMs = 0;
  /** The number of runs that have begun. */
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

  constructor(parts: OutsideParts) {
    this.#parts = parts;
    thread.clients.set(parts.client, this);
  }

  /** Whether a write can be sent without passing through `write`. */
  get isIdle(): boolean {
    return this.#held === 0 && !this.nesting.mayBeInside;
  }

  /** Registers a run whose callback is about to start, and returns its number for `wasRead`. */
  begin(nowMs: number): number {
    if (nowMs > this.#refilledMs && this.#traces < traces.burst) {
      const earned = Math.floor((nowMs - this.#refilledMs) * traces.perMs);
      this.#traces = Math.min(traces.burst, this.#traces + earned);
      if (earned > 0) this.#refilledMs = nowMs;
    }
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

  /** Returns the run whose callback made the current call. The trace is not rationed. */
  findRun(): RunningTransaction | undefined {
    if (!this.nesting.mayBeInside) return undefined;
    return enclosing().find((one) => this.#isOwn(one))?.run;
  }

  /** Like `findRun`, but rationed, and ignores calls from a cache's `load` function. */
  sampleRun(): RunningTransaction | undefined {
    return this.nesting.mayBeInside && this.#mayTrace() ? this.#trace() : undefined;
  }

  /** Called before the store reads a key. `options` are the caller's, and are not yet validated. */
  readKey(key: Key, options?: unknown): void {
    if (!this.nesting.mayBeInside) return;
    const name = this.#record(key, options);
    if (name !== undefined) this.sampleRun()?.joined.addKey(name);
  }

  readKeys(keys: readonly Key[], options: unknown): void {
    if (!this.nesting.mayBeInside) return;
    const names = keys.flatMap((key) => this.#record(key, options) ?? []);
    const run = names.length > 0 ? this.sampleRun() : undefined;
    if (run) for (const name of names) run.joined.addKey(name);
  }

  /** Called when a page of a range has arrived. It took a request, so the trace is not rationed. */
  readPage(query: PageQuery, page: Page): void {
    if (!this.nesting.mayBeInside || featureKey.test(nameOf(query.start) ?? '')) return;
    this.#runIn(enclosing())?.joined.addPage(query, page);
  }

  /** Whether `write` might delay or refuse a write to this key. */
  mayHold(key: Key): boolean {
    return this.#held > 0 || this.#mayTrace() || this.#parts.keyLocks.byKey.has(nameOf(key) ?? '');
  }

  /** Calls `send` for a write of the store, unless the write has to be refused. */
  write<T>(operations: readonly StoreOperation[], send: () => Promise<T>): Promise<T> {
    if (!this.nesting.mayBeInside) return this.inOrder(send);
    const { keys, range } = footprintOf({ method: 'atomic', operations });
    const names = [...keys, ...(range ? [range.start] : [])]
      .map((key) => nameOf(key) ?? '')
      .filter((name) => !featureKey.test(name));
    const run = names.some((name) => this.mayHold(name)) ? this.#trace() : undefined;
    if (run === undefined) return this.inOrder(send);
    if (names.some((name) => run.reads.has(name) || run.writes.has(name) || run.joined.has(name)))
      throw writeRefused(writeAdvice);
    return this.#hold(send, writeAdvice);
  }

  /**
   * Calls `send` for a write of the queue or the cache, unless a transaction's callback awaits it.
   * `advice` says what to do instead.
   */
  featureWrite<T>(advice: string, send: () => Promise<T>): Promise<T> {
    return this.sampleRun() ? this.#hold(send, advice) : this.inOrder(send);
  }

  /** Calls `send` after the writes that are being held, which preserves the order of the calls. */
  inOrder<T>(send: () => Promise<T>): Promise<T> {
    return this.#held === 0 ? send() : this.#hold(send, undefined);
  }

  /** Delays a write for the few microtasks that it takes to see who awaits it. */
  async #hold<T>(send: () => Promise<T>, advice: string | undefined): Promise<T> {
    this.#held += 1;
    const activities = await awaiting();
    this.#held -= 1;
    if (advice !== undefined && this.#runIn(activities)) throw writeRefused(advice);
    return await send();
  }

  #mayTrace(): boolean {
    return this.#traces > 0 || this.nesting.depth > 0;
  }

  #trace(): RunningTransaction | undefined {
    const run = this.#runIn(enclosing());
    this.#traces = run ? traces.afterFind : Math.max(0, this.#traces - 1);
    return run;
  }

  /** What a `load` function does is the cache's business, and no part of a transaction. */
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

/** Returns `undefined` for an invalid key, which the method itself rejects. */
function nameOf(key: Key): string | undefined {
  return typeof key === 'string' ? key : tryOrUndefined(() => keyText(key));
}

function writeRefused(advice: string): Error {
  return optionError(
    'transaction',
    "This write was made inside a transaction's callback, but is not part of the transaction. It " +
      'would be repeated whenever the callback runs again, and would remain if the transaction ' +
      `failed. ${advice}, or make the call after the transaction.`,
  );
}
