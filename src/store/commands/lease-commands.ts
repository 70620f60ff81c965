/**
 * What the commands for leases and locks do, and what can be read of them.
 *
 * A thread names each of its leases and places in a line by a ticket. So it can end one whose
 * answer it never got, and a repeated command opens no second one.
 */
import { type AnswerWriter, numbersAsBytes } from '../../protocol/answer.js';
import { type BatchReader, op } from '../../protocol/command.js';
import { deadlineOf, firstDeadlineId } from '../../protocol/entry.js';
import { outcome } from '../../protocol/outcome.js';
import { type TicketUpdate, ticketState, writeTicketUpdates } from '../../protocol/ticket.js';
import type { Contents } from '../contents.js';
import type { LeaseRow, LeaseTable } from '../leases/lease-table.js';
import { isTicket, type TicketRow } from '../leases/lock-table.js';
import type { StoreTime } from '../store-time.js';
import type { Budget, Work } from '../work.js';

interface Target {
  readonly contents: Contents;
  readonly time: StoreTime;
  readonly budget: Budget;
}

/** A lease or a ticket costs about as much as so many keys. */
const leaseSteps = 8;
/** Locks in one page of their list, and leases in one piece of theirs. */
const rowsWanted = 2_000;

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
  target: Target,
  command: BatchReader,
  answer: AnswerWriter,
): Work | undefined {
  const { leases } = target.contents;
  const { nowMs } = target.time;
  target.budget.spend(leaseSteps);
  if (command.op === op.lease) openLease(leases, command, nowMs, answer);
  else if (command.op === op.lock) joinLine(target, command, answer);
  else if (command.op === op.leave) return end(target, leases.of(command.key()), answer);
  else if (command.op === op.breakLock) return breakLock(target, command, answer);
  else {
    const isByTicket = command.op === op.release;
    const number = command.argument(0);
    const lease = isByTicket ? leases.byTicket(command.key(), number) : leases.get(number);
    if (lease !== undefined && command.op !== op.renew) return end(target, [lease], answer);
    if (lease !== undefined) leases.renew(nowMs, lease.leaseId, command.key());
    answer.push(lease === undefined && number !== 0 ? outcome.leaseEnded : outcome.done);
  }
  return undefined;
}

function openLease(
  leases: LeaseTable,
  command: BatchReader,
  nowMs: number,
  answer: AnswerWriter,
): void {
  const [owner, ttlMs, ticket] = [command.key(), command.argument(0), command.argument(1)];
  const opening = { ttlMs, owner, isOfWrite: false, ...(ticket !== 0 && { ticket }) };
  const { leaseId } = leases.byTicket(owner, ticket) ?? leases.open(nowMs, opening);
  answer.push(outcome.done, numbersAsBytes(leaseId));
}

/**
 * A place in a line takes a revision as its token. So tokens rise above those of earlier releases.
 */
function joinLine({ contents, time }: Target, command: BatchReader, answer: AnswerWriter): void {
  const { leases, records } = contents;
  const owner = command.bytes.toString('utf8', command.keyEnd, command.valueEnd);
  const ticket = command.argument(1);
  const known = leases.byTicket(owner, ticket) as TicketRow | undefined;
  if (known === undefined) records.revision += 1;
  const row =
    known ??
    leases.open<TicketRow>(time.nowMs, {
      ttlMs: command.argument(0),
      owner,
      isOfWrite: false,
      ticket,
      lock: command.key(),
      token: records.revision,
    });
  answer.push(known ? outcome.done : outcome.ok, writeTicketUpdates([newsOf(leases, row)]));
}

function* breakLock(target: Target, command: BatchReader, answer: AnswerWriter): Work {
  const { leases } = target.contents;
  const holder = leases.get(leases.locks.holderOf(command.key())) as TicketRow | undefined;
  const token = command.argument(0);
  if (holder === undefined || (token !== 0 && token !== holder.token)) {
    answer.push(outcome.absent);
    return;
  }
  // The holder hears of it before the next one.
  leases.onUpdate?.(holder, ticketState.ended);
  yield* end(target, [holder], answer);
}

/** Ends leases in one revision. */
function* end({ contents, budget }: Target, rows: Iterable<LeaseRow>, answer: AnswerWriter): Work {
  contents.records.revision += 1;
  let hasKeys = false;
  for (const { leaseId } of rows) {
    budget.spend(leaseSteps);
    hasKeys = (yield* contents.endLease(leaseId, budget)) || hasKeys;
  }
  if (!hasKeys) contents.records.revision -= 1;
  answer.push(hasKeys ? outcome.ok : outcome.done);
}

/** Answers `op.locks` with a `LockPage` as JSON. */
export function readLocks(
  { locks }: LeaseTable,
  question: BatchReader,
  answer: AnswerWriter,
): void {
  answer.push(
    outcome.ok,
    Buffer.from(JSON.stringify(locks.page(question.argument(0), rowsWanted))),
  );
}

/** Answers `op.tickets`. */
export function readTickets(leases: LeaseTable, question: BatchReader, answer: AnswerWriter): void {
  const owner = question.key();
  const { tickets, held } = leases.countsOf(owner);
  if (tickets === question.argument(0) && held === question.argument(1)) {
    answer.push(outcome.done);
    return;
  }
  const news: TicketUpdate[] = [];
  for (let at = 2; question.argument(at) !== 0; at += 1) {
    const row = leases.byTicket(owner, question.argument(at));
    if (row !== undefined && isTicket(row)) news.push(newsOf(leases, row));
  }
  answer.push(outcome.ok, writeTicketUpdates(news));
}

/**
 * Pairs of numbers: each lease and each deadline, and the ms until it ends. That of a living thread
 * has all its time. The store may change between the pieces.
 */
export function* timesLeft(
  { leases, records }: Contents,
  time: StoreTime,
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

function newsOf({ locks }: LeaseTable, row: TicketRow): TicketUpdate {
  const state = locks.isHolder(row) ? ticketState.held : ticketState.waiting;
  return { ticket: row.ticket ?? 0, token: row.token, state };
}
