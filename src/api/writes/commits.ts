/**
 * Carries out the plan of a write, with what guards it: its locks, and the record of `once`.
 *
 *     its turn ──> read ──> commit, if the locks are held, there is no record, ──> done
 *                   ^       and what was read is unchanged
 *                   └──────────────────────────────────┘
 */
import { isRaftError } from '../../errors.js';
import { invalidOption } from '../../options/options.js';
import type { Clock } from '../../time/clock.js';
import { isOnceKey, type OnceKey, remainderOf, type WriteCall } from '../call-options.js';
import type { CallQueue } from '../call-queue.js';
import { isOneKey, spanOfKey } from '../key-range.js';
import type { CommitCall, CommitResult, KeySpan, RawEntry, StoreOperation } from '../operation.js';
import { oneEntry, type ReadPage } from '../pages.js';
import { lockNotHeld } from '../refusal.js';
import type { StoreEntry, WriteResult } from '../store.js';
import { bytesOfWrite, type WriteLimits } from '../write-limits.js';
import { failureOf, outcomeSaidBy } from '../write-outcome.js';
import {
  type OnceRecord,
  printOf,
  recordIn,
  usedBefore,
  valueOfRecord,
  withOnceKey,
} from './once.js';
import { checkOf, type Effect, type Plan, type Step, setOf } from './plans.js';

/** What a plan needs of its store. */
export interface PlanEngine extends WriteLimits {
  readonly clock: Clock;
  readonly order: CallQueue;
  /** Whether commits happen in the order in which they are made. */
  readonly keepsOrder?: boolean | undefined;
  readonly closing: AbortSignal;
  readonly readPage: ReadPage;
  readonly commit: (
    operations: readonly StoreOperation[],
    call: CommitCall,
  ) => Promise<CommitResult>;
}

export type Outcome = Effect & WriteResult;

/** The result in a record. It has a revision only if the record was changed after the write. */
type Recorded = Effect & { readonly revision?: number };

export function carryOut(engine: PlanEngine, plan: Plan, call: WriteCall): Promise<Outcome> {
  const { operations, reads = [] } = plan;
  if (reads.length > 0 && call.once && !isOnceKey(call.once)) {
    const found = `names a session for a call of ${plan.method} that has to read its key`;
    return Promise.reject(invalidOption('once', found, "a key, such as once: 'order/7'"));
  }
  const keys = [...reads];
  let range: KeySpan | undefined;
  let bytes = 0;
  for (const one of operations) {
    bytes += bytesOfWrite(one);
    if (one.kind === 'set' || one.kind === 'increment') keys.push(one.key);
    else if (one.kind === 'delete' && isOneKey(one.span)) keys.push(one.span.start);
    else if (one.kind === 'delete') range = one.span;
  }
  const looksFirst = reads.length > 0 || (range !== undefined && isOnceKey(call.once));
  const isPipelined = engine.keepsOrder === true && !looksFirst;
  const queued = { call, keys, range, bytes, isPipelined, closing: engine.closing };
  return engine.order.run(queued, (left) => new Commits(engine, plan, left, range).run());
}

class Commits {
  readonly #engine: PlanEngine;
  readonly #plan: Plan;
  readonly #call: WriteCall;
  readonly #range: KeySpan | undefined;
  readonly #once: OnceKey | undefined;
  readonly #print: Uint8Array | undefined;
  readonly #remainder: () => WriteCall;
  #isFirst = true;
  /** The revision of a record that this write may replace. */
  #replaced = 0;

  constructor(engine: PlanEngine, plan: Plan, call: WriteCall, range: KeySpan | undefined) {
    this.#engine = engine;
    this.#plan = plan;
    this.#call = call;
    this.#range = range;
    this.#once = isOnceKey(call.once) ? call.once : undefined;
    this.#print = this.#once && printOf(argumentsOf(plan));
    this.#remainder = remainderOf(call, engine.clock);
  }

  /** A plan that reads nothing is committed within this call. */
  async run(): Promise<Outcome> {
    const { reads = [], operations, decide } = this.#plan;
    for (;;) {
      const found = reads.length > 0 ? await Promise.all(reads.map((key) => this.#read(key))) : [];
      let step: Step = { operations, effect: { succeeded: true } };
      try {
        step = decide?.(found) ?? step;
      } catch (error) {
        // It may come from a value that an earlier write replaces, or that came after the first call.
        const end = await this.#try({ operations: [], effect: { succeeded: false } }, found, error);
        if (end) return end;
        continue;
      }
      if (this.#once && this.#range) step = await this.#withCount(step, this.#range);
      const end = await this.#try(step, found);
      if (end) return end;
    }
  }

  /** `undefined`: something has changed, and the plan has to look again. */
  async #try(
    { operations, effect }: Step,
    found: readonly (RawEntry | undefined)[],
    refusal?: unknown,
  ): Promise<Outcome | undefined> {
    const once = this.#once;
    const { reads = [] } = this.#plan;
    const guards = [
      ...(once ? checkOf(once.key, this.#replaced) : []),
      ...found.flatMap((entry, at) => checkOf(reads[at] as Uint8Array, entry?.revision ?? 0)),
    ];
    const record = once && refusal === undefined ? [this.#recordOf(once, effect)] : [];
    const result = await this.#commit([...guards, ...operations, ...record], effect);
    const { succeeded, revision, entries = [], deleted } = result;
    const index = once ? revision : result.index;
    if (succeeded && refusal !== undefined) throw refusal;
    if (succeeded && (deleted === undefined || !effect.succeeded))
      return { ...effect, revision, index };
    if (succeeded)
      return await this.#counted(effect, { ...effect, deleted, revision, index } as Outcome);
    const [first] = entries;
    if (once && (first?.revision ?? 0) !== this.#replaced) return this.#repeated(once, first);
    const seen = entries.slice(once ? 1 : 0);
    if (found.some((entry, at) => entry?.revision !== seen[at]?.revision)) return undefined;
    const failed = { succeeded: false, entries: entries.slice(guards.length) };
    if (once === undefined) return { ...failed, revision, index };
    return await this.#try({ operations: [], effect: failed }, []);
  }

  async #commit(operations: readonly StoreOperation[], effect: Effect): Promise<CommitResult> {
    const { lock: locks = [], once } = this.#call;
    const lost = locks.find(({ signal }) => signal.aborted);
    if (lost) throw lockNotHeld(lost.name);
    const fences = locks.map((lock) => ({ kind: 'lock', lock }) as const);
    const countsDeleted = this.#plan.method.startsWith('delete');
    const call = { ...this.#left(), once: isOnceKey(once) ? undefined : once, countsDeleted };
    try {
      return await this.#engine.commit([...fences, ...operations], call);
    } catch (error) {
      const isHarmless = !effect.succeeded && outcomeSaidBy(error) !== undefined;
      throw isHarmless ? failureOf(error, 'rejected') : withOnceKey(error, this.#once);
    }
  }

  /** What the record says. `undefined` if there is none any more, or if it may be replaced. */
  #repeated(once: OnceKey, entry: StoreEntry | undefined): Outcome | undefined {
    this.#replaced = entry?.revision ?? 0;
    if (entry === undefined) return undefined;
    const { method } = this.#plan;
    const first = recordIn(entry.value);
    const result = first.result as Recorded;
    if (first.method !== method) throw usedBefore(once, first.method, method);
    if (Buffer.compare(first.print as Uint8Array, this.#print as Uint8Array) !== 0) {
      // Whoever repeats an atomic write has read its keys again, and so has other checks.
      if (method !== 'atomic') throw usedBefore(once, first.method, method);
      if (!result.succeeded) return undefined;
    }
    const { revision = entry.revision } = result;
    return { ...result, revision, index: revision };
  }

  #recordOf({ key, ttlMs }: OnceKey, result: Recorded): StoreOperation {
    const { codec, valueBytesMax } = this.#engine;
    const record: OnceRecord = {
      method: this.#plan.method,
      print: this.#print as Uint8Array,
      result,
    };
    try {
      const value = codec.encode(valueOfRecord(record, codec, valueBytesMax), valueBytesMax);
      return setOf(key, value, { ttlMs, leaseId: undefined, keepTtl: false });
    } catch (error) {
      const hasValues = result.entries?.some((entry) => entry?.value !== undefined);
      if (!isRaftError(error, 'RAFT_VALUE_TOO_LARGE') || !hasValues) throw error;
      const entries = result.entries?.map((entry) => entry && { ...entry, value: undefined }) ?? [];
      return this.#recordOf(this.#once as OnceKey, { ...result, entries });
    }
  }

  /** No commit can require that a range is unchanged. So its count is only a forecast. */
  async #withCount(step: Step, span: KeySpan): Promise<Step> {
    const query = { ...oneEntry(span, 0), what: 'count' } as const;
    const { count } = await this.#engine.readPage(query, this.#asRead());
    return { ...step, effect: { ...step.effect, deleted: count } };
  }

  /** Corrects a wrong forecast. The write is done, whatever becomes of that. */
  async #counted(forecast: Effect, outcome: Outcome): Promise<Outcome> {
    const once = this.#once;
    if (once === undefined || forecast.deleted === outcome.deleted) return outcome;
    const { index: _, ...result } = outcome;
    const operations = [...checkOf(once.key, outcome.revision), this.#recordOf(once, result)];
    await this.#engine.commit(operations, { ...this.#left(), once: undefined }).catch(() => {});
    return outcome;
  }

  async #read(key: Uint8Array): Promise<RawEntry | undefined> {
    const query = { ...oneEntry(spanOfKey(key), 0), isRaw: true };
    const { entries } = await this.#engine.readPage(query, this.#asRead());
    return entries[0] as RawEntry | undefined;
  }

  #asRead(): WriteCall & { readonly consistency: 'linearizable' } {
    return { ...this.#left(), once: undefined, consistency: 'linearizable' };
  }

  /** The first request keeps its time limit, so that it can share a batch with others. */
  #left(): WriteCall {
    const call = this.#isFirst ? this.#call : this.#remainder();
    this.#isFirst = false;
    return call;
  }
}

/** Ends are left out: a program that has started again has another lease, and less time left. */
function argumentsOf({ operations, reads = [], extra = [] }: Plan): Parameters<typeof printOf>[0] {
  const parts = operations.flatMap((one) => {
    if (one.kind === 'check') return [1, one.key, one.revision];
    if (one.kind === 'set') return [2, one.key, one.value];
    if (one.kind === 'increment') return [3, one.key, one.by];
    return one.kind === 'delete' ? [4, one.span.start, one.span.end] : [];
  });
  return [...parts, ...extra, ...(operations.length === 0 ? reads : [])];
}
