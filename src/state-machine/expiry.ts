/**
 * Where keys, leases and imports expire. Each batch has the time of its leader, and what is due by
 * then ends before the first command of the batch. So all replicas end it at the same entry. If
 * nobody writes, the leader proposes an empty batch (`replica/leases/lease-expiry.ts`).
 */
import { firstDeadlineId } from '../protocol/entry.js';
import type { Contents } from './contents.js';
import type { State } from './state.js';
import type { Budget, Work } from './work.js';

/** When the next lease, key or import ends; Infinity if none does. */
export function nextEndMs({ leases, records, staged }: Contents): number {
  return Math.min(leases.nextEndMs, records.leased.nextDeadlineMs, staged?.endsAtMs ?? Infinity);
}

/**
 * Ends what is due. Each lease with keys takes a revision, and so does each key with a deadline.
 */
export function* expire({ contents, time, budget }: State): Work {
  const { records, leases, staged } = contents;
  const { nowMs } = time;
  if (staged !== undefined && staged.endsAtMs <= nowMs) contents.staged = undefined;
  for (let id = leases.due(nowMs); id !== undefined; id = leases.due(nowMs)) {
    records.revision += 1;
    if (!(yield* endLease(contents, id, budget))) records.revision -= 1;
  }
  while (records.leased.nextDeadlineMs <= nowMs) {
    records.revision += 1;
    records.delete(records.leased.firstFrom(firstDeadlineId));
    if (budget.spend(2)) yield;
  }
}

/** Ends a lease, and deletes its keys in their order. True if it had any. */
export function* endLease(
  { records, leases }: Contents,
  leaseId: number,
  budget: Budget,
): Work<boolean> {
  leases.end(leaseId);
  let key = records.leased.firstOf(leaseId);
  const hasKeys = key !== 0;
  for (; key !== 0; key = records.leased.firstOf(leaseId)) {
    records.delete(key);
    if (budget.spend(2)) yield;
  }
  if (budget.spend()) yield;
  return hasKeys;
}
