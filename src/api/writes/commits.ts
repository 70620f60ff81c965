/**
 * Carries out the plan of a write, with what guards it: its locks, and the record of `once`.
 *
 *     its turn ──> read ──> commit, if the locks are held, there is no record, ──> done
 *                   ^       and what was read is unchanged
 *                   └──────────────────────────────────┘
 */
import { isRaftError } from '../../base/errors.js';
import { invalidOption } from '../../base/options/options.js';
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
import { lockNotHeld } from '../refusal.js';
import type { StoreEntry } from '../store.js';
import type { WriteLimits } from '../write-limits.js';
import { failureOf, outcomeSaidBy } from '../write-outcome.js';
import type { OnceUse } from './once.js';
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

/** What a plan needs of its store. */
export interface PlanEngine extends WriteLimits {
  readonly clock: Clock;
  readonly keyBytesMax: number;
  readonly order: CallQueue;
  readonly contention: Contention;
  /** Whether commits happen in the order in which they are made. */
  readonly keepsOrder?: boolean | undefined;
  readonly closing: AbortSignal;
  readonly readPage: ReadPage;
  /** Whether `commit` accepts a guard or an operation. */
  readonly has: (operation: StoreOperation) => boolean;
  readonly commit: (
    operations: readonly StoreOperation[],
    call: CommitCall,
  ) => Promise<CommitResult>;
}

/** A write with all that its call brings. */
export interface CalledWrite extends Write {
  readonly call: WriteCall;
  /** If `once` is a key. */
  readonly use: OnceUse | undefined;
  /** If a check fails, the caller can do without the value that is there. Default false. */
  readonly isOfTransaction?: boolean | undefined;
}

/** The guards for the locks of a call. Throws if one is known to be lost. */
export function fencesOf({ lock: locks = [] }: WriteCall): StoreOperation[] {
  const lost = locks.find(({ signal }) => signal.aborted);
  if (lost) throw lockNotHeld(lost.name);
  return locks.map((lock) => ({ kind: 'lock', lock }));
}

export function carryOut(engine: PlanEngine, write: CalledWrite): Promise<Outcome> {
  const { method, call, use } = write;
  const plan = planOf(write, { codec: engine.codec, has: engine.has, mustKnow: use !== undefined });
  if (plan.reads.length > 0 && call.once && !use) {
    const found = `names a session for a call of ${method} that has to read its key`;
    throw invalidOption('once', found, "a key, such as once: 'order/7'");
  }
  const footprint = footprintOf(write);
  const { range } = footprint;
  const looksFirst = plan.reads.length > 0 || (range !== undefined && use !== undefined);
  const isPipelined = engine.keepsOrder === true && !looksFirst;
  const queued = { ...footprint, call, isPipelined, closing: engine.closing };
  return engine.order.run(queued, (left) =>
    new Commits(engine, { ...write, call: left }, plan, range).run(),
  );
}

/** Reads a key for a plan. */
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

/** No commit is under way meanwhile, whatever the reason of an abort claims. */
async function readPage(engine: PlanEngine, query: PageQuery, call: WriteCall): Promise<Page> {
  const read = { ...call, once: undefined, consistency: 'linearizable' } as const;
  try {
    return await engine.readPage(query, read);
  } catch (error) {
    throw failureOf(error, 'rejected');
  }
}

class Commits {
  readonly #engine: PlanEngine;
  readonly #write: CalledWrite;
  readonly #plan: Plan;
  readonly #range: KeySpan | undefined;
  readonly #remainder: () => WriteCall;
  readonly #contender: Contender;
  #isFirst = true;
  /** The revision of a record that this write may replace. */
  #replaced = 0;

  constructor(engine: PlanEngine, write: CalledWrite, plan: Plan, range: KeySpan | undefined) {
    this.#engine = engine;
    this.#write = write;
    this.#plan = plan;
    this.#range = range;
    this.#contender = new Contender(engine.contention, write.call);
    this.#remainder = remainderOf(write.call, engine.clock);
  }

  /** A plan that reads nothing is committed within this call. */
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
        // It may come from a value that an earlier write replaces, or that came after the first call.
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

  /** `undefined`: something has changed, and the plan has to look again. */
  async #try(
    { operations, effect }: Step,
    read: readonly (RawEntry | undefined)[],
    refusal?: unknown,
  ): Promise<Outcome | undefined> {
    const { method, use } = this.#write;
    const once = use?.once;
    const { reads, isByPresence } = this.#plan;
    // A failure holds at the time of its read, unless an earlier write may still be on its way.
    const found = effect.succeeded || this.#engine.keepsOrder ? read : [];
    const guardOf = (entry: RawEntry | undefined, key: Uint8Array): StoreOperation[] =>
      entry && isByPresence ? [{ kind: 'present', key }] : checkOf(key, entry?.revision ?? 0);
    const guards = [
      ...(once ? checkOf(once.key, this.#replaced) : []),
      ...found.flatMap((entry, at) => guardOf(entry, reads[at] as Uint8Array)),
    ];
    const record = use && refusal === undefined ? [this.#recordOf(use, effect)] : [];
    this.#contender.sent();
    const result = await this.#commit([...guards, ...operations, ...record], effect);
    const { succeeded, entries = [], deleted } = result;
    // A watch since the revision of a failure must get each later change of its entries.
    const { revision = result.revision } = effect;
    const index = once || effect.revision ? revision : result.index;
    if (succeeded && operations.length > 0) this.#contender.won(reads.map(keyText));
    if (succeeded && refusal !== undefined) throw refusal;
    if (succeeded && (deleted === undefined || !effect.succeeded))
      return { ...effect, revision, index };
    if (succeeded)
      return await this.#counted(effect, { ...effect, deleted, revision, index } as Outcome);
    const [first] = entries;
    if (use && (first?.revision ?? 0) !== this.#replaced) return this.#repeated(use, first);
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

  /** Leaves a key of `reads`, which is as in `entry`, to other clients. True if they have changed it. */
  #waitFor(at: number, entry: StoreEntry | undefined): Promise<boolean> {
    const key = this.#plan.reads[at] as Uint8Array;
    const look = async (): Promise<number> => (await this.#read(key))?.revision ?? 0;
    return this.#contender.wait(keyText(key), entry?.revision ?? 0, look);
  }

  async #commit(operations: readonly StoreOperation[], effect: Effect): Promise<CommitResult> {
    const { method, call: whole } = this.#write;
    const fences = fencesOf(whole);
    const once = isOnceKey(whole.once) ? undefined : whole.once;
    const call = { ...this.#left(), once, countsDeleted: isDeletion(method) };
    try {
      return await this.#engine.commit([...fences, ...operations], call);
    } catch (error) {
      if (effect.succeeded || outcomeSaidBy(error) !== 'unknown') throw error;
      if (!isRaftError(error) || !operations.some(({ kind }) => kind === 'set')) {
        throw failureOf(error, 'rejected');
      }
      // The record of the failure may be there, and then a repeat gets that failure.
      const notDone = { done: false, revision: undefined } as const;
      throw failureOf(error, 'unknown', () => error.settle().then(() => notDone));
    }
  }

  /** What the record says. `undefined` if there is none any more, or if it may be replaced. */
  #repeated(use: OnceUse, entry: StoreEntry | undefined): Outcome | undefined {
    this.#replaced = entry?.revision ?? 0;
    return entry && !leavesKeyFree(recordIn(entry.value)) ? use.repeatOf(entry) : undefined;
  }

  #recordOf(use: OnceUse, result: RecordedResult): StoreOperation {
    const { codec, valueBytesMax } = this.#engine;
    const { key, ttlMs } = use.once;
    const record = storedRecord(use.recordOf(result), codec, valueBytesMax);
    return setOf(key, record, { ttlMs, leaseId: undefined, keepTtl: false });
  }

  /** Such a commit cannot require that a range is unchanged. So its count is only a forecast. */
  async #withCount(step: Step, span: KeySpan): Promise<Step> {
    const query = { ...oneEntry(span, 0), what: 'count' } as const;
    const { count } = await readPage(this.#engine, query, this.#left());
    return { ...step, effect: { ...step.effect, deleted: count } };
  }

  /** Corrects a wrong forecast. The write is done, whatever becomes of that. */
  async #counted(forecast: Effect, outcome: Outcome): Promise<Outcome> {
    const { use } = this.#write;
    if (use === undefined || forecast.deleted === outcome.deleted) return outcome;
    const { index: _, ...result } = outcome;
    const operations = [...checkOf(use.once.key, outcome.revision), this.#recordOf(use, result)];
    await this.#engine.commit(operations, { ...this.#left(), once: undefined }).catch(() => {});
    return outcome;
  }

  #read(key: Uint8Array): Promise<RawEntry | undefined> {
    return readKey(this.#engine, key, this.#left());
  }

  /** The first request keeps its time limit, so that it can share a batch with others. */
  #left(): WriteCall {
    const call = this.#isFirst ? this.#write.call : this.#remainder();
    this.#isFirst = false;
    return call;
  }
}
