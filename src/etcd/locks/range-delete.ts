/**
 * Deletes a range of keys in etcd without deleting the lock keys in it. Lock keys (`NAME/LEASE_ID`,
 * with an empty value) share the key space with application data, and deleting one would break its
 * lock.
 *
 * If no value in the range is empty, the range has no lock keys and one transaction is enough.
 * Otherwise the keys are read, and the pieces between the lock keys are deleted:
 *
 *     job/1  job/2   job/694d5a1f3c8e0a07   job/7  job/8
 *     |-- piece --|                         |-- piece --|
 *
 * Another client may take a lock between the read and the delete, and its key would be deleted with
 * a piece. To prevent that, the first attempts require that the range has no new keys at all. If
 * those fail, the delete gives up atomicity: each piece is deleted unless it may contain a new lock
 * key, and the remainder is read again.
 */

import type { CheckedCall } from '../../api/call-options.ts';
import type { StoreOperation } from '../../api/operation.ts';
import { failureOf } from '../../api/write-outcome.ts';
import type { Connection } from '../connection/connection.ts';
import {
  type EtcdOperation,
  type EtcdTransaction,
  notCreatedAfter,
  noValueIsEmpty,
} from '../connection/transaction-parts.ts';
import { etcdErrorIn } from '../failure.ts';
import { type EtcdSpan, spanFrom } from '../key-space.ts';
import { Expiry } from '../leases/expiry.ts';
import type { EtcdLimits } from '../limits.ts';
import type { Outgoing, Received } from '../protobuf/messages.ts';
import { WriteAttempts, withAttempts } from '../writes/attempts.ts';
import type { WriteResponse } from '../writes/idempotency-keys.ts';
import type { Writer, Written } from '../writes/writer.ts';
import { keyPages, type RangeReader, retryOnCompaction } from './lock-keys.ts';

/** The visible parts of a range, in key order (`protocol/reserved-keys.ts`). */
type Spans = readonly EtcdSpan[];

export interface Deleted {
  readonly revision: number;
  readonly deleted: number;
}

export class RangeDelete {
  readonly #connection: Connection;
  readonly #writer: Writer;
  readonly #call: CheckedCall;
  readonly #remaining: () => CheckedCall;
  readonly #read: RangeReader;
  /** Expired keys are deleted first, so that they are not counted. */
  readonly #expiry: Expiry;
  #revision = 0;
  #deleted = 0;
  /** Whether some keys may have been deleted already, so that an error has an unknown outcome. */
  #mayHaveBegun = false;

  constructor(connection: Connection, writer: Writer, call: CheckedCall) {
    this.#connection = connection;
    this.#writer = writer;
    this.#call = call;
    this.#remaining = connection.remainderOf(call);
    this.#read = (request) =>
      this.#connection.call('range', request, this.#remaining()).catch(notWritten);
    const atMs = connection.clock.nowMs();
    this.#expiry = new Expiry(connection, { remaining: this.#remaining, atMs });
  }

  /**
   * Deletes the spans, possibly in several revisions. An error after a partial delete has an unknown
   * outcome.
   */
  run(spans: Spans): Promise<Deleted> {
    return this.#resultOf(async () => {
      try {
        await this.#inTransactions(spans);
      } catch (error) {
        if (etcdErrorIn(error) !== 'full') throw error;
        this.#mayHaveBegun = true;
        await this.#oneByOne((await this.#piecesOf(spans)).pieces);
      }
    });
  }

  /** Deletes spans without lock keys from an etcd that has rejected a transaction as full. */
  runOnFullEtcd(spans: Spans): Promise<Deleted> {
    return this.#resultOf(() => this.#oneByOne(spans));
  }

  /**
   * Deletes the spans in a single transaction with the write's other operations (`guards`), however
   * many attempts that takes.
   */
  async runGuarded(guards: readonly StoreOperation[], spans: Spans): Promise<Written> {
    await this.#expiry.deleteIn(spans, 'overwrite').catch(notWritten);
    const conditions = noLockIn(spans, await this.#guessEmpty(spans));
    for (let pieces: EtcdOperation = { kind: 'pieces', spans, conditions }; ;) {
      const written = await this.#writer.commit([...guards, pieces], this.#remaining());
      // A failure of one of `guards` is final. Otherwise read the range and try again.
      if (!written.hasStalePieces) return written;
      const read = await this.#piecesOf(spans);
      const unchanged = spans.map((span) => notCreatedAfter(span, read.revision));
      pieces = { kind: 'pieces', spans: read.pieces, conditions: unchanged };
    }
  }

  async #resultOf(remove: () => Promise<void>): Promise<Deleted> {
    try {
      await remove();
      return { revision: this.#revision, deleted: this.#deleted };
    } catch (error) {
      if (!this.#mayHaveBegun) throw error;
      const attempts = new WriteAttempts();
      attempts.isRepeatable = true;
      attempts.sent();
      throw attempts.failure(error);
    }
  }

  /** Returns which spans are probably empty. A single span is assumed to have keys. */
  async #guessEmpty(spans: Spans): Promise<boolean[]> {
    if (spans.length === 1) return [false];
    const counts = await Promise.all(spans.map((span) => this.#countAt([span], 0)));
    return counts.map((count) => count === 0);
  }

  /** Deletes the spans as they are. Resolves to false if they have an empty value or a due key. */
  async #whole(spans: Spans): Promise<boolean> {
    for (let isEmpty = await this.#guessEmpty(spans); ;) {
      const { succeeded, responses = [] } = await this.#send(spans, {
        compare: [...noLockIn(spans, isEmpty), ...spans.map((span) => this.#expiry.noneDue(span))],
        success: spans.map((deleteRange) => ({ deleteRange })),
        // Count the keys, to detect a wrong guess about which spans are empty.
        failure: spans.map((span) => ({ range: { ...span, countOnly: true } })),
      });
      const found = spans.map((_, at) => responses[at]?.range?.count === 0);
      if (succeeded || found.every(Boolean)) return true;
      if (found.every((one, at) => one === isEmpty[at])) return false;
      isEmpty = found;
    }
  }

  async #inTransactions(spans: Spans): Promise<void> {
    if (await this.#whole(spans)) return;
    await this.#expiry.deleteIn(spans, 'overwrite').catch(notWritten);
    const { limits } = this.#connection;
    for (let attempts = 0; attempts < limits.strictAttemptsMax; attempts += 1) {
      const { revision, pieces } = await this.#piecesOf(spans);
      if (pieces.length === 0) return;
      // The atomic attempts may use only a quarter of the call's timeout.
      const hasTime = this.#remaining().timeoutMs >= 0.75 * this.#call.timeoutMs;
      if (!hasTime || countFitting(pieces, limits) < pieces.length) break;
      const success = grouped(
        pieces.map((deleteRange) => ({ deleteRange })),
        limits,
      );
      const compare = spans.map((span) => notCreatedAfter(span, revision));
      if ((await this.#send(spans, { compare, success, failure: [] })).succeeded) return;
    }
    for (const span of spans) {
      for (let left: EtcdSpan | undefined = span; left;) left = await this.#piecewise(left);
    }
  }

  /**
   * Deletes each piece that has no new lock key. Resolves to the span that must be read again, if
   * any.
   */
  async #piecewise(span: EtcdSpan): Promise<EtcdSpan | undefined> {
    const { revision, pieces } = await this.#piecesOf([span]);
    const { limits } = this.#connection;
    const left: EtcdSpan[] = [];
    while (pieces.length > 0) {
      const some = pieces.splice(0, countFitting(pieces, limits));
      const success = grouped(
        some.map((piece) => unlessLocked(piece, revision)),
        limits,
      );
      const { responses } = await this.#send([span], { compare: [], success, failure: [] });
      const results = responses?.flatMap(({ txn }) => txn?.responses ?? []) ?? [];
      left.push(...some.filter((_, at) => deletesIn(results.slice(at, at + 1)).length === 0));
    }
    return left[0] && { key: left[0].key, rangeEnd: (left.at(-1) as EtcdSpan).rangeEnd };
  }

  /**
   * Deletes the pieces unconditionally, for a full etcd, which may reject every transaction. This
   * is safe because it accepts no new lock keys either.
   */
  async #oneByOne(pieces: Spans): Promise<void> {
    for (const piece of pieces) {
      await this.#send([piece], { compare: [], success: [{ deleteRange: piece }], failure: [] });
    }
  }

  async #send(spans: Spans, transaction: EtcdTransaction): Promise<WriteResponse> {
    return await withAttempts(async (attempts) => {
      const response = await this.#writer.send(transaction, this.#remaining, attempts);
      const { succeeded, revision, responses } = response;
      if (succeeded || this.#deleted === 0) this.#revision = revision;
      if (!succeeded) return response;
      this.#deleted += responses
        ? deletesIn(responses).reduce((sum, { deleted }) => sum + deleted, 0)
        : (await this.#countAt(spans, revision - 1)) - (await this.#countAt(spans, revision));
      this.#mayHaveBegun = true;
      return response;
    });
  }

  async #countAt(spans: Spans, revision: number): Promise<number> {
    const reads = spans.map((span) => this.#read({ ...span, revision, countOnly: true }));
    return (await Promise.all(reads)).reduce((sum, { count }) => sum + count, 0);
  }

  /**
   * Reads the spans and splits them into pieces without lock keys. A piece stops at the data key
   * nearest to a lock key, because new waiters add their keys next to the existing ones.
   */
  #piecesOf(spans: Spans): Promise<{ readonly revision: number; readonly pieces: EtcdSpan[] }> {
    return retryOnCompaction(async () => {
      const pieces: EtcdSpan[] = [];
      let revision = 0;
      for (const span of spans) {
        let first: Uint8Array | undefined = span.key;
        let last: Uint8Array | undefined;
        for await (const page of keyPages(this.#read, span, revision, this.#connection.limits)) {
          revision = page.revision;
          for (const kv of page.kvs) {
            const isLock = page.locks.has(kv);
            if (isLock && first && last) pieces.push(spanFrom(first, last));
            first = isLock ? undefined : (first ?? kv.key);
            last = isLock ? undefined : kv.key;
          }
        }
        if (first && last) pieces.push({ key: first, rangeEnd: span.rangeEnd });
      }
      if (this.#deleted === 0) this.#revision = revision;
      return { revision, pieces };
    });
  }
}

type Operation = Outgoing<'RequestOp'>;

/**
 * Returns comparisons that prove that the spans have no lock key. `noValueIsEmpty` fails for a span
 * without keys, so such a span must instead still be empty.
 */
function noLockIn(spans: Spans, isEmpty: readonly boolean[]): Outgoing<'Compare'>[] {
  return spans.map((span, at) => (isEmpty[at] ? notCreatedAfter(span, 0) : noValueIsEmpty(span)));
}

/**
 * Builds a nested transaction that deletes a piece unless it may contain a lock key. The piece had
 * none at `revision`.
 */
function unlessLocked(piece: EtcdSpan, revision: number): Operation {
  const success = [{ deleteRange: piece }];
  const otherwise = { txn: { compare: [noValueIsEmpty(piece)], success } };
  return { txn: { compare: [notCreatedAfter(piece, revision)], success, failure: [otherwise] } };
}

/**
 * Packs operations into nested transactions, to stay within etcd's limit on operations per list.
 */
function grouped(
  operations: readonly Operation[],
  { groupPiecesMax: groupMax }: EtcdLimits,
): Operation[] {
  return Array.from({ length: Math.ceil(operations.length / groupMax) }, (_, at) => {
    return { txn: { success: operations.slice(at * groupMax, (at + 1) * groupMax) } };
  });
}

/** Returns how many of the leading pieces fit in one request, which is at least one. */
function countFitting(
  pieces: readonly EtcdSpan[],
  { groupPiecesMax, pieceBytesMax }: EtcdLimits,
): number {
  let bytes = 0;
  const beyond = pieces.findIndex(({ key, rangeEnd }, at) => {
    bytes += key.length + rangeEnd.length;
    return at === groupPiecesMax ** 2 || (at > 0 && bytes > pieceBytesMax);
  });
  return beyond < 0 ? pieces.length : beyond;
}

function deletesIn(
  responses: readonly Partial<Received<'ResponseOp'>>[],
): Received<'DeleteRangeResponse'>[] {
  return responses.flatMap(
    ({ deleteRange, txn }) => deleteRange ?? deletesIn(txn?.responses ?? []),
  );
}

/** Rethrows the error of a request that only prepares the delete, as a write that was not applied. */
function notWritten(error: unknown): never {
  throw failureOf(error, 'rejected');
}
