/**
 * Executes a write on etcd, unless it has a `move` (`move-plan.ts`).
 *
 * The write's plan (`plan.ts`) lists the keys to read, if any, and derives the commit from their
 * values. This file runs the plan in an optimistic retry loop. It also adds _guards_, preconditions
 * of the commit, which require that the call's locks are still held. If the call has an idempotency
 * key (`once`), it stores the result in an idempotency record, from which a retry returns it.
 *
 *     read ──> commit, if the locks are held, there is ──> done
 *      ^       no record yet, and the reads are unchanged
 *      └──────────────────────────────────┘
 */
import { remainderOf, type WriteCall } from '../../api/call-options.ts';
import { keyText, spanOfKey } from '../../api/key-range.ts';
import type { KeySpan, Page, RawEntry, StoreOperation } from '../../api/operation.ts';
import { oneEntry } from '../../api/pages.ts';
import type { StoreEntry } from '../../api/store.ts';
import { Contender } from '../../api/transactions/contention.ts';
import { failureOf, outcomeClaimedBy } from '../../api/write-outcome.ts';
import { type CalledWrite, fencesOf } from '../../api/writes/called-write.ts';
import type { IdempotentCall } from '../../api/writes/once.ts';
import {
  checkOf,
  type Effect,
  isDeletion,
  type Outcome,
  recordsFailure,
  setOf,
} from '../../api/writes/write.ts';
import { isRaftError } from '../../base/errors.ts';
import {
  leavesKeyFree,
  type RecordedResult,
  recordIn,
  storedRecord,
} from '../../protocol/once-record.ts';
import { type Plan, planOf, type Step } from './plan.ts';
import { type CommitResult, type PlanEngine, readLatest } from './plan-engine.ts';

/** Plans a write and executes it. A plan that reads nothing sends its commit synchronously. */
export function executeWrite(engine: PlanEngine, write: CalledWrite): Promise<Outcome> {
  return new PlanExecution(engine, write).run();
}

/** Reads the latest entry of a key, without decoding its value. */
function pageOfKey(engine: PlanEngine, key: Uint8Array, call: WriteCall): Promise<Page> {
  return readLatest(engine, { ...oneEntry(spanOfKey(key), 0), isRaw: true }, call);
}

class PlanExecution {
  readonly #engine: PlanEngine;
  readonly #write: CalledWrite;
  readonly #plan: Plan;
  readonly #remainder: () => WriteCall;
  readonly #contender: Contender;
  #isFirst = true;
  /** The revision of an existing idempotency record that this write may overwrite, or 0. */
  #replaced = 0;

  constructor(engine: PlanEngine, write: CalledWrite) {
    this.#engine = engine;
    this.#write = write;
    this.#plan = planOf(write, engine);
    this.#contender = new Contender(engine.contention, write.call);
    this.#remainder = remainderOf(write.call, engine.clock);
  }

  /** Reads, decides and commits until there is no conflict. */
  async run(): Promise<Outcome> {
    const { reads, range, decide } = this.#plan;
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
        // Commit the guards before throwing. A lost lock takes precedence over this error, and so
        // does the recorded result of an earlier call with the same `once` key.
        const end = await this.#try({ operations: [], effect: { succeeded: false } }, found, error);
        if (end) return end;
        continue;
      }
      if (!step.effect.succeeded) {
        const revision = Math.min(...pages.map((page) => page.revision));
        step = { ...step, effect: { ...step.effect, revision } };
      }
      if (range) step = await this.#withCount(step, range);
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
    // A failed condition was valid at the time of its read, so it needs no guards.
    const found = effect.succeeded ? read : [];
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
    const poll = async (): Promise<number> =>
      (await pageOfKey(this.#engine, key, this.#left())).entries[0]?.revision ?? 0;
    return this.#contender.wait(keyText(key), entry?.revision ?? 0, poll);
  }

  async #commit(operations: readonly StoreOperation[], effect: Effect): Promise<CommitResult> {
    const { method, call: whole } = this.#write;
    const fences = fencesOf(whole);
    const call = { ...this.#left(), countsDeleted: isDeletion(method) };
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
    const { count } = await readLatest(this.#engine, query, this.#left());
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
    await this.#engine.commit(operations, this.#left()).catch(() => {});
    return outcome;
  }

  /** Returns the call with its remaining timeout, which for the first request is all of it. */
  #left(): WriteCall {
    const call = this.#isFirst ? this.#write.call : this.#remainder();
    this.#isFirst = false;
    return call;
  }
}
