/**
 * Dispatches each write command in a log entry to its handler in the store's state machine, by
 * operation code.
 *
 * Every command that changes keys takes exactly one revision, however many keys it changes. A
 * commit (an atomic group of commands) counts as one command. Handlers increment the revision
 * first, and take that back if nothing changed.
 */

import type { BatchReader } from '../../protocol/batch-reader.ts';
import { op } from '../../protocol/command.ts';
import { outcome } from '../../protocol/outcome.ts';
import type { ResponseWriter } from '../../protocol/response.ts';
import { pushFailure } from '../queries/failure-response.ts';
import { adoptImport, stagePart } from '../replay/import-commands.ts';
import type { State } from '../state.ts';
import type { Work } from '../work.ts';
import { setClock } from './clock-commands.ts';
import { applyCommit } from './commit.ts';
import { changeKey, deleteSpan, isKeyCommand, problemWith } from './key-commands.ts';
import { applyLeaseCommand, isLeaseCommand } from './lease-commands.ts';
import {
  applyIdempotentCommand,
  applyMachineCommand,
  isIdempotentCommand,
} from './machine-command.ts';
import { exceedsQuota, rejectAsFull } from './quota.ts';
import { register } from './register-command.ts';
import { skipRevisions } from './revision-skip.ts';

/**
 * Executes the command at the reader's position, and appends its outcome to the response. For a
 * command that may have to pause, this returns pausable work that the caller must run instead.
 * `index` is the log index of the command's entry.
 */
export function applyCommand(
  state: State,
  command: BatchReader,
  index: number,
  response: ResponseWriter,
): Work | undefined {
  const { contents } = state;
  const mayExceed = contents.bytesMax < Number.POSITIVE_INFINITY || command.op === op.full;
  if (mayExceed && exceedsQuota(command, contents)) rejectAsFull(state, response);
  else if (command.op === op.command) applyMachineCommand(state, command, index, response);
  else if (command.op === op.set || isKeyCommand(command))
    applyKeyCommand(state, command, response);
  else if (isIdempotentCommand(command)) applyIdempotentCommand(state, command, index, response);
  else return applyOtherCommand(state, command, index, response);
  return undefined;
}

function applyKeyCommand(state: State, command: BatchReader, response: ResponseWriter): void {
  const { contents, time } = state;
  const problem = problemWith(contents, command);
  if (problem !== undefined) {
    if (problem === outcome.full) rejectAsFull(state, response);
    else pushFailure(contents, problem, command, response);
    return;
  }
  contents.records.revision += 1;
  const code = changeKey(contents, command, time);
  if (code !== outcome.ok) contents.records.revision -= 1;
  response.push(code, contents.result);
}

function applyOtherCommand(
  state: State,
  command: BatchReader,
  index: number,
  response: ResponseWriter,
): Work | undefined {
  if (isLeaseCommand(command)) return applyLeaseCommand(state, command, response);
  if (command.op === op.atomic) return applyCommit(state, command, response);
  if (command.op === op.deleteSpan) return applyDeleteSpan(state, command, response);
  if (command.op === op.clock || command.op === op.calendar)
    return setClock(state, command, response);
  if (command.op === op.adopt) return adoptImport(state, command, index, response);
  if (command.op === op.skip && command.clientId === 0) return skip(state, command, response);
  const { contents, time } = state;
  if (command.op === op.register && command.clientId === 0) register(state, command, response);
  else if (command.op === op.claim) response.push(outcome.claimed);
  else if (command.op === op.stage) response.push(stagePart(contents, command, time.nowMs));
  else if (command.op === op.limit) setLimit(state, command, response);
  else if (command.op === op.deferral && command.clientId === 0) {
    state.deferrals.confirm(command);
    response.push(outcome.done);
  } else response.push(outcome.refused);
  return undefined;
}

function* applyDeleteSpan(
  { contents, budget }: State,
  command: BatchReader,
  response: ResponseWriter,
): Work {
  contents.records.revision += 1;
  const code = yield* deleteSpan(contents, command, budget);
  if (code !== outcome.ok) contents.records.revision -= 1;
  response.push(code, contents.result);
}

function* skip(state: State, command: BatchReader, response: ResponseWriter): Work {
  skipRevisions(state.contents.records, command.argument(0));
  response.push(outcome.done);
  if (command.argument(1) === 1) yield* state.sessions.endAll(() => true, state.budget);
}

function setLimit({ contents }: State, command: BatchReader, response: ResponseWriter): void {
  const [bytesMax = 0, keyBytes = 0, bytesMin = 0] = [0, 1, 2].map((at) => command.argument(at));
  contents.quota = {
    bytesMax,
    keyBytes,
    bytesMin,
    ...(command.argument(3) === 1 && { isOverdrawn: true }),
  };
  response.push(outcome.done);
}
