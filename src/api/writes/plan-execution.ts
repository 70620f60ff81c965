/**
 * Executes a write on the client side, for engines that cannot evaluate all of it on the server:
 * etcd, or a store shared between processes whose host (the process that runs its nodes) has an
 * earlier release.
 *
 * The write's plan (`plans.ts`) lists the keys to read and derives basic operations from their
 * values. This file runs the plan in an optimistic retry loop. It also adds guards for the call's
 * locks. If the call has an idempotency key (`once`), it stores the result in an idempotency
 * record, from which a retry returns it.
 *
 *     wait for earlier writes ──> read ──> commit, if the locks are held, there is ──> done
 *                                  ^       no record yet, and the reads are unchanged
 *                                  └──────────────────────────────────┘
 */
import { isRaftError } from '../../base/errors.js';
import { optionError } from '../../base/options/options.js';
import type { Clock } from '../../base/time/clock.js';
import {
  leavesKeyFree,
  type RecordedResult,
  recordIn,
  storedRecord,
} from '../../protocol/once-record.js';
import { isOnceKey, remainderOf, type WriteCall } from '../call-options.js';
import type { CallQueue } from '../call-queue.js';
import { Contender, type Contention } from '../contention.js';
import { keyText, spanOfKey } from '../key-range.js';
import type {
  CommitCall,
  CommitResult,
  KeySpan,
  Page,
  PageQuery,
  RawEntry,
  StoreOperation,
} from '../operation.js';
import { oneEntry, type ReadPage } from '../pages.js';
import type { StoreEntry } from '../store.js';
import { lockNotHeld } from '../store-errors.js';
import type { WriteLimits } from '../write-limits.js';
import { failureOf, outcomeClaimedBy } from '../write-outcome.js';
import type { IdempotentCall } from './once.js';
import { type Plan, planOf, type Step } from './plans.js';
import {
  checkOf,
  type Effect,
  footprintOf,
  isDeletion,
  type Outcome,
  recordsFailure,
  setOf,
  type Write,
} from './write.js';

/** What executing a plan needs from the store. */
export interface PlanEngine extends WriteLimits {
  readonly clock: Clock;
  readonly keyBytesMax: number;
  readonly order: CallQueue;
  readonly contention: Contention;
  /** Whether the engine applies commits in the order in which they are sent. */
  readonly keepsOrder?: boolean | undefined;
  readonly closing: AbortSignal;
  readonly readPage: ReadPage;
  /** Whether `commit` supports this guard or operation. */
  readonly has: (operation: StoreOperation) => boolean;
  readonly commit: (
    operations: readonly StoreOperation[],
    call: CommitCall,
  ) => Promise<CommitResult>;
}

/** A write together with the options of its call. */
export interface CalledWrite extends Write {
  readonly call: WriteCall;
  /** The idempotency state of the call, if `once` is an idempotency key. */
  readonly use: IdempotentCall | undefined;
  /**
   * Whether this is a transaction's commit, which can do without the current values if a check
   * fails. Default false.
   */
  readonly isOfTransaction?: boolean | undefined;
}

/**
 * Returns the guards for the call's `lock` option. Throws if a lock is already known to be lost.
 */
export function fencesOf({ lock: locks = [] }: WriteCall): StoreOperation[] {
  const lost = locks.find(({ signal }) => signal.aborted);
  if (lost) throw lockNotHeld(lost.name);
  return locks.map((lock) => ({ kind: 'lock', lock }));
}

/** Plans a write, and executes it after the client's earlier writes to the same keys. */
export function executeWrite(engine: PlanEngine, write: CalledWrite): Promise<Outcome> {
  const { method, call, use } = write;
  const plan = planOf(write, {
    codec: engine.codec,
    has: engine.has,
    needsResult: use !== undefined,
  });
  if (plan.reads.length > 0 && call.once && !use) {
    throw optionError(
      'once',
      `This call to ${method}() has to read its key first, so it cannot use ` +
        "once: { session, serial }. Use an idempotency key instead, such as once: 'order/7'.",
    );
  }
  const footprint = footprintOf(write);
  const { range } = footprint;
  const readsFirst = plan.reads.length > 0 || (range !== undefined && use !== undefined);
  const isPipelined = engine.keepsOrder === true && !readsFirst;
  const queued = { ...footprint, call, isPipelined, closing: engine.closing };
  return engine.order.run(queued, (left) =>
    new PlanExecution(engine, { ...write, call: left }, plan, range).run(),
  );
}

/** Reads the latest entry of a key, without decoding its value. */
export async function readKey(
  engine: PlanEngine,
  key: Uint8Array,
  call: WriteCall,
): Promise<RawEntry | undefined> {
  return (await pageOfKey(engine, key, call)).entries[0] as RawEntry | undefined;
}

function pageOfKey(engine: PlanEngine, key: Uint8Array, call: WriteCall): Promise<Page> {
  return readPage(engine, { ...oneEntry(spanOfKey(key), 0), isRaw: true }, call);
}

/**
 * Reads a page linearizably. No commit is in flight during the read, so a failure is always
 * `rejected`, whatever an abort reason claims.
 */
async function readPage(engine: PlanEngine, query: PageQuery, call: WriteCall): Promise<Page> {
  const read = { ...call, once: undefined, consistency: 'linearizable' } as const;
  try {
    return await engine.readPage(query, read);
  } catch (error) {
    throw failureOf(error, 'rejected');
  }
}

class PlanExecution {
  readonly #engine: PlanEngine;
  readonly #write: CalledWrite;
  readonly #plan: Plan;
  readonly #range: KeySpan | undefined;
  readonly #remainder: () => WriteCall;
  readonly #contender: Contender;
  #isFirst = true;
  /** The revision of an existing idempotency record that this write may overwrite, or 0. */
  #replaced = 0;

  constructor(engine: PlanEngine, write: CalledWrite, plan: Plan, range: KeySpan | undefined) {
    this.#engine = engine;
    this.#write = write;
    this.#plan = plan;
    this.#range = range;
    this.#contender = new Contender(engine.contention, write.call);
    this.#remainder = remainderOf(write.call, engine.clock);
  }

  /**
   * Reads, decides and commits until there is no conflict. A plan that reads nothing sends its
   * commit synchronously.
   */
  async run(): Promise<Outcome> {
    const { reads, decide } = this.#plan;
    for (;;) {
      const reading = reads.map((key) => pageOfKey(this.#engine, key, this.#left()));
      const pages = reads.length > 0 ? await Promise.all(reading) : [];
      const found = pages.map(({ entries }) => entries[0] as RawEntry | undefined);
      const busy = reads.findIndex((key) => this.#contender.mustWait(keyText(key)));
      if (busy >= 0 && (await this.#waitFor(busy, found[busy]))) continue;
      let step: Step;
      try {
        step = decide(found);
      } catch (error) {
        // Confirm the error with a commit that has only guards. It may be caused by a value that an
        // earlier write is about to replace, or that was written after the first call with this
        // `once` key.
        const end = await this.#try({ operations: [], effect: { succeeded: false } }, found, error);
        if (end) return end;
        continue;
      }
      if (!step.effect.succeeded && !this.#engine.keepsOrder) {
        const revision = Math.min(...pages.map((page) => page.revision));
        step = { ...step, effect: { ...step.effect, revision } };
      }
      if (this.#write.use && this.#range) step = await this.#withCount(step, this.#range);
      const end = await this.#try(step, found);
      if (end) return end;
    }
  }

  /**
   * Makes one commit attempt. Resolves to `undefined` if something changed and the plan must read
   * again. If `pendingError` is given, it is thrown once the guards have passed.
   */
  async #try(
    { operations, effect }: Step,
    read: readonly (RawEntry | undefined)[],
    pendingError?: unknown,
  ): Promise<Outcome | undefined> {
    const { method, use } = this.#write;
    const once = use?.once;
    const { reads, isByPresence } = this.#plan;
    // A failed condition was valid at the time of its read, so it needs no guards, unless an
    // earlier write of this client may still be in flight.
    const found = effect.succeeded || this.#engine.keepsOrder ? read : [];
    const guardOf = (entry: RawEntry | undefined, key: Uint8Array): StoreOperation[] =>
      entry && isByPresence ? [{ kind: 'present', key }] : checkOf(key, entry?.revision ?? 0);
    const guards = [
      ...(once ? checkOf(once.key, this.#replaced) : []),
      ...found.flatMap((entry, at) => guardOf(entry, reads[at] as Uint8Array)),
    ];
    const record = use && pendingError === undefined ? [this.#recordOf(use, effect)] : [];
    this.#contender.sent();
    const result = await this.#commit([...guards, ...operations, ...record], effect);
    const { succeeded, entries = [], deleted } = result;
    // Report a failure at the revision of its read, so that a watch from that revision sees every
    // later change to the returned entries.
    const { revision = result.revision } = effect;
    const index = once || effect.revision ? revision : result.index;
    if (succeeded && operations.length > 0) this.#contender.won(reads.map(keyText));
    if (succeeded && pendingError !== undefined) throw pendingError;
    if (succeeded && (deleted === undefined || !effect.succeeded))
      return { ...effect, revision, index };
    if (succeeded)
      return await this.#correctCount(effect, { ...effect, deleted, revision, index } as Outcome);
    const [first] = entries;
    if (use && (first?.revision ?? 0) !== this.#replaced) return this.#recordedOutcome(use, first);
    if (isByPresence) return undefined;
    const seen = entries.slice(once ? 1 : 0);
    const changed = found.findIndex((entry, at) => entry?.revision !== seen[at]?.revision);
    if (changed >= 0) {
      const mustWait = this.#contender.lost(keyText(reads[changed] as Uint8Array));
      if (mustWait) await this.#waitFor(changed, seen[changed]);
      return undefined;
    }
    const failed = { succeeded: false, entries: entries.slice(guards.length) };
    if (once === undefined || !recordsFailure(method)) return { ...failed, revision, index };
    return await this.#try({ operations: [], effect: { ...failed, revision } }, []);
  }

  /**
   * Pauses so that other clients can write the key `reads[at]`, which was last seen as `entry`.
   * Resolves to true if they changed it.
   */
  #waitFor(at: number, entry: StoreEntry | undefined): Promise<boolean> {
    const key = this.#plan.reads[at] as Uint8Array;
    const poll = async (): Promise<number> => (await this.#read(key))?.revision ?? 0;
    return this.#contender.wait(keyText(key), entry?.revision ?? 0, poll);
  }

  async #commit(operations: readonly StoreOperation[], effect: Effect): Promise<CommitResult> {
    const { method, call: whole } = this.#write;
    const fences = fencesOf(whole);
    const once = isOnceKey(whole.once) ? undefined : whole.once;
    const call = { ...this.#left(), once, countsDeleted: isDeletion(method) };
    try {
      return await this.#engine.commit([...fences, ...operations], call);
    } catch (error) {
      if (effect.succeeded || outcomeClaimedBy(error) !== 'unknown') throw error;
      if (!isRaftError(error) || !operations.some(({ kind }) => kind === 'set')) {
        throw failureOf(error, 'rejected');
      }
      // The condition failed, so the write was not applied. But the record of that failure may have
      // been stored, in which case a retry returns the failure.
      const notDone = { done: false, revision: undefined } as const;
      throw failureOf(error, 'unknown', () => error.settle().then(() => notDone));
    }
  }

  /**
   * Returns the outcome stored in an existing idempotency record, or `undefined` if the record is
   * gone or may be overwritten.
   */
  #recordedOutcome(use: IdempotentCall, entry: StoreEntry | undefined): Outcome | undefined {
    this.#replaced = entry?.revision ?? 0;
    return entry && !leavesKeyFree(recordIn(entry.value))
      ? use.recordedOutcomeOf(entry)
      : undefined;
  }

  #recordOf(use: IdempotentCall, result: RecordedResult): StoreOperation {
    const { codec, valueBytesMax } = this.#engine;
    const { key, ttlMs } = use.once;
    const record = storedRecord(use.recordOf(result), codec, valueBytesMax);
    return setOf(key, record, { ttlMs, leaseId: undefined, keepTtl: false });
  }

  /**
   * Adds the number of keys in the range to a range delete, for its idempotency record. The commit
   * cannot require the range to be unchanged, so this count is only a prediction.
   */
  async #withCount(step: Step, span: KeySpan): Promise<Step> {
    const query = { ...oneEntry(span, 0), what: 'count' } as const;
    const { count } = await readPage(this.#engine, query, this.#left());
    return { ...step, effect: { ...step.effect, deleted: count } };
  }

  /**
   * Corrects the idempotency record if the predicted count was wrong. The write has already been
   * applied, so errors are ignored.
   */
  async #correctCount(predicted: Effect, outcome: Outcome): Promise<Outcome> {
    const { use } = this.#write;
    if (use === undefined || predicted.deleted === outcome.deleted) return outcome;
    const { index: _, ...result } = outcome;
    const operations = [...checkOf(use.once.key, outcome.revision), this.#recordOf(use, result)];
    await this.#engine.commit(operations, { ...this.#left(), once: undefined }).catch(() => {});
    return outcome;
  }

  #read(key: Uint8Array): Promise<RawEntry | undefined> {
    return readKey(this.#engine, key, this.#left());
  }

  /**
   * Returns the call with its remaining timeout. The first request keeps the original timeout, so
   * that it can share a batch with other calls.
   */
  #left(): WriteCall {
    const call = this.#isFirst ? this.#write.call : this.#remainder();
    this.#isFirst = false;
    return call;
  }
}
