/**
 * A commit: all of its commands are judged first, and then all are done, or none.
 *
 *     op.atomic | locks | other guards | operations | op.once or op.move
 *
 * Each loop returns false if it has to pause, or has come to a span or a move, and goes on at the
 * reader when it is called again. Only then a generator takes over, which is slower.
 */
import { type AnswerWriter, numbersAsBytes } from '../../protocol/answer.js';
import { type BatchReader, commandFlag, op } from '../../protocol/command.js';
import { numberAt } from '../../protocol/number.js';
import { onceNotes } from '../../protocol/once-record.js';
import { type Outcome, outcome } from '../../protocol/outcome.js';
import { type Contents, stateBytesMax } from '../contents.js';
import type { Address } from '../memory/memory.js';
import { explain } from '../queries/explain.js';
import type { State } from '../state.js';
import type { Work } from '../work.js';
import { changeKey, deleteSpan, isNew, isSpanUnchanged, problemWith } from './key-commands.js';
import { type Head, headOf, lengthening, moveKeys } from './move-command.js';
import { isUsed, keepRecord, notes, recordOfFailure, recordOfSuccess } from './once-command.js';
import { answerFull, exceeds, leaseBytes } from './quota.js';
import { addGrowth, admitCommit } from './reserve.js';

/** What is known of the commands so far. */
interface Progress {
  /** Where the reader goes back to, before the first command. */
  readonly place: number;
  readonly commandsLeft: number;
  /** The commands of the batch that come after the commit. */
  readonly othersLeft: number;
  /** No limit of the store is within the reach of this batch. */
  readonly hasCapacity: boolean;
  readonly reserveBytes: number | undefined;
  /** There is no room, unless the reserve has some. */
  needsReserve: boolean;
  /** What the move takes. */
  head: Head | undefined;
  /** New keys. They are counted only if the room may not be enough. */
  added: number;
  problem: Outcome | undefined;
  isLockLost: boolean;
  /** The key of the first check that has failed. */
  failedKey: Address;
  /** The record of that failure. */
  record: Uint8Array | undefined;
  /** Where the answer has the outcome of the whole commit. */
  whole: number;
  isChanged: boolean;
  deleted: number;
  /** What the last increment has come to. */
  total: Buffer | undefined;
}

/**
 * The reader stands at `op.atomic`, and ends at the last command of the commit. If the commit has to
 * pause, this returns the rest of its work.
 */
export function doCommit(state: State, batch: BatchReader, answer: AnswerWriter): Work | undefined {
  const { partCount } = batch;
  const progress = progressOf(batch, state.contents);
  // Only a lack of room can stop a `set` without arguments.
  if (progress.hasCapacity && partCount > 0 && batch.isFollowedBy(op.set, partCount)) {
    state.contents.records.revision += 1;
    answer.push(outcome.ok);
    answer.repeat(outcome.done, partCount);
    return setAll(state, batch, progress) ? undefined : setRest(state, batch, progress);
  }
  if (!evaluate(state, batch, progress)) return evaluateRest(state, batch, answer, progress);
  return carryOut(state, batch, answer, progress);
}

function* setRest(state: State, batch: BatchReader, progress: Progress): Work {
  do yield;
  while (!setAll(state, batch, progress));
}

function* evaluateRest(
  state: State,
  batch: BatchReader,
  answer: AnswerWriter,
  progress: Progress,
): Work {
  const { contents, budget } = state;
  do {
    const looks = batch.op === op.checkSpan && progress.problem === undefined;
    if (looks && !(yield* isSpanUnchanged(contents, batch, budget))) {
      progress.problem = outcome.mismatch;
    }
    if (isMoveOf(batch, progress) && progress.problem === undefined) {
      evaluateMove(contents, batch, progress, yield* headOf(contents, batch, budget));
    }
    if (budget.spend()) yield;
  } while (!evaluate(state, batch, progress));
  const rest = carryOut(state, batch, answer, progress);
  if (rest) yield* rest;
}

/** Does a commit that is judged, or refuses it. */
function carryOut(
  state: State,
  batch: BatchReader,
  answer: AnswerWriter,
  progress: Progress,
): Work | undefined {
  const { place, commandsLeft } = progress;
  batch.returnTo(place, commandsLeft);
  if (progress.needsReserve && progress.problem === undefined) {
    evaluateReserve(state, batch, progress);
    batch.returnTo(place, commandsLeft);
  }
  if (progress.problem !== undefined) return refuseAll(state, batch, answer, progress);
  progress.whole = answer.reserve();
  state.contents.records.revision += 1;
  return change(state, batch, answer, progress)
    ? undefined
    : changeRest(state, batch, answer, progress);
}

function* refuseAll(
  state: State,
  batch: BatchReader,
  answer: AnswerWriter,
  progress: Progress,
): Work {
  if (progress.problem === outcome.full) answerFull(state, answer);
  else answer.push(progress.problem as Outcome);
  while (!refuse(state, batch, answer, progress)) yield;
}

function* changeRest(
  state: State,
  batch: BatchReader,
  answer: AnswerWriter,
  progress: Progress,
): Work {
  const { contents, budget } = state;
  do {
    if (batch.op === op.deleteSpan) {
      const code = yield* deleteSpan(contents, batch, budget);
      progress.deleted += contents.result?.readDoubleLE() ?? 0;
      answer.push(asPart(code, progress), contents.result);
    } else if (isMoveOf(batch, progress) && progress.head) {
      yield* moveKeys(contents, batch, progress.head, budget);
      const code = progress.head.keys.length > 0 ? outcome.ok : outcome.done;
      answer.push(asPart(code, progress), contents.result);
    }
    if (budget.spend()) yield;
  } while (!change(state, batch, answer, progress));
}

function progressOf(atomic: BatchReader, contents: Contents): Progress {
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
    whole: 0,
    isChanged: false,
    deleted: 0,
    total: undefined,
  };
}

function nextPart(batch: BatchReader, { othersLeft }: Progress): boolean {
  return batch.commandsLeft > othersLeft && batch.nextCommand();
}

/** In any other place than the last one, `op.once` does nothing. */
function isOnceOf(batch: BatchReader, { othersLeft }: Progress): boolean {
  return batch.op === op.once && batch.commandsLeft === othersLeft;
}

/** In any other place than the last one, `op.move` is refused. */
function isMoveOf(batch: BatchReader, { othersLeft }: Progress): boolean {
  return batch.op === op.move && batch.commandsLeft === othersLeft;
}

/** Whether the store has room even if each command adds a key, and all bytes are data. */
function hasCapacityFor(batch: BatchReader, { records, keysMax, bytesMax }: Contents): boolean {
  const wanted = records.countedBytes + (batch.batchEnd - batch.batchStart) + leaseBytes;
  return records.size + batch.count <= keysMax && wanted <= Math.min(bytesMax, stateBytesMax);
}

function setAll({ contents, budget }: State, batch: BatchReader, progress: Progress): boolean {
  const { records } = contents;
  while (nextPart(batch, progress)) {
    const { keyStart, keyEnd, valueEnd } = batch;
    records.set(records.keyOf(batch), batch, keyStart, keyEnd, keyEnd, valueEnd, 0);
    if (budget.spend()) return false;
  }
  return true;
}

function evaluate({ contents, budget }: State, batch: BatchReader, progress: Progress): boolean {
  while (nextPart(batch, progress)) {
    if (batch.op === op.checkSpan || isMoveOf(batch, progress)) return false;
    if (isOnceOf(batch, progress)) evaluateOnce(contents, batch, progress);
    // It may stand for `op.once`, so a failed guard is no result either.
    else if (batch.op === op.full) progress.problem = outcome.full;
    else if (progress.problem === undefined) evaluatePart(contents, batch, progress);
    if (budget.spend()) return false;
  }
  return true;
}

function evaluatePart(contents: Contents, part: BatchReader, progress: Progress): void {
  progress.problem = problemWithPart(contents, part, progress.added);
  if (!progress.hasCapacity && isNew(contents, part)) progress.added += 1;
  if (progress.problem === outcome.full) markStoreFull(progress);
  if (progress.problem === undefined) return;
  progress.isLockLost = part.op === op.checkLock;
  if (isCheck(part)) progress.failedKey = contents.keyOf(part);
}

function evaluateMove(
  { records, bytesMax }: Contents,
  move: BatchReader,
  progress: Progress,
  head: Head | undefined,
): void {
  progress.head = head;
  const added = head ? lengthening(move, head) : 0;
  if (head === undefined) progress.problem = outcome.refused;
  else if (head.tooLongBytes > 0) progress.problem = outcome.keyTooLong;
  else if (added > 0 && records.countedBytes + added > Math.min(bytesMax, stateBytesMax)) {
    markStoreFull(progress);
  }
}

/** With a reserve, the verdict waits for the end: a later command may free the room. */
function markStoreFull(progress: Progress): void {
  progress.needsReserve = progress.reserveBytes !== undefined;
  progress.problem = progress.needsReserve ? undefined : outcome.full;
}

function evaluateReserve(state: State, batch: BatchReader, progress: Progress): void {
  const { contents, budget } = state;
  const growth = { bytes: 0, keys: 0, writes: 0 };
  while (nextPart(batch, progress)) {
    addGrowth(growth, contents, batch, progress.head);
    budget.spend();
  }
  if (!admitCommit(state, growth, progress.reserveBytes ?? 0)) progress.problem = outcome.full;
}

/** A repeat gets the first result, whatever has become of the keys since. */
function evaluateOnce(contents: Contents, once: BatchReader, progress: Progress): void {
  const { problem } = progress;
  if (progress.isLockLost) return;
  if (isUsed(contents, once)) progress.problem = outcome.repeated;
  else if (problem === undefined) evaluatePart(contents, once, progress);
  else if (isFailedGuard(problem) && notes(once, onceNotes.failure)) {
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
  return problemWith(contents, part, added) ?? (exceeds(part, contents) ? outcome.full : undefined);
}

function isFailedGuard(problem: Outcome): boolean {
  return problem === outcome.mismatch || problem === outcome.absent;
}

function isCheck(part: BatchReader): boolean {
  return part.op === op.check || part.op === op.checkValue;
}

/** Whoever has failed wants to know what is there now. */
function refuse(
  { contents, time, budget }: State,
  batch: BatchReader,
  answer: AnswerWriter,
  progress: Progress,
): boolean {
  const isRepeat = progress.problem === outcome.repeated;
  while (nextPart(batch, progress)) {
    const isOnce = isOnceOf(batch, progress);
    if (isRepeat ? isOnce : isCheck(batch)) explain(contents, outcome.mismatch, batch, answer);
    else if (isMoveOf(batch, progress) && progress.problem === outcome.keyTooLong) {
      answer.push(outcome.keyTooLong, numbersAsBytes(progress.head?.tooLongBytes ?? 0));
    } else answer.push(problemWith(contents, batch) ?? outcome.refused);
    if (isOnce && progress.problem === outcome.recorded) {
      contents.records.revision += 1;
      keepRecord(contents, batch, time, progress.record);
    }
    if (budget.spend()) return false;
  }
  return true;
}

function change(
  state: State,
  batch: BatchReader,
  answer: AnswerWriter,
  progress: Progress,
): boolean {
  const { contents, time, budget } = state;
  while (nextPart(batch, progress)) {
    if (batch.op === op.deleteSpan || isMoveOf(batch, progress)) return false;
    if (isOnceOf(batch, progress)) {
      keepRecord(contents, batch, time, completed(batch, progress));
      answer.push(asPart(outcome.ok, progress));
    } else {
      const code = changeKey(contents, batch, time);
      progress.total = contents.result ?? progress.total;
      answer.push(asPart(code, progress), contents.result);
    }
    if (budget.spend()) return false;
  }
  if (!progress.isChanged) contents.records.revision -= 1;
  answer.fill(progress.whole, progress.isChanged ? outcome.ok : outcome.done);
  return true;
}

/** `undefined` if the record that the client has sent says all. */
function completed(once: BatchReader, { deleted, total }: Progress): Uint8Array | undefined {
  if (notes(once, onceNotes.deleted)) return recordOfSuccess(once, deleted);
  if (total === undefined || !notes(once, onceNotes.total)) return undefined;
  return recordOfSuccess(once, numberAt(total, 0, total.length) ?? 0);
}

/** Together the commands take one revision, and only the first outcome says so. */
function asPart(code: Outcome, progress: Progress): Outcome {
  if (code !== outcome.ok) return code;
  progress.isChanged = true;
  return outcome.done;
}
