/** Commits operations: all of them in one transaction of etcd, or none. */

import type { CheckedCall } from '../../api/call-options.js';
import { type Codec, codecs } from '../../api/codec.js';
import { keyText } from '../../api/key-range.js';
import { lockNotHeld, notANumber } from '../../api/refusal.js';
import type { Lock, StoreEntry } from '../../api/store.js';
import {
  type Counter,
  type EtcdOperation,
  type EtcdTransaction,
  never,
  type OperationOf,
  type Sum,
  sumOf,
  writesOf,
} from '../connection/request.js';
import { foundEntryOf } from '../entry.js';
import { answerIn } from '../failure.js';
import { nameOf } from '../key-space.js';
import { keyOfLock } from '../locks/held-lock.js';
import { type KeyValue, partsOf, type RangeReader } from '../locks/lock-keys.js';
import { type WriteAttempts, withAttempts } from './attempts.js';
import { allows, Conditions, type Found } from './conditions.js';
import { type CounterParts, Counters } from './counters.js';
import type { IdempotencyKeys, WriteAnswer } from './idempotency-keys.js';
import { checkComparisons, type RangeState, stateOf } from './range-guards.js';
import { type LeaseParts, WriteLeases } from './write-leases.js';

/** What the writer needs of its store. */
export interface WriterParts extends LeaseParts, CounterParts {
  readonly codec: Codec;
  /** The most comparisons of one write. */
  readonly operationsMax: number;
  /** Only for a store that does every write exactly once. */
  readonly idempotencyKeys: IdempotencyKeys | undefined;
}

export interface Written {
  readonly succeeded: boolean;
  readonly revision: number;
  /** The keys of the guards `check` and `value` as they are, if a guard failed. */
  readonly entries: readonly (StoreEntry | undefined)[];
  /** How many keys were deleted. */
  readonly deleted: number;
  /** What the increments came to. */
  readonly sums: readonly Sum[];
}

export class Writer {
  readonly #parts: WriterParts;

  constructor(parts: WriterParts) {
    this.#parts = parts;
  }

  /** `known`: what the keys of the increments may be. They are read if it is not given. */
  commit(
    operations: readonly EtcdOperation[],
    call: CheckedCall,
    known?: readonly Counter[],
  ): Promise<Written> {
    const { connection, space, idempotencyKeys } = this.#parts;
    const [only] = operations.length === 1 ? operations : [];
    return withAttempts(async (attempts) => {
      if (
        only?.kind === 'set' &&
        !idempotencyKeys &&
        !only.ttlMs &&
        !only.leaseId &&
        !only.keepTtl
      ) {
        // Most writes are like this. The way below costs the client a third more.
        const put = { key: space.inside(only.key), value: only.value };
        const { header } = await connection.call('put', put, call, attempts);
        const revision = header?.revision ?? 0;
        return { succeeded: true, revision, entries: [], deleted: 0, sums: [] };
      }
      const remaining = connection.remainderOf(call);
      const leases = new WriteLeases(this.#parts, operations, remaining);
      attempts.outlastsLeases = operations.some((one) => 'ttlMs' in one && one.ttlMs !== undefined);
      const context = { leases, remaining, known, attempts };
      const write = (): Promise<Written> =>
        this.#write(operations, context).catch(async (error) => {
          const mayRepeat = answerIn(error) === 'leaseNotFound' && !attempts.isInDoubt;
          if (mayRepeat && (await leases.replaceEnded())) return await write();
          throw error;
        });
      try {
        const written = await write();
        if (written.succeeded) await leases.done();
        leases.giveBack();
        return written;
      } catch (error) {
        // If the write may have happened, or still may, its keys need the leases.
        if (attempts.isInDoubt) void leases.done();
        else leases.giveBack();
        throw error;
      }
    });
  }

  /** Sends a transaction. The responses are those of the branch that was taken. */
  async send(
    transaction: EtcdTransaction,
    remaining: () => CheckedCall,
    attempts: WriteAttempts,
  ): Promise<WriteAnswer> {
    const answer =
      (await this.#sendOnce(transaction, remaining, attempts)) ??
      (await this.#sendUnmarked(transaction, remaining(), attempts));
    if (answer.succeeded) attempts.done(answer.revision);
    else attempts.notDone();
    return answer;
  }

  /** Resolves to `undefined` if the transaction has to go without an idempotency key. */
  async #sendOnce(
    transaction: EtcdTransaction,
    remaining: () => CheckedCall,
    attempts: WriteAttempts,
  ): Promise<WriteAnswer | undefined> {
    const { idempotencyKeys } = this.#parts;
    const { success } = transaction;
    if (idempotencyKeys === undefined || success.length === 0) return undefined;
    try {
      return await idempotencyKeys.write(transaction, remaining, attempts);
    } catch (error) {
      // An etcd that is full accepts no idempotency key, but it must be possible to empty it.
      if (answerIn(error) !== 'full' || success.some(({ put }) => put)) throw error;
      const revision = attempts.isInDoubt ? (await attempts.settle?.())?.revision : undefined;
      if (revision) return { succeeded: true, revision, responses: undefined };
      attempts.notDone();
      attempts.isRepeatable = false;
      return undefined;
    }
  }

  async #sendUnmarked(
    transaction: EtcdTransaction,
    call: CheckedCall,
    attempts: WriteAttempts,
  ): Promise<WriteAnswer> {
    const { connection } = this.#parts;
    const { compare, success } = transaction;
    // A write without conditions costs etcd half as much as a transaction.
    const [only] = compare.length === 0 && success.length === 1 ? success : [];
    if (only?.put) {
      const put = await connection.call('put', only.put, call, attempts);
      return { succeeded: true, revision: put.header?.revision ?? 0, responses: [{ put }] };
    }
    if (only?.deleteRange) {
      const deleteRange = await connection.call('deleteRange', only.deleteRange, call, attempts);
      const revision = deleteRange.header?.revision ?? 0;
      return { succeeded: true, revision, responses: [{ deleteRange }] };
    }
    // Checks alone are a read.
    const write = success.length === 0 ? undefined : attempts;
    const { header, ...answer } = await connection.call('txn', transaction, call, write);
    return { ...answer, revision: header?.revision ?? 0 };
  }

  /** Repeats the write as long as its guards hold, and only an assumption was wrong. */
  async #write(
    operations: readonly EtcdOperation[],
    { leases, remaining, known, attempts }: WriteContext,
  ): Promise<Written> {
    const { space, codec, operationsMax } = this.#parts;
    const counters = new Counters(this.#parts, operations, remaining);
    const { increments } = counters;
    const guards = operations.filter((one) => one.kind === 'range');
    for (const { count } of guards) checkComparisons(count + guards.length, operationsMax);
    if (increments.length > 0) await counters.begin(known);
    let found: Found | undefined;
    for (;;) {
      const isText = codec !== codecs.balsa;
      const totals = increments.map((one, at) => sumOf(one, counters.known[at] as Counter, isText));
      const sums = totals.filter((sum) => sum !== undefined);
      const ranges = guards.length > 0 ? await this.#statesOf(guards, remaining) : [];
      const conditions = new Conditions(operations, space, { sums, ranges, found });
      const { compare, failure } = conditions;
      if (guards.length > 0) checkComparisons(compare.length, operationsMax);
      const isStale = ranges.length < guards.length;
      const refused = increments[totals.indexOf(undefined)];
      // A write that cannot happen still has to say how its guards stand.
      let transaction: EtcdTransaction = {
        compare: [never(space.nothing.key)],
        success: [],
        failure,
      };
      if (!isStale && !refused) {
        const exists = (key: Uint8Array): boolean => conditions.exists(key);
        const parts = { space, sums, exists, leases: await leases.take(sums) };
        transaction = { compare, success: writesOf(operations, parts), failure };
      }
      counters.sent();
      const { succeeded, revision, responses } = await this.send(transaction, remaining, attempts);
      if (succeeded) {
        counters.won();
        const deleted = responses
          ? responses.reduce((sum, { deleteRange }) => sum + (deleteRange?.deleted ?? 0), 0)
          : await this.#countBefore(revision, transaction, remaining());
        return { succeeded, revision, entries: [], deleted, sums };
      }
      const kvs = responses?.flatMap(({ range }) => range?.kvs ?? []);
      const byName = new Map(kvs?.map((kv) => [nameOf(kv.key), kv]));
      const entries = this.#verdictOn(operations, byName, { isStale });
      if (entries) return { succeeded, revision, entries, deleted: 0, sums };
      if (refused) throw notANumber(keyText(refused.key));
      await counters.lost(byName);
      found = byName;
    }
  }

  /** The `entries` of a write that has failed for good. `undefined` if its guards hold. */
  #verdictOn(
    operations: readonly EtcdOperation[],
    found: Found,
    { isStale }: { readonly isStale: boolean },
  ): Written['entries'] | undefined {
    const { space, codec } = this.#parts;
    for (const one of operations) if (one.kind === 'lock') this.#checkHeld(one.lock, found);
    const kvOf = (key: Uint8Array): KeyValue | undefined => found.get(nameOf(space.inside(key)));
    if (
      !isStale &&
      operations.every((one) => !('key' in one) || allows(one, kvOf(one.key), codec))
    ) {
      return operations.some(({ kind }) => kind === 'pieces') ? [] : undefined;
    }
    return operations
      .filter((one) => one.kind === 'check' || one.kind === 'value')
      .map(({ key }) => kvOf(key))
      .map((kv) => kv && foundEntryOf(kv, this.#parts));
  }

  /** Of those guards that hold. */
  async #statesOf(
    guards: readonly OperationOf<'range'>[],
    remaining: () => CheckedCall,
  ): Promise<RangeState[]> {
    const { connection, space } = this.#parts;
    const read: RangeReader = (request) => connection.call('range', request, remaining());
    const states = await Promise.all(
      guards.map((guard) => stateOf(guard, space, read, connection.limits)),
    );
    return states.filter((state) => state !== undefined);
  }

  /** The holder of a lost lock hears of it by its signal, too. */
  #checkHeld(lock: Lock, found: Found): void {
    const { key } = keyOfLock(lock);
    if (found.get(nameOf(key))?.createRevision === lock.token) return;
    this.#parts.connection.renewals.lose(partsOf(key).last);
    throw lockNotHeld(lock.name);
  }

  /** How many keys a write has deleted whose answer was lost. */
  async #countBefore(
    after: number,
    { success }: EtcdTransaction,
    call: CheckedCall,
  ): Promise<number> {
    const revision = after - 1;
    const answers = await Promise.all(
      success.map(({ deleteRange }) =>
        deleteRange
          ? this.#parts.connection.call(
              'range',
              { ...deleteRange, revision, countOnly: true },
              call,
            )
          : { count: 0 },
      ),
    );
    return answers.reduce((sum, { count }) => sum + count, 0);
  }
}

interface WriteContext {
  readonly leases: WriteLeases;
  /** The call with the time that is left for it. */
  readonly remaining: () => CheckedCall;
  readonly known: readonly Counter[] | undefined;
  readonly attempts: WriteAttempts;
}
