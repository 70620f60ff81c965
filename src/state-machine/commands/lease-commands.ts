/**
 * The state machine's handlers for the commands that open, renew and release leases and locks.
 *
 * A lease is the lifetime of a set of keys. A place in a lock's wait queue is a lease too, and the
 * first one in the queue holds the lock. A lease can have an _owner_, a client thread, and then
 * lasts as long as that thread lives.
 *
 * The owner chooses a _local lease id_ for each of its leases. With that id it can release a lease
 * even if it never received the response, and a duplicate command does not open a second lease.
 */

import type { BatchReader } from '../../protocol/batch-reader.ts';
import { op } from '../../protocol/command.ts';
import { localLeaseState, writeLeaseUpdates } from '../../protocol/lease-update.ts';
import { outcome } from '../../protocol/outcome.ts';
import { numbersAsBytes, type ResponseWriter } from '../../protocol/response.ts';
import { readUtf8 } from '../../protocol/text.ts';
import { endLease } from '../expiry.ts';
import type { LeaseRow, LockRequestRow } from '../leases/lease-row.ts';
import type { LeaseTable } from '../leases/lease-table.ts';
import type { State } from '../state.ts';
import type { Work } from '../work.ts';
import { rejectAsFull } from './quota.ts';
import { admitLease } from './reserve.ts';

/**
 * The cost of handling one lease in steps of the work budget, which limits how long the node works
 * before it pauses (`work.ts`). A step is the cost of one key.
 */
const leaseSteps = 8;

const leaseOps: ReadonlySet<number> = new Set([
  op.lease,
  op.renew,
  op.revoke,
  op.lock,
  op.release,
  op.breakLock,
  op.leave,
]);

export function isLeaseCommand(command: BatchReader): boolean {
  return leaseOps.has(command.op);
}

/**
 * Applies a lease or lock command and appends its outcome, or returns pausable work that does so.
 */
export function applyLeaseCommand(
  state: State,
  command: BatchReader,
  response: ResponseWriter,
): Work | undefined {
  const { leases } = state.contents;
  const { nowMs } = state.time;
  state.budget.spend(leaseSteps);
  const opens = command.op === op.lease || command.op === op.lock;
  if (opens && !admitLease(state, command)) rejectAsFull(state, response);
  else if (command.op === op.lease) openLease(leases, command, nowMs, response);
  else if (command.op === op.lock) joinWaitQueue(state, command, response);
  else if (command.op === op.leave) return leave(state, command, response);
  else if (command.op === op.breakLock) return breakLock(state, command, response);
  else {
    const isByLocalId = command.op === op.release;
    const number = command.argument(0);
    const lease = isByLocalId ? leases.byLocalId(command.key(), number) : leases.get(number);
    if (lease === undefined) response.push(number === 0 ? outcome.done : outcome.leaseEnded);
    else if (command.op !== op.renew) return releaseOne(state, lease, response);
    else {
      leases.renew(nowMs, lease.leaseId, command.key());
      response.push(outcome.done);
    }
  }
  return undefined;
}

/**
 * Applies `op.leave`. If the owner is known to have exited, this removes its sessions and leases.
 * If nobody saw it exit, its leases are orphaned instead, and expire after their TTL.
 */
function* leave(state: State, command: BatchReader, response: ResponseWriter): Work {
  const { leases } = state.contents;
  const rows = leases.of(command.key());
  if (command.argument(0) === 0) {
    state.sessions.endOwner(command.key());
    return yield* releaseAll(state, rows, response);
  }
  // The owner may come back, so its sessions keep their cached responses. The leader starts to
  // monitor it again with its next batch.
  state.sessions.owners.watched.delete(command.key());
  for (const lease of rows) {
    leases.orphan(state.time.nowMs, lease);
    if (state.budget.spend(leaseSteps)) yield;
  }
  response.push(outcome.done);
}

/** Releases one lease. A lease without keys, such as a lock, needs no pausable work. */
function releaseOne(state: State, lease: LeaseRow, response: ResponseWriter): Work | undefined {
  const { records, leases } = state.contents;
  if (records.leased.firstOf(lease.leaseId) !== 0) return releaseAll(state, [lease], response);
  leases.end(lease.leaseId);
  response.push(outcome.done);
  return undefined;
}

function openLease(
  leases: LeaseTable,
  command: BatchReader,
  nowMs: number,
  response: ResponseWriter,
): void {
  const [owner, ttlMs, localLeaseId] = [command.key(), command.argument(0), command.argument(1)];
  const opening = {
    ttlMs,
    owner,
    isOfWrite: false,
    ...(localLeaseId !== 0 && { ticket: localLeaseId }),
  };
  const { leaseId } = leases.byLocalId(owner, localLeaseId) ?? leases.open(nowMs, opening);
  response.push(outcome.done, numbersAsBytes(leaseId));
}

/**
 * Applies `op.lock`: adds the caller to the lock's wait queue. Joining takes a revision, which
 * becomes the fencing token. This keeps tokens higher than those that earlier releases issued.
 */
function joinWaitQueue(
  { contents, time }: State,
  command: BatchReader,
  response: ResponseWriter,
): void {
  const { leases, records } = contents;
  const owner = readUtf8(command.bytes, command.keyEnd, command.valueEnd);
  const localLeaseId = command.argument(1);
  const known = leases.byLocalId(owner, localLeaseId) as LockRequestRow | undefined;
  if (known === undefined) records.revision += 1;
  const row =
    known ??
    leases.open<LockRequestRow>(time.nowMs, {
      ttlMs: command.argument(0),
      owner,
      isOfWrite: false,
      ticket: localLeaseId,
      lock: command.key(),
      token: records.revision,
    });
  response.push(known ? outcome.done : outcome.ok, writeLeaseUpdates([leases.locks.updateOf(row)]));
}

function* breakLock(state: State, command: BatchReader, response: ResponseWriter): Work {
  const { leases } = state.contents;
  const holder = leases.get(leases.locks.holderOf(command.key())) as LockRequestRow | undefined;
  const token = command.argument(0);
  if (holder === undefined || (token !== 0 && token !== holder.token)) {
    response.push(outcome.absent);
    return;
  }
  // Notify the holder of its loss before the next waiter is notified that it has the lock.
  leases.onUpdate?.(holder, localLeaseState.ended);
  yield* releaseAll(state, [holder], response);
}

/** Removes leases and deletes their keys, all in one revision. */
function* releaseAll(
  { contents, budget }: State,
  rows: Iterable<LeaseRow>,
  response: ResponseWriter,
): Work {
  contents.records.revision += 1;
  let hasKeys = false;
  for (const { leaseId } of rows) {
    budget.spend(leaseSteps);
    hasKeys = (yield* endLease(contents, leaseId, budget)) || hasKeys;
  }
  if (!hasKeys) contents.records.revision -= 1;
  response.push(hasKeys ? outcome.ok : outcome.done);
}
