/**
 * The write path of the etcd-backed store. `Writer.commit` applies a list of store operations
 * atomically, as one etcd transaction. The list consists of guards (preconditions) and writes.
 *
 * A commit reads the counters that it increments and the ranges that it guards, obtains leases for
 * keys with a TTL, and sends the transaction, with an idempotency key if it needs one. If a guard
 * fails, the commit resolves with `succeeded: false`. If only an assumption of the client was
 * wrong, such as a counter's value, the transaction is rebuilt and sent again. The same happens if
 * the write depends on an expired key, which is deleted first (`live-guards.ts`).
 */

import type { CheckedCall } from '../../api/call-options.ts';
import { type Codec, codecs } from '../../api/codec.ts';
import { keyText } from '../../api/key-range.ts';
import type { Lock, StoreEntry } from '../../api/store.ts';
import { lockNotHeld, notANumber } from '../../api/store-errors.ts';
import {
  type Counter,
  type EtcdOperation,
  type EtcdTransaction,
  never,
  type OperationOf,
  type Sum,
  sumOf,
  writesOf,
} from '../connection/transaction-parts.ts';
import { foundEntryOf } from '../entry.ts';
import { etcdErrorIn } from '../failure.ts';
import { nameOf } from '../key-space.ts';
import { Expiry } from '../leases/expiry.ts';
import { keyOfLock } from '../locks/held-lock.ts';
import { type KeyValue, partsOf, type RangeReader } from '../locks/lock-keys.ts';
import type { PlanCall } from '../plans/plan-engine.ts';
import { type WriteAttempts, withAttempts } from './attempts.ts';
import { allows, Conditions, type Found } from './conditions.ts';
import { type CounterParts, Counters } from './counters.ts';
import type { IdempotencyKeys, WriteResponse } from './idempotency-keys.ts';
import { LiveGuards } from './live-guards.ts';
import { checkComparisons, type RangeState, stateOf } from './range-guards.ts';
import { type LeaseParts, WriteLeases } from './write-leases.ts';

/** The parts of the store that the writer uses. */
export interface WriterParts extends LeaseParts, CounterParts {
  readonly codec: Codec;
  /** The maximum number of comparisons in one write. */
  readonly operationsMax: number;
  readonly idempotencyKeys: IdempotencyKeys;
}

export interface Written {
  readonly succeeded: boolean;
  readonly revision: number;
  /** If a guard failed, the current entries of the keys of the `check` and `value` guards. */
  readonly entries: readonly (StoreEntry | undefined)[];
  /** How many keys were deleted. */
  readonly deleted: number;
  /** The results of the increments. */
  readonly sums: readonly Sum[];
  /** Whether the guards hold, and only a condition of the `pieces` of a range delete may not. */
  readonly hasStalePieces?: boolean;
}

export class Writer {
  readonly #parts: WriterParts;

  constructor(parts: WriterParts) {
    this.#parts = parts;
  }

  /**
   * Commits the operations atomically. `known` is a guess at the current state of the incremented
   * keys, which are read if it is omitted.
   */
  commit(
    operations: readonly EtcdOperation[],
    call: PlanCall,
    known?: readonly Counter[],
  ): Promise<Written> {
    const { connection, space, idempotencyKeys } = this.#parts;
    const [only] = operations.length === 1 ? operations : [];
    return withAttempts(async (attempts) => {
      const isPut = only?.kind === 'set' && !only.ttlMs && !only.leaseId && !only.keepTtl;
      const put = isPut && { key: space.toEtcdKey(only.key), value: only.value };
      if (put && idempotencyKeys.isPlain(put.key)) {
        // Fast path for a plain put, the most common write. The general path costs the client a
        // third more.
        const { header } = await connection.call('put', put, call, attempts);
        const revision = header?.revision ?? 0;
        return { succeeded: true, revision, entries: [], deleted: 0, sums: [] };
      }
      const remaining = connection.remainderOf(call);
      const leases = new WriteLeases(this.#parts, operations, remaining);
      attempts.outlastsLeases = operations.some((one) => 'ttlMs' in one && one.ttlMs !== undefined);
      const expiry = new Expiry(connection, { remaining, atMs: connection.clock.nowMs() });
      const isCounted = call.countsDeleted === true;
      const live = new LiveGuards({ operations, space, isCounted }, expiry);
      const context = { leases, remaining, known, attempts, expiry, live };
      const write = (): Promise<Written> =>
        this.#write(operations, context).catch(async (error) => {
          const mayRepeat = etcdErrorIn(error) === 'leaseNotFound' && !attempts.isInDoubt;
          if (mayRepeat && (await leases.replaceEnded())) return await write();
          // A full etcd may reject every transaction, but deletes must still work.
          const isDelete = operations.every(({ kind }) => kind === 'delete');
          if (etcdErrorIn(error) === 'full' && isDelete && live.drop()) return await write();
          throw error;
        });
      try {
        const written = await write();
        if (written.succeeded) leases.done();
        leases.release();
        return written;
      } catch (error) {
        // If the write may have been applied, or may still be, its keys need the leases.
        if (attempts.isInDoubt) leases.done();
        else leases.release();
        throw error;
      }
    });
  }

  /**
   * Sends a transaction and records the result in `attempts`. The responses are those of the branch
   * that etcd took.
   */
  async send(
    transaction: EtcdTransaction,
    remaining: () => CheckedCall,
    attempts: WriteAttempts,
  ): Promise<WriteResponse> {
    await this.#parts.idempotencyKeys.settleEarlier(remaining);
    const response =
      (await this.#sendExactlyOnce(transaction, remaining, attempts)) ??
      (await this.#sendWithoutKey(transaction, remaining(), attempts));
    if (response.succeeded) attempts.done(response.revision);
    else attempts.notDone();
    return response;
  }

  /**
   * Sends a transaction with an idempotency key. Resolves to `undefined` if it has to be sent
   * without one.
   */
  async #sendExactlyOnce(
    transaction: EtcdTransaction,
    remaining: () => CheckedCall,
    attempts: WriteAttempts,
  ): Promise<WriteResponse | undefined> {
    const { idempotencyKeys } = this.#parts;
    const { success } = transaction;
    if (!idempotencyKeys.covers(transaction)) return undefined;
    try {
      return await idempotencyKeys.write(transaction, remaining, attempts);
    } catch (error) {
      // A full etcd accepts no idempotency key, but deletes must still work so that space can be
      // freed. An adapter's write is also sent without the key if the key would push it over etcd's
      // request size limit.
      const isFull = etcdErrorIn(error) === 'full' && !success.some(({ put }) => put);
      const isTight = etcdErrorIn(error) === 'tooLarge' && !idempotencyKeys.isRequired;
      if (!isFull && !isTight) throw error;
      const revision = attempts.isInDoubt ? (await attempts.settle?.())?.revision : undefined;
      if (revision) return { succeeded: true, revision, responses: undefined };
      attempts.notDone();
      attempts.isRepeatable = false;
      return undefined;
    }
  }

  /** Sends a transaction without an idempotency key. */
  async #sendWithoutKey(
    transaction: EtcdTransaction,
    call: CheckedCall,
    attempts: WriteAttempts,
  ): Promise<WriteResponse> {
    const { connection } = this.#parts;
    const { compare, success } = transaction;
    // Send a single unconditional write directly, which costs etcd half as much as a transaction.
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
    // A transaction without writes is a read, so it does not count as an attempt.
    const write = success.length === 0 ? undefined : attempts;
    const { header, ...response } = await connection.call('txn', transaction, call, write);
    return { ...response, revision: header?.revision ?? 0 };
  }

  /**
   * Builds and sends the transaction, and retries as long as the guards hold and only an assumption
   * was wrong.
   */
  async #write(operations: readonly EtcdOperation[], context: WriteContext): Promise<Written> {
    const { leases, remaining, known, attempts, expiry, live } = context;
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
      const ranges = guards.length > 0 ? await this.#statesOf(guards, context) : [];
      const conditions = new Conditions(operations, space, { sums, ranges, found });
      const { compare, failure } = conditions;
      if (guards.length > 0) checkComparisons(compare.length, operationsMax);
      if (!live.fitBeside(compare.length)) await live.deleteDue();
      const isStale = ranges.length < guards.length;
      const invalidIncrement = increments[totals.indexOf(undefined)];
      // A write that cannot succeed must still report the state of its guards, so it sends a
      // transaction that always takes the failure branch.
      let transaction: EtcdTransaction = {
        compare: [never(space.emptySpan.key)],
        success: [],
        failure,
      };
      if (!isStale && !invalidIncrement) {
        const exists = (key: Uint8Array): boolean => conditions.exists(key);
        const parts = { space, sums, exists, leases: await leases.take(sums) };
        const success = writesOf(operations, parts);
        transaction = { compare: [...compare, ...live.compare], success, failure };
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
      const kvs = responses?.flatMap(({ range }) => range?.kvs ?? []) ?? [];
      const due = kvs.filter((kv) => expiry.isDue(kv));
      const alive = kvs.filter((kv) => !expiry.isDue(kv));
      const byName = new Map(alive.map((kv) => [nameOf(kv.key), kv]));
      if (due.length > 0) await expiry.delete(due, 'condition');
      else {
        const entries = this.#failedEntries(operations, byName, { isStale });
        const failed = { succeeded, revision, entries: entries ?? [], deleted: 0, sums };
        if (entries) return failed;
        if (invalidIncrement) throw notANumber(keyText(invalidIncrement.key));
        // After a second failure, the cause is not a wrong assumption about a key.
        if (found && operations.some(({ kind }) => kind === 'pieces')) {
          return { ...failed, hasStalePieces: true };
        }
        await live.deleteUnseen(conditions, byName);
        // The next attempt may assume this state only because it satisfies the guards.
        found = byName;
      }
      await counters.lost(byName);
    }
  }

  /**
   * Evaluates a failed transaction. Returns the `entries` to report if the failure is final, or
   * `undefined` if the guards hold and the write should be retried. `isStale` means that a guarded
   * range has changed.
   */
  #failedEntries(
    operations: readonly EtcdOperation[],
    found: Found,
    { isStale }: { readonly isStale: boolean },
  ): Written['entries'] | undefined {
    const { space, codec } = this.#parts;
    for (const one of operations) if (one.kind === 'lock') this.#checkHeld(one.lock, found);
    const kvOf = (key: Uint8Array): KeyValue | undefined => found.get(nameOf(space.toEtcdKey(key)));
    if (
      !isStale &&
      operations.every((one) => !('key' in one) || allows(one, kvOf(one.key), codec))
    ) {
      return undefined;
    }
    return operations
      .filter((one) => one.kind === 'check' || one.kind === 'value')
      .map(({ key }) => kvOf(key))
      .map((kv) => kv && foundEntryOf(kv, this.#parts));
  }

  /** Reads the guarded ranges, and returns the states of those whose guards still hold. */
  async #statesOf(
    guards: readonly OperationOf<'range'>[],
    { remaining, expiry }: WriteContext,
  ): Promise<RangeState[]> {
    const { connection, space } = this.#parts;
    const read: RangeReader = (request) => connection.call('range', request, remaining());
    const states = await Promise.all(
      guards.map((guard) => stateOf(guard, { space, read, expiry, limits: connection.limits })),
    );
    return states.filter((state) => state !== undefined);
  }

  /** Throws if a lock has been lost. Also aborts the lock's signal, to notify its holder. */
  #checkHeld(lock: Lock, found: Found): void {
    const { key } = keyOfLock(lock);
    if (found.get(nameOf(key))?.createRevision === lock.token) return;
    this.#parts.connection.renewals.lose(partsOf(key).last);
    throw lockNotHeld(lock.name);
  }

  /**
   * Returns how many keys a write deleted when its response was lost, by counting them at the
   * revision before the write.
   */
  async #countBefore(
    after: number,
    { success }: EtcdTransaction,
    call: CheckedCall,
  ): Promise<number> {
    const revision = after - 1;
    const responses = await Promise.all(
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
    return responses.reduce((sum, { count }) => sum + count, 0);
  }
}

interface WriteContext {
  readonly leases: WriteLeases;
  /** Returns the call's options with its remaining timeout. */
  readonly remaining: () => CheckedCall;
  readonly known: readonly Counter[] | undefined;
  readonly attempts: WriteAttempts;
  readonly expiry: Expiry;
  readonly live: LiveGuards;
}
