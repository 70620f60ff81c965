/**
 * Expires the store's leases, keys with a TTL, and abandoned imports.
 *
 * Each batch in the log carries the leader's timestamp, and whatever is due by that time expires
 * before the batch's first command runs. All replicas therefore expire it at the same log entry,
 * whatever their own clocks say. If no client writes, the leader proposes an empty batch to advance
 * the time (`replica/leases/lease-expiry.ts`).
 */
import { firstDeadlineId } from '../protocol/entry.ts';
import type { Contents } from './contents.ts';
import type { State } from './state.ts';
import type { Budget, Work } from './work.ts';

/**
 * Returns the store time at which the next lease, key or import expires, or Infinity if none will.
 */
export function nextExpiryMs({ leases, records, staged }: Contents): number {
  return Math.min(leases.nextExpiryMs, records.leased.nextDeadlineMs, staged?.endsAtMs ?? Infinity);
}

/**
 * Expires everything that is due at the current store time. Each lease that has keys takes one
 * revision, and so does each key with a TTL. The generator pauses whenever the node's work budget
 * for this loop iteration runs out (`work.ts`).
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

/** Removes a lease and deletes its keys in key order. Returns true if it had any keys. */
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
