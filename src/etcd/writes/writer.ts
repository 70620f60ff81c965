/** Commits operations: all of them in one transaction of etcd, or none. */

import type { CheckedCall } from '../../api/call-options.js';
import { type Codec, codecs } from '../../api/codec.js';
import { keyText } from '../../api/key-range.js';
import { leaseEnded, lockNotHeld, notANumber } from '../../api/refusal.js';
import type { LeaseId, StoreEntry } from '../../api/store.js';
import type { Connection } from '../connection/connection.js';
import {
  type Counter,
  type EtcdOperation,
  type EtcdTransaction,
  type OperationOf,
  type Sum,
  sumOf,
  transactionOf,
} from '../connection/request.js';
import { foundEntryOf } from '../entry.js';
import { answerIn } from '../failure.js';
import { isOneKey, type KeySpace } from '../key-space.js';
import type { TtlLeases } from '../leases/ttl-leases.js';
import type { Given, Received } from '../protobuf/messages.js';
import { type WriteAttempts, withAttempts } from './attempts.js';
import type { IdempotencyKeys, WriteAnswer } from './idempotency-keys.js';

/** What the writer needs of its store. */
export interface WriterParts {
  readonly connection: Connection;
  readonly space: KeySpace;
  readonly codec: Codec;
  readonly ttlLeases: TtlLeases;
  /** Only for a store that does every write exactly once. */
  readonly idempotencyKeys: IdempotencyKeys | undefined;
}

export interface Written {
  readonly succeeded: boolean;
  readonly revision: number;
  /** The checked keys as they are, if a check failed. */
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
    const { connection, space, idempotencyKeys, ttlLeases } = this.#parts;
    const [only] = operations.length === 1 ? operations : [];
    return withAttempts(async (attempts) => {
      if (
        only?.kind === 'set' &&
        !idempotencyKeys &&
        !only.ttlMs &&
        !only.leaseId &&
        !ttlLeases.isInUse
      ) {
        // Most writes are like this. The way below costs the client a third more.
        const put = { key: space.inside(only.key), value: only.value };
        const { header } = await connection.call('put', put, call, attempts);
        const revision = header?.revision ?? 0;
        return { succeeded: true, revision, entries: [], deleted: 0, sums: [] };
      }
      const remaining = connection.remainderOf(call);
      for (;;) {
        const leases: Leases = new Map();
        try {
          const written = await this.#write(operations, { leases, remaining, known, attempts });
          const used = written.succeeded ? timesOf(operations, written.sums) : [];
          for (const [ttlMs, id] of leases) if (!used.includes(ttlMs)) ttlLeases.endIfUnused(id);
          return written;
        } catch (error) {
          // If the write may still happen, its keys need them.
          if (!attempts.mayLand) for (const id of leases.values()) ttlLeases.endIfUnused(id);
          if (answerIn(error) !== 'leaseNotFound') throw error;
          const missing = missingLease(operations);
          // Otherwise a fault has outlasted its `ttlMs`, which should count from the write.
          if (missing || !connection.retry || attempts.isInDoubt || leases.size === 0)
            throw missing ?? error;
        }
      }
    });
  }

  /** Sends a transaction. The responses are those of the branch that was taken. */
  async send(
    transaction: EtcdTransaction,
    remaining: () => CheckedCall,
    attempts: WriteAttempts,
  ): Promise<WriteAnswer> {
    const { ttlLeases } = this.#parts;
    const success = transaction.success.map((one) => askingForOld(one, ttlLeases));
    const asking = { ...transaction, success };
    const answer =
      (await this.#sendOnce(asking, remaining, attempts)) ??
      (await this.#sendUnmarked(asking, remaining(), attempts));
    if (answer.succeeded) attempts.done(answer.revision);
    else attempts.notDone();
    const old = answer.responses?.flatMap(
      (one) => one.put?.prevKv ?? one.deleteRange?.prevKvs ?? [],
    );
    for (const id of new Set(old?.map(({ lease }) => lease))) ttlLeases.endIfUnused(id);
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

  /** Repeats the write as long as somebody else is faster to change what it increments. */
  async #write(
    operations: readonly EtcdOperation[],
    { leases, remaining, known, attempts }: WriteContext,
  ): Promise<Written> {
    const { space } = this.#parts;
    const checks = operations.filter((one) => one.kind === 'check');
    const increments = operations.filter((one) => one.kind === 'increment');
    const locks = operations.filter((one) => one.kind === 'lock');
    const keys = increments.map(({ key }) => space.inside(key));
    let counters =
      known ?? (await Promise.all(keys.map((key) => this.#counterAt(key, remaining()))));
    for (;;) {
      const sums = increments.map((one, at) => this.#sum(one, counters[at]));
      await this.#grant(timesOf(operations, sums), leases, remaining);
      const transaction = transactionOf(operations, { space, sums, leases });
      const { succeeded, revision, responses } = await this.send(transaction, remaining, attempts);
      if (succeeded) {
        const deleted = responses
          ? responses.reduce((sum, { deleteRange }) => sum + (deleteRange?.deleted ?? 0), 0)
          : await this.#countBefore(revision, transaction, remaining());
        return { succeeded, revision, entries: [], deleted, sums };
      }
      const found = responses?.map(({ range }) => range?.kvs[0]) ?? [];
      const holders = found.slice(checks.length + sums.length);
      const lost = locks.find(({ lock }, at) => holders[at]?.createRevision !== lock.token);
      if (lost) throw lockNotHeld(lost.lock.name);
      const hold = checks.every((check, at) => check.revision === (found[at]?.modRevision ?? 0));
      if (!hold || operations.some(({ kind }) => kind === 'pieces')) {
        const entries = found
          .slice(0, hold ? 0 : checks.length)
          .map((kv) => kv && foundEntryOf(kv, this.#parts));
        return { succeeded, revision, entries, deleted: 0, sums };
      }
      counters = found.slice(checks.length).map(counterOf);
    }
  }

  #sum(increment: OperationOf<'increment'>, counter = counterOf(undefined)): Sum {
    const sum = sumOf(increment, counter, this.#parts.codec !== codecs.balsa);
    if (sum === undefined) throw notANumber(keyText(increment.key));
    return sum;
  }

  async #counterAt(key: Uint8Array, call: CheckedCall): Promise<Counter> {
    const { kvs } = await this.#parts.connection.call('range', { key }, call);
    return counterOf(kvs[0]);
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

  /** Opens a lease for each time that has none yet. */
  async #grant(
    times: readonly number[],
    leases: Leases,
    remaining: () => CheckedCall,
  ): Promise<void> {
    const grants = [...new Set(times)]
      .filter((ttlMs) => !leases.has(ttlMs))
      .map(async (ttlMs) => {
        leases.set(ttlMs, await this.#parts.ttlLeases.grant(ttlMs, remaining()));
      });
    // If one fails, the others have to be known, so that they can be ended.
    await Promise.allSettled(grants);
    await Promise.all(grants);
  }
}

/** By the time in ms after which their keys end. */
type Leases = Map<number, LeaseId>;

/** The times after which the keys of a write end. An increment has one only for a new key. */
function timesOf(operations: readonly EtcdOperation[], sums: readonly Sum[]): number[] {
  const sets = operations.filter((one) => one.kind === 'set');
  const increments = operations.filter((one) => one.kind === 'increment');
  const creating = increments.filter((_, at) => sums[at]?.revision === 0);
  return [...sets, ...creating].flatMap(({ ttlMs }) => ttlMs ?? []);
}

/**
 * Asks for the key that a write replaces, because its lease may be left without keys. The old value
 * comes with it, so ranges go without, and so do the puts of a store that never uses `ttlMs`.
 */
function askingForOld(operation: Given<'RequestOp'>, { isInUse }: TtlLeases): Given<'RequestOp'> {
  const { put, deleteRange } = operation;
  if (put && isInUse && !put.ignoreLease) return { put: { ...put, prevKv: true } };
  if (deleteRange && isOneKey(deleteRange))
    return { deleteRange: { ...deleteRange, prevKv: true } };
  return operation;
}

interface WriteContext {
  readonly leases: Leases;
  /** The call with the time that is left for it. */
  readonly remaining: () => CheckedCall;
  readonly known: readonly Counter[] | undefined;
  readonly attempts: WriteAttempts;
}

function counterOf(kv: Received<'KeyValue'> | undefined): Counter {
  return { value: kv?.value, revision: kv?.modRevision ?? 0 };
}

function missingLease(operations: readonly EtcdOperation[]): Error | undefined {
  const ids = operations.flatMap((one) => (one.kind === 'set' && one.leaseId) || []);
  return ids.length > 0 ? leaseEnded(ids.join(', ')) : undefined;
}
