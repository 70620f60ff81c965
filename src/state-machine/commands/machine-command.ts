/**
 * The command of a custom machine. With an idempotency key it is a commit, with these outcomes:
 *
 *                 op.atomic              op.command       op.once
 *     applied     ok                     its result       done
 *     it threw    recorded               failed           done
 *     a repeat    repeated, revision     refused          done, the record
 *     otherwise   the reason             refused          refused
 *
 * An error is recorded, too. The command line replays a log without the code of its machines, and
 * must arrive at the same revisions.
 *
 * For the same reason, only the leader counts the bytes of these records (`replica/store-limit.ts`).
 */
import { type AnswerWriter, numbersAsBytes } from '../../protocol/answer.js';
import { bufferOf } from '../../protocol/bytes.js';
import { type BatchReader, commandFlag, op } from '../../protocol/command.js';
import { submitRules } from '../../protocol/custom-machine.js';
import { outcome } from '../../protocol/outcome.js';
import { revisionOf } from '../keys/version.js';
import { type CommandResult, commandResult } from '../machine-host.js';
import type { State } from '../state.js';
import { loggedMachine } from './logged-machine.js';
import { keepRecord, recordOfSuccess, storedIn } from './once-command.js';
import { firstUseInRecord, firstUseInSession } from './once-sessions.js';
import { answerFull, exceeds } from './quota.js';

/** Formatting a stack is slow, and a burst of errors must not hold the heartbeats up. */
const causeSteps = 64;
const dayMs = 86_400_000;

export function isKeyedCommand(call: BatchReader): boolean {
  if (call.op !== op.atomic || call.nextOp !== op.command) return false;
  return call.format >= submitRules && call.partCount === 2;
}

/** The client of such a call also understands causes, and a batch that is deferred in part. */
export function hasLongResult(call: BatchReader): boolean {
  if (call.op !== op.command) return isKeyedCommand(call);
  return call.format >= submitRules && call.has(commandFlag.hasArguments);
}

export function doForMachine(
  state: State,
  command: BatchReader,
  index: number,
  answer: AnswerWriter,
): void {
  pushResult(
    state,
    answer,
    firstUseInRecord(state, command) ?? apply(state, command, index, answer),
  );
}

/** The reader stands at `op.atomic`, and ends at `op.once`. */
export function doKeyedCommand(
  state: State,
  batch: BatchReader,
  index: number,
  answer: AnswerWriter,
): void {
  const { place, commandsLeft } = batch;
  const end = answer.count + 3;
  if (mayApply(state, batch, answer)) {
    batch.returnTo(place, commandsLeft);
    applyAndRecord(state, batch, index, answer);
  }
  answer.repeat(outcome.refused, end - answer.count);
}

/** If not, the answer says why. The leader may have put `op.full` in the place of `op.once`. */
function mayApply(state: State, batch: BatchReader, answer: AnswerWriter): boolean {
  const { contents } = state;
  const { records } = contents;
  batch.nextCommand();
  const isTooLong = exceeds(batch, contents);
  batch.nextCommand();
  if (batch.op === op.once) {
    if (answerRepeat(state, batch, answer)) return false;
    const isFull = contents.quota.isOverdrawn || records.size >= contents.keysMax;
    if (!isTooLong && !isFull) return true;
  }
  answerFull(state, answer);
  return false;
}

/** False if the key is unused. */
function answerRepeat(state: State, once: BatchReader, answer: AnswerWriter): boolean {
  const { records } = state.contents;
  const version = records.newest(records.keyOf(once));
  const first =
    version === 0
      ? firstUseInSession(state, once)
      : { revision: revisionOf(records.memory, version), record: storedIn(records, version) };
  if (first?.record) {
    answer.push(outcome.repeated, numbersAsBytes(first.revision));
    answer.push(outcome.refused);
    answer.push(outcome.done, bufferOf(first.record));
  } else if (first) answer.push(outcome.answeredLongAgo);
  return first !== undefined;
}

function applyAndRecord(
  state: State,
  batch: BatchReader,
  index: number,
  answer: AnswerWriter,
): void {
  const { contents, time } = state;
  batch.nextCommand();
  const result = apply(state, batch, index, answer);
  const { code } = result;
  const bytes = result.bytes?.subarray(0, result.byteLength);
  batch.nextCommand();
  if (bytes === undefined) {
    answer.push(code);
    return;
  }
  contents.records.revision += 1;
  contents.copiedBytes += bytes.length;
  // Programs of earlier releases raise `sessionTtlMs` to keep the keys of their commands for longer.
  const ttlMs = batch.argument(0) || Math.max(dayMs, state.settings.sessionTtlMs);
  keepRecord(contents, batch, time, recordOfSuccess(batch, [index, code, bytes]), ttlMs);
  answer.push(code === outcome.failed ? outcome.recorded : outcome.ok);
  pushResult(state, answer, result);
  answer.push(outcome.done);
}

function apply(
  state: State,
  command: BatchReader,
  index: number,
  answer: AnswerWriter,
): CommandResult {
  const logged = loggedMachine(state, command.key(), index);
  if (logged === undefined) return commandResult(outcome.refused);
  const isLong = hasLongResult(command);
  const result = logged.host.do(command, {
    index,
    position: answer.count,
    nowMs: state.time.calendarMs,
    version: logged.version,
    valueBytesMax: isLong ? command.argument(0) : 0,
  });
  return isLong ? result : { ...result, thrown: undefined };
}

function pushResult(
  { budget }: State,
  answer: AnswerWriter,
  { code, bytes, byteLength, thrown }: CommandResult,
): void {
  if (thrown !== undefined) answer.addCause(thrown);
  answer.push(code, bytes, 0, byteLength);
  // Copying a KiB takes about as long as a step.
  budget.spend(thrown === undefined ? byteLength >>> 10 : causeSteps);
}
