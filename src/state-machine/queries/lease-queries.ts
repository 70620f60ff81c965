/** What can be read of leases and locks. */
import { type AnswerWriter, numbersAsBytes } from '../../protocol/answer.js';
import type { BatchReader } from '../../protocol/command.js';
import { deadlineOf, firstDeadlineId } from '../../protocol/entry.js';
import { type LeaseUpdate, writeLeaseUpdates } from '../../protocol/lease-update.js';
import { outcome } from '../../protocol/outcome.js';
import type { Contents } from '../contents.js';
import { isLocalLeaseId } from '../leases/lease-row.js';
import type { LeaseTable } from '../leases/lease-table.js';
import type { StoreTime } from '../store-time.js';

/** Answers `op.locks` with a `LockPage` as JSON. */
export function readLocks(
  { locks }: LeaseTable,
  question: BatchReader,
  answer: AnswerWriter,
  rowsWanted: number,
): void {
  answer.push(
    outcome.ok,
    Buffer.from(JSON.stringify(locks.page(question.argument(0), rowsWanted))),
  );
}

/** Answers `op.localLeaseIds`. */
export function readLocalLeases(
  leases: LeaseTable,
  question: BatchReader,
  answer: AnswerWriter,
): void {
  const owner = question.key();
  const { localLeaseIds, held } = leases.countsOf(owner);
  if (localLeaseIds === question.argument(0) && held === question.argument(1)) {
    answer.push(outcome.done);
    return;
  }
  const updates: LeaseUpdate[] = [];
  for (let at = 2; question.argument(at) !== 0; at += 1) {
    const row = leases.byLocalId(owner, question.argument(at));
    if (row !== undefined && isLocalLeaseId(row)) updates.push(leases.locks.updateOf(row));
  }
  answer.push(outcome.ok, writeLeaseUpdates(updates));
}

/** Answers `op.timeLeft` at a time of the store. It is 0 only for a lease that has ended. */
export function readTimeLeft(
  leases: LeaseTable,
  nowMs: number,
  question: BatchReader,
  answer: AnswerWriter,
): void {
  const id = question.argument(0);
  const lease = id < firstDeadlineId ? leases.get(id) : undefined;
  const endsAtMs = id < firstDeadlineId ? (lease?.endsAtMs ?? 0) : deadlineOf(id);
  const leftMs = Math.min(lease?.ttlMs ?? Number.POSITIVE_INFINITY, endsAtMs - nowMs);
  answer.push(outcome.ok, numbersAsBytes(leftMs > 0 ? Math.max(1, Math.floor(leftMs)) : 0));
}

/**
 * Pairs of numbers: each lease and each deadline, and the ms until it ends. That of a living thread
 * has all its time. The store may change between the pieces.
 */
export function* timesLeft(
  { leases, records }: Contents,
  time: StoreTime,
  rowsWanted: number,
): Generator<Float64Array> {
  const piece: number[] = [];
  const isFull = (id: number, leftMs: number): boolean => piece.push(id, leftMs) >= 2 * rowsWanted;
  for (const { leaseId, ttlMs, endsAtMs } of leases.rows) {
    if (isFull(leaseId, Math.min(ttlMs, endsAtMs - time.nowMs))) {
      yield Float64Array.from(piece.splice(0));
    }
  }
  const { leased } = records;
  for (let id = leased.leaseFrom(firstDeadlineId); id < Infinity; id = leased.leaseFrom(id + 1)) {
    if (isFull(id, Math.floor(deadlineOf(id) - time.nowMs))) {
      yield Float64Array.from(piece.splice(0));
    }
  }
  yield Float64Array.from(piece);
}
