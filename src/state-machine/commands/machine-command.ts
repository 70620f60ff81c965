/**
 * Applies commands for custom (user-supplied) state machines.
 *
 * A command without an idempotency key is a single `op.command`. With a key (a _keyed_ command), it
 * is a group of three operations, and its result is stored in an idempotency record so that a retry
 * gets the same result. The three have these outcomes:
 *
 *                 op.atomic              op.command       op.once
 *     applied     ok                     its result       done
 *     it threw    recorded               failed           done
 *     a retry     repeated, revision     refused          done, the record
 *     otherwise   the reason             refused          refused
 *
 * A thrown error is recorded too. The CLI replays a log without the code of its state machines, so
 * it cannot know which commands threw, and yet it must arrive at the same revisions as the
 * application. For the same reason, only the leader counts the bytes of these records
 * (`replica/store-limit.ts`).
 */

import type { BatchReader } from '../../protocol/batch-reader.ts';
import { bufferOf } from '../../protocol/bytes.ts';
import { commandFlag, op } from '../../protocol/command.ts';
import { submitRules } from '../../protocol/custom-machine.ts';
import { outcome } from '../../protocol/outcome.ts';
import { numbersAsBytes, type ResponseWriter } from '../../protocol/response.ts';
import { revisionOf } from '../keys/version.ts';
import { type CommandResult, commandResult } from '../machine-results.ts';
import { firstUseInRecord, firstUseInSession } from '../replay/once-sessions.ts';
import type { State } from '../state.ts';
import { loggedMachine } from './logged-machine.ts';
import { recordOfSuccess, storedIn, storeRecord } from './once-command.ts';
import { exceedsQuota, rejectAsFull } from './quota.ts';

/**
 * The cost of a thrown error in steps of the work budget, which limits how long the node works
 * before it pauses (`work.ts`). Formatting a stack trace is slow, and a burst of errors must not
 * delay heartbeats.
 */
const causeSteps = 64;
const dayMs = 86_400_000;

/**
 * Returns whether the reader is at the `op.atomic` that begins a command with an idempotency key.
 */
export function isIdempotentCommand(call: BatchReader): boolean {
  if (call.op !== op.atomic || call.nextOp !== op.command) return false;
  return call.format >= submitRules && call.partCount === 2;
}

/**
 * Returns whether this call to a custom state machine may have a result as long as a value. The
 * client of such a call also understands error details (causes) and partly deferred batches.
 */
export function hasLongResult(call: BatchReader): boolean {
  if (call.op === op.atomic) return isIdempotentCommand(call);
  return call.op === op.command && call.format >= submitRules && call.has(commandFlag.hasArguments);
}

/** Applies a single `op.command`, and appends its outcome and result to the response. */
export function applyMachineCommand(
  state: State,
  command: BatchReader,
  index: number,
  response: ResponseWriter,
): void {
  pushResult(
    state,
    response,
    firstUseInRecord(state, command) ?? apply(state, command, index, response),
  );
}

/**
 * Applies a command with an idempotency key. The reader starts at `op.atomic`, and ends at
 * `op.once`.
 */
export function applyIdempotentCommand(
  state: State,
  batch: BatchReader,
  index: number,
  response: ResponseWriter,
): void {
  const { place, commandsLeft } = batch;
  const end = response.count + 3;
  if (mayApply(state, batch, response)) {
    batch.returnTo(place, commandsLeft);
    applyAndRecord(state, batch, index, response);
  }
  response.repeat(outcome.refused, end - response.count);
}

/**
 * Returns whether a keyed command may be applied. If not, this appends the reason to the response.
 * The leader may have replaced `op.once` with `op.full`.
 */
function mayApply(state: State, batch: BatchReader, response: ResponseWriter): boolean {
  const { contents } = state;
  const { records } = contents;
  batch.nextCommand();
  const isTooLong = exceedsQuota(batch, contents);
  batch.nextCommand();
  if (batch.op === op.once) {
    if (respondToRetry(state, batch, response)) return false;
    const isFull = contents.quota.isOverdrawn || records.size >= contents.keysMax;
    if (!isTooLong && !isFull) return true;
  }
  rejectAsFull(state, response);
  return false;
}

/**
 * Appends the response to a retry if the idempotency key is already used. Returns false if it is
 * not.
 */
function respondToRetry(state: State, once: BatchReader, response: ResponseWriter): boolean {
  const { records } = state.contents;
  const version = records.newest(records.keyOf(once));
  const first =
    version === 0
      ? firstUseInSession(state, once)
      : { revision: revisionOf(records.memory, version), record: storedIn(records, version) };
  if (first?.record) {
    response.push(outcome.repeated, numbersAsBytes(first.revision));
    response.push(outcome.refused);
    response.push(outcome.done, bufferOf(first.record));
  } else if (first) response.push(outcome.respondedLongAgo);
  return first !== undefined;
}

function applyAndRecord(
  state: State,
  batch: BatchReader,
  index: number,
  response: ResponseWriter,
): void {
  const { contents, time } = state;
  batch.nextCommand();
  const result = apply(state, batch, index, response);
  const { code } = result;
  const bytes = result.bytes?.subarray(0, result.byteLength);
  batch.nextCommand();
  if (bytes === undefined) {
    response.push(code);
    return;
  }
  contents.records.revision += 1;
  contents.copiedBytes += bytes.length;
  // By default, the key is kept for a day, or for `sessionTtlMs` if that is longer.
  const ttlMs = batch.argument(0) || Math.max(dayMs, state.settings.sessionTtlMs);
  storeRecord(contents, batch, time, recordOfSuccess(batch, [index, code, bytes]), ttlMs);
  response.push(code === outcome.failed ? outcome.recorded : outcome.ok);
  pushResult(state, response, result);
  response.push(outcome.done);
}

function apply(
  state: State,
  command: BatchReader,
  index: number,
  response: ResponseWriter,
): CommandResult {
  const logged = loggedMachine(state, command.key(), index);
  if (logged === undefined) return commandResult(outcome.refused);
  const isLong = hasLongResult(command);
  const result = logged.host.apply(command, {
    index,
    position: response.count,
    nowMs: state.time.wallClockMs,
    version: logged.version,
    valueBytesMax: isLong ? command.argument(0) : 0,
  });
  return isLong ? result : { ...result, thrown: undefined };
}

function pushResult(
  { budget }: State,
  response: ResponseWriter,
  { code, bytes, byteLength, thrown }: CommandResult,
): void {
  if (thrown !== undefined) response.addCause(thrown);
  response.push(code, bytes, 0, byteLength);
  // Copying a KiB costs about one budget step.
  budget.spend(thrown === undefined ? byteLength >>> 10 : causeSteps);
}
