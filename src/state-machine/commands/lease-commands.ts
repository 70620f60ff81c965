/**
 * What the commands for leases and locks do.
 *
 * A thread names each of its leases and places in a line by a ticket. So it can end one whose
 * answer it never got, and a repeated command opens no second one.
 */
import { type AnswerWriter, numbersAsBytes } from '../../protocol/answer.js';
import { type BatchReader, op } from '../../protocol/command.js';
import { localLeaseState, writeLeaseUpdates } from '../../protocol/lease-update.js';
import { outcome } from '../../protocol/outcome.js';
import { readUtf8 } from '../../protocol/text.js';
import { endLease } from '../expiry.js';
import type { LeaseRow, LocalLeaseRow } from '../leases/lease-row.js';
import type { LeaseTable } from '../leases/lease-table.js';
import type { State } from '../state.js';
import type { Work } from '../work.js';
import { answerFull } from './quota.js';
import { admitLease } from './reserve.js';

/** A lease or a ticket costs about as much as so many keys. */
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

export function isForLeases(command: BatchReader): boolean {
  return leaseOps.has(command.op);
}

/** Does the command and answers it, or returns that work. */
export function doForLeases(
  state: State,
  command: BatchReader,
  answer: AnswerWriter,
): Work | undefined {
  const { leases } = state.contents;
  const { nowMs } = state.time;
  state.budget.spend(leaseSteps);
  const opens = command.op === op.lease || command.op === op.lock;
  if (opens && !admitLease(state, command)) answerFull(state, answer);
  else if (command.op === op.lease) openLease(leases, command, nowMs, answer);
  else if (command.op === op.lock) joinLine(state, command, answer);
  else if (command.op === op.leave) return leave(state, command, answer);
  else if (command.op === op.breakLock) return breakLock(state, command, answer);
  else {
    const isByLocalId = command.op === op.release;
    const number = command.argument(0);
    const lease = isByLocalId ? leases.byLocalId(command.key(), number) : leases.get(number);
    if (lease === undefined) answer.push(number === 0 ? outcome.done : outcome.leaseEnded);
    else if (command.op !== op.renew) return endOne(state, lease, answer);
    else {
      leases.renew(nowMs, lease.leaseId, command.key());
      answer.push(outcome.done);
    }
  }
  return undefined;
}

function* leave(state: State, command: BatchReader, answer: AnswerWriter): Work {
  const { leases } = state.contents;
  const rows = leases.of(command.key());
  if (command.argument(0) === 0) {
    state.sessions.endOwner(command.key());
    return yield* end(state, rows, answer);
  }
  // It may come back, so it keeps its answers. Its next batch has it watched again.
  state.sessions.owners.watched.delete(command.key());
  for (const lease of rows) {
    leases.orphan(state.time.nowMs, lease);
    if (state.budget.spend(leaseSteps)) yield;
  }
  answer.push(outcome.done);
}

/** A lease without keys, as a lock is, ends at once. */
function endOne(state: State, lease: LeaseRow, answer: AnswerWriter): Work | undefined {
  const { records, leases } = state.contents;
  if (records.leased.firstOf(lease.leaseId) !== 0) return end(state, [lease], answer);
  leases.end(lease.leaseId);
  answer.push(outcome.done);
  return undefined;
}

function openLease(
  leases: LeaseTable,
  command: BatchReader,
  nowMs: number,
  answer: AnswerWriter,
): void {
  const [owner, ttlMs, localLeaseId] = [command.key(), command.argument(0), command.argument(1)];
  const opening = {
    ttlMs,
    owner,
    isOfWrite: false,
    ...(localLeaseId !== 0 && { ticket: localLeaseId }),
  };
  const { leaseId } = leases.byLocalId(owner, localLeaseId) ?? leases.open(nowMs, opening);
  answer.push(outcome.done, numbersAsBytes(leaseId));
}

/**
 * A place in a line takes a revision as its token. So tokens rise above those of earlier releases.
 */
function joinLine({ contents, time }: State, command: BatchReader, answer: AnswerWriter): void {
  const { leases, records } = contents;
  const owner = readUtf8(command.bytes, command.keyEnd, command.valueEnd);
  const localLeaseId = command.argument(1);
  const known = leases.byLocalId(owner, localLeaseId) as LocalLeaseRow | undefined;
  if (known === undefined) records.revision += 1;
  const row =
    known ??
    leases.open<LocalLeaseRow>(time.nowMs, {
      ttlMs: command.argument(0),
      owner,
      isOfWrite: false,
      ticket: localLeaseId,
      lock: command.key(),
      token: records.revision,
    });
  answer.push(known ? outcome.done : outcome.ok, writeLeaseUpdates([leases.locks.updateOf(row)]));
}

function* breakLock(state: State, command: BatchReader, answer: AnswerWriter): Work {
  const { leases } = state.contents;
  const holder = leases.get(leases.locks.holderOf(command.key())) as LocalLeaseRow | undefined;
  const token = command.argument(0);
  if (holder === undefined || (token !== 0 && token !== holder.token)) {
    answer.push(outcome.absent);
    return;
  }
  // The holder hears of it before the next one.
  leases.onUpdate?.(holder, localLeaseState.ended);
  yield* end(state, [holder], answer);
}

/** Ends leases in one revision. */
function* end({ contents, budget }: State, rows: Iterable<LeaseRow>, answer: AnswerWriter): Work {
  contents.records.revision += 1;
  let hasKeys = false;
  for (const { leaseId } of rows) {
    budget.spend(leaseSteps);
    hasKeys = (yield* endLease(contents, leaseId, budget)) || hasKeys;
  }
  if (!hasKeys) contents.records.revision -= 1;
  answer.push(hasKeys ? outcome.ok : outcome.done);
}
