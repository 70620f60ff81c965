/**
 * The state machine's read-only queries on leases and locks: listing the held locks, checking the
 * status of a client thread's lock requests, and reading the time left on a lease or TTL.
 */

import type { BatchReader } from '../../protocol/batch-reader.ts';
import { deadlineOf, firstDeadlineId } from '../../protocol/entry.ts';
import { type LeaseUpdate, writeLeaseUpdates } from '../../protocol/lease-update.ts';
import { outcome } from '../../protocol/outcome.ts';
import { numbersAsBytes, type ResponseWriter } from '../../protocol/response.ts';
import type { Contents } from '../contents.ts';
import { isLockRequest } from '../leases/lease-row.ts';
import type { LeaseTable } from '../leases/lease-table.ts';
import type { StoreTime } from '../store-time.ts';

/** Responds to `op.locks` with a `LockPage` as JSON. */
export function readLocks(
  { locks }: LeaseTable,
  query: BatchReader,
  response: ResponseWriter,
  rowsWanted: number,
): void {
  response.push(outcome.ok, Buffer.from(JSON.stringify(locks.page(query.argument(0), rowsWanted))));
}

/**
 * Responds to `op.tickets`, with which a thread checks its lock requests. If its counts of requests
 * and of held locks are both right, the response is empty. Otherwise it has the status of each
 * listed request that still exists.
 */
export function readLocalLeases(
  leases: LeaseTable,
  query: BatchReader,
  response: ResponseWriter,
): void {
  const owner = query.key();
  const { localIdCount, held } = leases.countsOf(owner);
  if (localIdCount === query.argument(0) && held === query.argument(1)) {
    response.push(outcome.done);
    return;
  }
  const updates: LeaseUpdate[] = [];
  // The two counts are followed by the ids that the thread gave its requests. An argument past the
  // end reads as 0.
  for (let at = 2; query.argument(at) !== 0; at += 1) {
    const row = leases.byLocalId(owner, query.argument(at));
    if (row !== undefined && isLockRequest(row)) updates.push(leases.locks.updateOf(row));
  }
  response.push(outcome.ok, writeLeaseUpdates(updates));
}

/**
 * Responds to `op.timeLeft` as of `nowMs`, a time on the store's replicated clock. The result is 0
 * only if the lease has expired or does not exist. An id from `firstDeadlineId` up is not a real
 * lease, but encodes the expiry time of a key with a TTL.
 */
export function readTimeLeft(
  leases: LeaseTable,
  nowMs: number,
  query: BatchReader,
  response: ResponseWriter,
): void {
  const id = query.argument(0);
  const lease = id < firstDeadlineId ? leases.get(id) : undefined;
  const endsAtMs = id < firstDeadlineId ? (lease?.endsAtMs ?? 0) : deadlineOf(id);
  const leftMs = Math.min(lease?.ttlMs ?? Number.POSITIVE_INFINITY, endsAtMs - nowMs);
  response.push(outcome.ok, numbersAsBytes(leftMs > 0 ? Math.max(1, Math.floor(leftMs)) : 0));
}

/**
 * Yields chunks of number pairs: the id of each lease and of each key expiry time, and the
 * milliseconds until it expires. A lease whose owner thread is alive has its full TTL left. The
 * store may change between chunks.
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
