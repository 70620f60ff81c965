/**
 * Applies a _commit_ in the store's state machine: a group of guards (conditions) and write
 * operations that take effect atomically, in one revision. Transactions and conditional writes
 * reach the log in this form, which is unrelated to committing a Raft entry.
 *
 *     op.atomic | lock guards | other guards | operations | op.once or op.move
 *
 * A first pass (`evaluate`) checks all commands without changing anything. A second pass then
 * either applies all of them (`applyCommands`) or rejects all of them (`rejectCommands`). The
 * response has one outcome for the whole commit, followed by one for each command. `op.once` makes
 * the commit idempotent (`once-command.ts`), and `op.move` renames keys (`move-command.ts`).
 *
 * Each pass is a plain loop. It returns false if it has to pause or has reached a key range or a
 * move, and continues at the reader's position when it is called again. Only then does a generator
 * take over, because generators are slower.
 */

import type { BatchReader } from '../../protocol/batch-reader.ts';
import { commandFlag, op } from '../../protocol/command.ts';
import { numberAt } from '../../protocol/number.ts';
import { onceFlags } from '../../protocol/once-record.ts';
import { type Outcome, outcome } from '../../protocol/outcome.ts';
import { numbersAsBytes, type ResponseWriter } from '../../protocol/response.ts';
import { type Contents, stateBytesMax } from '../contents.ts';
import type { Address } from '../memory/memory.ts';
import { pushFailure } from '../queries/failure-response.ts';
import type { State } from '../state.ts';
import type { Work } from '../work.ts';
import { changeKey, createsKey, deleteSpan, isSpanUnchanged, problemWith } from './key-commands.ts';
import { addedKeyBytes, type MoveSelection, moveKeys, selectKeysToMove } from './move-command.ts';
import {
  isUsed,
  recordOfFailure,
  recordOfSuccess,
  storeRecord,
  wantsDetail,
} from './once-command.ts';
import { exceedsQuota, leaseBytes, rejectAsFull } from './quota.ts';
import { addGrowth, admitCommit } from './reserve.ts';

/** The state of one commit, carried across passes and pauses. */
interface CommitProgress {
  /** The reader's position before the first command, to which it returns for each pass. */
  readonly place: number;
  readonly commandsLeft: number;
  /** The number of commands in the batch that follow the commit. */
  readonly othersLeft: number;
  /** True if this batch cannot reach any limit of the store. */
  readonly hasCapacity: boolean;
  readonly reserveBytes: number | undefined;
  /** True if the store is full, so that the commit can succeed only by using reserved space. */
  needsReserve: boolean;
  /** The keys selected by the commit's `op.move`, if it has one. */
  head: MoveSelection | undefined;
  /** The number of new keys so far. Counted only if the store may run out of space. */
  added: number;
  /** The outcome with which the commit is rejected, or `undefined` if nothing has failed so far. */
  problem: Outcome | undefined;
  isLockLost: boolean;
  /** The key of the first guard that failed. */
  failedKey: Address;
  /** The idempotency record that describes that failure. */
  record: Uint8Array | undefined;
  /** The position in the response that is reserved for the outcome of the whole commit. */
  commitOutcomeAt: number;
  isChanged: boolean;
  deleted: number;
  /** The encoded result of the last increment. */
  total: Buffer | undefined;
}

/**
 * Applies or rejects a commit. The reader starts at `op.atomic`, and ends at the commit's last
 * command. If the commit has to pause, this returns the remaining work.
 */
export function applyCommit(
  state: State,
  batch: BatchReader,
  response: ResponseWriter,
): Work | undefined {
  const { partCount } = batch;
  const progress = progressOf(batch, state.contents);
  evaluateChecks(state, batch, progress);
  const restCount = batch.commandsLeft - progress.othersLeft;
  const maySet = progress.problem === undefined && progress.hasCapacity;
  // Fast path if the rest are plain `set` commands, which only a lack of space could stop.
  if (maySet && restCount > 0 && batch.isFollowedBy(op.set, restCount)) {
    state.contents.records.revision += 1;
    response.push(outcome.ok);
    response.repeat(outcome.done, partCount);
    return setAll(state, batch, progress) ? undefined : setRest(state, batch, progress);
  }
  if (!evaluate(state, batch, progress)) return evaluateRest(state, batch, response, progress);
  return applyOrReject(state, batch, response, progress);
}

function* setRest(state: State, batch: BatchReader, progress: CommitProgress): Work {
  do yield;
  while (!setAll(state, batch, progress));
}

function* evaluateRest(
  state: State,
  batch: BatchReader,
  response: ResponseWriter,
  progress: CommitProgress,
): Work {
  const { contents, budget } = state;
  do {
    const checksSpan = batch.op === op.checkSpan && progress.problem === undefined;
    if (checksSpan && !(yield* isSpanUnchanged(contents, batch, budget))) {
      progress.problem = outcome.mismatch;
    }
    if (isMoveOf(batch, progress) && progress.problem === undefined) {
      evaluateMove(contents, batch, progress, yield* selectKeysToMove(contents, batch, budget));
    }
    if (budget.spend()) yield;
  } while (!evaluate(state, batch, progress));
  const rest = applyOrReject(state, batch, response, progress);
  if (rest) yield* rest;
}

/** Applies or rejects a commit that has been evaluated. */
function applyOrReject(
  state: State,
  batch: BatchReader,
  response: ResponseWriter,
  progress: CommitProgress,
): Work | undefined {
  const { place, commandsLeft } = progress;
  batch.returnTo(place, commandsLeft);
  if (progress.needsReserve && progress.problem === undefined) {
    evaluateReserve(state, batch, progress);
    batch.returnTo(place, commandsLeft);
  }
  if (progress.problem !== undefined) return rejectAll(state, batch, response, progress);
  progress.commitOutcomeAt = response.reserve();
  state.contents.records.revision += 1;
  return applyCommands(state, batch, response, progress)
    ? undefined
    : applyRest(state, batch, response, progress);
}

function* rejectAll(
  state: State,
  batch: BatchReader,
  response: ResponseWriter,
  progress: CommitProgress,
): Work {
  state.hasLostLock = progress.isLockLost;
  if (progress.problem === outcome.full) rejectAsFull(state, response);
  else response.push(progress.problem as Outcome);
  while (!rejectCommands(state, batch, response, progress)) yield;
}

function* applyRest(
  state: State,
  batch: BatchReader,
  response: ResponseWriter,
  progress: CommitProgress,
): Work {
  const { contents, budget } = state;
  do {
    if (batch.op === op.deleteSpan) {
      const code = yield* deleteSpan(contents, batch, budget);
      progress.deleted += contents.result?.readDoubleLE() ?? 0;
      response.push(asPart(code, progress), contents.result);
    } else if (isMoveOf(batch, progress) && progress.head) {
      yield* moveKeys(contents, batch, progress.head, budget);
      const code = progress.head.keys.length > 0 ? outcome.ok : outcome.done;
      response.push(asPart(code, progress), contents.result);
    }
    if (budget.spend()) yield;
  } while (!applyCommands(state, batch, response, progress));
}

function progressOf(atomic: BatchReader, contents: Contents): CommitProgress {
  const { reserveBytes } = atomic;
  const needsReserve = reserveBytes !== undefined && atomic.has(commandFlag.isFull);
  return {
    place: atomic.place,
    commandsLeft: atomic.commandsLeft,
    othersLeft: atomic.commandsLeft - atomic.partCount,
    hasCapacity: !needsReserve && hasCapacityFor(atomic, contents),
    reserveBytes,
    needsReserve,
    head: undefined,
    added: 0,
    problem: undefined,
    isLockLost: false,
    failedKey: 0,
    record: undefined,
    commitOutcomeAt: 0,
    isChanged: false,
    deleted: 0,
    total: undefined,
  };
}

function nextPart(batch: BatchReader, { othersLeft }: CommitProgress): boolean {
  return batch.commandsLeft > othersLeft && batch.nextCommand();
}

/**
 * Returns whether the reader is at the commit's `op.once`, which does nothing unless it is last.
 */
function isOnceOf(batch: BatchReader, { othersLeft }: CommitProgress): boolean {
  return batch.op === op.once && batch.commandsLeft === othersLeft;
}

/** Returns whether the reader is at the commit's `op.move`, which is rejected unless it is last. */
function isMoveOf(batch: BatchReader, { othersLeft }: CommitProgress): boolean {
  return batch.op === op.move && batch.commandsLeft === othersLeft;
}

/**
 * Returns whether the store has space even in the worst case, in which each command of the batch
 * adds a key and all of the batch's bytes are stored.
 */
function hasCapacityFor(batch: BatchReader, { records, keysMax, bytesMax }: Contents): boolean {
  const wanted = records.countedBytes + (batch.batchEnd - batch.batchStart) + leaseBytes;
  return records.size + batch.count <= keysMax && wanted <= Math.min(bytesMax, stateBytesMax);
}

function setAll(
  { contents, budget }: State,
  batch: BatchReader,
  progress: CommitProgress,
): boolean {
  const { records } = contents;
  while (nextPart(batch, progress)) {
    const { keyStart, keyEnd, valueEnd } = batch;
    records.set(records.keyOf(batch), batch, keyStart, keyEnd, keyEnd, valueEnd, 0);
    if (budget.spend()) return false;
  }
  return true;
}

/** Begins the first pass, and stops before the first command that is not an `op.check`. */
function evaluateChecks(
  { contents, budget }: State,
  batch: BatchReader,
  progress: CommitProgress,
): void {
  while (batch.commandsLeft > progress.othersLeft && batch.nextOp === op.check) {
    batch.nextCommand();
    evaluatePart(contents, batch, progress);
    if (progress.problem !== undefined || budget.spend()) return;
  }
}

/** The first pass: checks the commands, and sets `progress.problem` if the commit must fail. */
function evaluate(
  { contents, budget }: State,
  batch: BatchReader,
  progress: CommitProgress,
): boolean {
  while (nextPart(batch, progress)) {
    if (batch.op === op.checkSpan || isMoveOf(batch, progress)) return false;
    if (isOnceOf(batch, progress)) evaluateOnce(contents, batch, progress);
    // The leader may have replaced `op.once` with `op.full`, so this overrides a failed guard too.
    else if (batch.op === op.full) progress.problem = outcome.full;
    else if (progress.problem === undefined) evaluatePart(contents, batch, progress);
    if (budget.spend()) return false;
  }
  return true;
}

function evaluatePart(contents: Contents, part: BatchReader, progress: CommitProgress): void {
  progress.problem = problemWithPart(contents, part, progress.added);
  if (!progress.hasCapacity && createsKey(contents, part)) progress.added += 1;
  if (progress.problem === outcome.full) markStoreFull(progress);
  if (progress.problem === undefined) return;
  progress.isLockLost = part.op === op.checkLock;
  if (isCheck(part)) progress.failedKey = contents.keyOf(part);
}

function evaluateMove(
  { records, bytesMax }: Contents,
  move: BatchReader,
  progress: CommitProgress,
  head: MoveSelection | undefined,
): void {
  progress.head = head;
  const added = head ? addedKeyBytes(move, head) : 0;
  if (head === undefined) progress.problem = outcome.refused;
  else if (head.tooLongBytes > 0) progress.problem = outcome.keyTooLong;
  else if (added > 0 && records.countedBytes + added > Math.min(bytesMax, stateBytesMax)) {
    markStoreFull(progress);
  }
}

/**
 * Records that the store lacks space for a command. With `reserveBytes`, the decision is postponed
 * until the end, because a later command may free enough space.
 */
function markStoreFull(progress: CommitProgress): void {
  progress.needsReserve = progress.reserveBytes !== undefined;
  progress.problem = progress.needsReserve ? undefined : outcome.full;
}

function evaluateReserve(state: State, batch: BatchReader, progress: CommitProgress): void {
  const { contents, budget } = state;
  const growth = { bytes: 0, keys: 0, writes: 0 };
  while (nextPart(batch, progress)) {
    addGrowth(growth, contents, batch, progress.head);
    budget.spend();
  }
  if (!admitCommit(state, growth, progress.reserveBytes ?? 0)) progress.problem = outcome.full;
}

/**
 * Evaluates `op.once`. A retry gets the original result, whatever has happened to the keys since.
 * Only a lost lock takes precedence.
 */
function evaluateOnce(contents: Contents, once: BatchReader, progress: CommitProgress): void {
  const { problem } = progress;
  if (progress.isLockLost) return;
  if (isUsed(contents, once)) progress.problem = outcome.repeated;
  else if (problem === undefined) evaluatePart(contents, once, progress);
  else if (isFailedGuard(problem) && wantsDetail(once, onceFlags.failure)) {
    const record = recordOfFailure(contents, once, progress.failedKey);
    const wanted = contents.records.countedBytes + (record?.length ?? Number.POSITIVE_INFINITY);
    const fits = wanted <= Math.min(contents.bytesMax, stateBytesMax);
    progress.problem =
      problemWithPart(contents, once, 0) ?? (fits ? outcome.recorded : outcome.full);
    progress.record = record;
  }
}

function problemWithPart(
  contents: Contents,
  part: BatchReader,
  added: number,
): Outcome | undefined {
  return (
    problemWith(contents, part, added) ?? (exceedsQuota(part, contents) ? outcome.full : undefined)
  );
}

function isFailedGuard(problem: Outcome): boolean {
  return problem === outcome.mismatch || problem === outcome.absent;
}

function isCheck(part: BatchReader): boolean {
  return part.op === op.check || part.op === op.checkValue;
}

/**
 * The second pass of a failed commit: appends an outcome for each command. A guard's outcome
 * includes the key's current entry, which the client will want to know.
 */
function rejectCommands(
  { contents, time, budget }: State,
  batch: BatchReader,
  response: ResponseWriter,
  progress: CommitProgress,
): boolean {
  const isRepeat = progress.problem === outcome.repeated;
  while (nextPart(batch, progress)) {
    const isOnce = isOnceOf(batch, progress);
    if (isRepeat ? isOnce : isCheck(batch))
      pushFailure(contents, outcome.mismatch, batch, response);
    else if (isMoveOf(batch, progress) && progress.problem === outcome.keyTooLong) {
      response.push(outcome.keyTooLong, numbersAsBytes(progress.head?.tooLongBytes ?? 0));
    } else response.push(problemWith(contents, batch) ?? outcome.refused);
    if (isOnce && progress.problem === outcome.recorded) {
      contents.records.revision += 1;
      storeRecord(contents, batch, time, progress.record);
    }
    if (budget.spend()) return false;
  }
  return true;
}

/** The second pass of a successful commit: applies the commands and appends their outcomes. */
function applyCommands(
  state: State,
  batch: BatchReader,
  response: ResponseWriter,
  progress: CommitProgress,
): boolean {
  const { contents, time, budget } = state;
  while (nextPart(batch, progress)) {
    if (batch.op === op.deleteSpan || isMoveOf(batch, progress)) return false;
    if (isOnceOf(batch, progress)) {
      storeRecord(contents, batch, time, completedRecordOf(batch, progress));
      response.push(asPart(outcome.ok, progress));
    } else {
      const code = changeKey(contents, batch, time);
      progress.total = contents.result ?? progress.total;
      response.push(asPart(code, progress), contents.result);
    }
    if (budget.spend()) return false;
  }
  if (!progress.isChanged) contents.records.revision -= 1;
  response.fill(progress.commitOutcomeAt, progress.isChanged ? outcome.ok : outcome.done);
  return true;
}

/**
 * Returns the idempotency record, completed with the number of deleted keys or the result of the
 * increment. Returns `undefined` if the record that the client sent is already complete.
 */
function completedRecordOf(
  once: BatchReader,
  { deleted, total }: CommitProgress,
): Uint8Array | undefined {
  if (wantsDetail(once, onceFlags.deleted)) return recordOfSuccess(once, deleted);
  if (total === undefined || !wantsDetail(once, onceFlags.total)) return undefined;
  return recordOfSuccess(once, numberAt(total, 0, total.length) ?? 0);
}

/**
 * Returns the outcome to report for one command of a commit. `ok` means that a revision was taken,
 * and all commands share one, so only the commit's own outcome is `ok` and theirs is `done`.
 */
function asPart(code: Outcome, progress: CommitProgress): Outcome {
  if (code !== outcome.ok) return code;
  progress.isChanged = true;
  return outcome.done;
}
