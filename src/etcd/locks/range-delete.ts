/**
 * Deletes a range, and spares its lock keys.
 *
 * If no value in the range is empty, it has no lock key, and one transaction is enough. Otherwise
 * the keys are read, and the pieces between the lock keys are deleted:
 *
 *     job/1  job/2   job/694d5a1f3c8e0a07   job/7  job/8
 *     |-- piece --|                         |-- piece --|
 *
 * A lock may be taken between the read and the delete. So the first attempts require that the range
 * has no new key at all. If they fail, each piece goes unless it may have a new lock key, and what
 * stays is read again.
 */

import type { CheckedCall } from '../../api/call-options.js';
import type { StoreOperation } from '../../api/operation.js';
import type { Connection } from '../connection/connection.js';
import {
  createdUpTo,
  type EtcdOperation,
  type EtcdTransaction,
  noValueIsEmpty,
} from '../connection/request.js';
import { answerIn } from '../failure.js';
import { type EtcdSpan, spanFrom } from '../key-space.js';
import type { EtcdLimits } from '../limits.js';
import type { Given, Received } from '../protobuf/messages.js';
import { WriteAttempts, withAttempts } from '../writes/attempts.js';
import type { WriteAnswer } from '../writes/idempotency-keys.js';
import type { Writer, Written } from '../writes/writer.js';
import { despiteCompaction, keyPages, type RangeReader } from './lock-keys.js';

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
  #revision = 0;
  #deleted = 0;
  #mayHaveBegun = false;

  constructor(connection: Connection, writer: Writer, call: CheckedCall) {
    this.#connection = connection;
    this.#writer = writer;
    this.#call = call;
    this.#remaining = connection.remainderOf(call);
    this.#read = (request) => this.#connection.call('range', request, this.#remaining());
  }

  async run(span: EtcdSpan): Promise<Deleted> {
    try {
      await this.#inTransactions(span).catch((error) => {
        if (answerIn(error) !== 'full') throw error;
        this.#mayHaveBegun = true;
        return this.#oneByOne(span);
      });
      return { revision: this.#revision, deleted: this.#deleted };
    } catch (error) {
      if (!this.#mayHaveBegun) throw error;
      const attempts = new WriteAttempts();
      attempts.isRepeatable = true;
      attempts.sent();
      throw attempts.failure(error);
    }
  }

  /** Deletes in one transaction with what guards the write, however long that takes. */
  async beside(guards: readonly StoreOperation[], span: EtcdSpan): Promise<Written> {
    let pieces = {
      kind: 'pieces',
      spans: [span],
      condition: noValueIsEmpty(span),
    } as EtcdOperation;
    for (;;) {
      const written = await this.#writer.commit([...guards, pieces], this.#remaining());
      if (written.succeeded || written.entries.length > 0) return written;
      const { revision, pieces: spans } = await this.#piecesOf(span);
      pieces = { kind: 'pieces', spans, condition: createdUpTo(span, revision) };
    }
  }

  async #inTransactions(span: EtcdSpan): Promise<void> {
    const { succeeded, responses } = await this.#send(span, {
      compare: [noValueIsEmpty(span)],
      success: [{ deleteRange: span }],
      // The comparison also fails for a range without keys.
      failure: [{ range: { ...span, countOnly: true } }],
    });
    if (succeeded || responses?.[0]?.range?.count === 0) return;
    const { limits } = this.#connection;
    for (let attempts = 0; attempts < limits.strictAttemptsMax; attempts += 1) {
      const { revision, pieces } = await this.#piecesOf(span);
      if (pieces.length === 0) return;
      // These attempts get only a quarter of the time.
      const hasTime = this.#remaining().timeoutMs >= 0.75 * this.#call.timeoutMs;
      if (!hasTime || fittingOf(pieces, limits) < pieces.length) break;
      const success = grouped(
        pieces.map((deleteRange) => ({ deleteRange })),
        limits,
      );
      const compare = [createdUpTo(span, revision)];
      if ((await this.#send(span, { compare, success, failure: [] })).succeeded) return;
    }
    for (let left: EtcdSpan | undefined = span; left; ) left = await this.#piecewise(left);
  }

  /** Resolves to what has to be read again, if anything. */
  async #piecewise(span: EtcdSpan): Promise<EtcdSpan | undefined> {
    const { revision, pieces } = await this.#piecesOf(span);
    const { limits } = this.#connection;
    const left: EtcdSpan[] = [];
    while (pieces.length > 0) {
      const some = pieces.splice(0, fittingOf(pieces, limits));
      const success = grouped(
        some.map((piece) => unlessLocked(piece, revision)),
        limits,
      );
      const { responses } = await this.#send(span, { compare: [], success, failure: [] });
      const answers = responses?.flatMap(({ txn }) => txn?.responses ?? []) ?? [];
      left.push(...some.filter((_, at) => deletesIn(answers.slice(at, at + 1)).length === 0));
    }
    return left[0] && { key: left[0].key, rangeEnd: (left.at(-1) as EtcdSpan).rangeEnd };
  }

  /** An etcd that is full may refuse each transaction. But then it gets no new lock key either. */
  async #oneByOne(span: EtcdSpan): Promise<void> {
    for (const piece of (await this.#piecesOf(span)).pieces) {
      await this.#send(piece, { compare: [], success: [{ deleteRange: piece }], failure: [] });
    }
  }

  async #send(span: EtcdSpan, transaction: EtcdTransaction): Promise<WriteAnswer> {
    return await withAttempts(async (attempts) => {
      const answer = await this.#writer.send(transaction, this.#remaining, attempts);
      const { succeeded, revision, responses } = answer;
      if (succeeded || this.#deleted === 0) this.#revision = revision;
      if (!succeeded) return answer;
      this.#deleted += responses
        ? deletesIn(responses).reduce((sum, { deleted }) => sum + deleted, 0)
        : (await this.#countAt(span, revision - 1)) - (await this.#countAt(span, revision));
      this.#mayHaveBegun = true;
      return answer;
    });
  }

  async #countAt(span: EtcdSpan, revision: number): Promise<number> {
    return (await this.#read({ ...span, revision, countOnly: true })).count;
  }

  /** Pieces keep away from the lock keys, because new waiters come beside those. */
  #piecesOf(span: EtcdSpan): Promise<{ readonly revision: number; readonly pieces: EtcdSpan[] }> {
    return despiteCompaction(async () => {
      const pieces: EtcdSpan[] = [];
      let revision = 0;
      let first: Uint8Array | undefined = span.key;
      let last: Uint8Array | undefined;
      for await (const page of keyPages(this.#read, span, 0, this.#connection.limits)) {
        revision = page.revision;
        for (const kv of page.kvs) {
          const isLock = page.locks.has(kv);
          if (isLock && first && last) pieces.push(spanFrom(first, last));
          first = isLock ? undefined : (first ?? kv.key);
          last = isLock ? undefined : kv.key;
        }
      }
      if (first && last) pieces.push({ key: first, rangeEnd: span.rangeEnd });
      if (this.#deleted === 0) this.#revision = revision;
      return { revision, pieces };
    });
  }
}

type Operation = Given<'RequestOp'>;

/** `revision`: one at which the piece had no lock key. */
function unlessLocked(piece: EtcdSpan, revision: number): Operation {
  const success = [{ deleteRange: piece }];
  const otherwise = { txn: { compare: [noValueIsEmpty(piece)], success } };
  return { txn: { compare: [createdUpTo(piece, revision)], success, failure: [otherwise] } };
}

function grouped(
  operations: readonly Operation[],
  { groupPiecesMax: groupMax }: EtcdLimits,
): Operation[] {
  return Array.from({ length: Math.ceil(operations.length / groupMax) }, (_, at) => {
    return { txn: { success: operations.slice(at * groupMax, (at + 1) * groupMax) } };
  });
}

/** How many of the first pieces fit in one request; at least one. */
function fittingOf(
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
