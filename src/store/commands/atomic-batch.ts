/**
 * An atomic batch: all of its commands are judged first, and then all are done, or none.
 *
 * The loops stand outside the generator, where they run faster. Each returns false if it has to
 * pause, and goes on at the reader when it is called again.
 */
import type { AnswerWriter } from '../../protocol/answer.js';
import { type BatchReader, op } from '../../protocol/command.js';
import { type Outcome, outcome } from '../../protocol/outcome.js';
import { type Contents, stateBytesMax } from '../contents.js';
import { explain } from '../queries/explain.js';
import type { State } from '../state.js';
import type { Work } from '../work.js';
import { changeKey, deleteSpan, isNew, problemWith } from './key-commands.js';
import { exceeds, leaseBytes } from './quota.js';

/** What is known of the commands so far. */
interface Progress {
  /** No limit of the store is within the reach of this batch. */
  readonly hasRoom: boolean;
  /** New keys. They are counted only if the room may not be enough. */
  added: number;
  problem: Outcome | undefined;
  isChanged: boolean;
}

/** The reader stands at `op.atomic`, the first command of the batch. */
export function* doAtomically(state: State, batch: BatchReader, answer: AnswerWriter): Work {
  const { contents, budget } = state;
  const { records } = contents;
  const hasRoom = hasRoomFor(batch, contents);
  // Only a lack of room can stop a `set` without arguments.
  if (hasRoom && batch.count > 1 && batch.isFollowedOnlyBy(op.set)) {
    records.revision += 1;
    while (!setAll(state, batch)) yield;
    answer.push(outcome.ok);
    answer.repeat(outcome.done, batch.count - 1);
    return;
  }
  const progress: Progress = { hasRoom, added: 0, problem: undefined, isChanged: false };
  while (!judge(state, batch, progress)) yield;
  batch.rewind();
  batch.nextCommand();
  if (progress.problem !== undefined) {
    answer.push(progress.problem);
    while (!refuse(state, batch, answer)) yield;
    return;
  }
  const whole = answer.reserve();
  records.revision += 1;
  while (!change(state, batch, answer, progress)) {
    if (batch.op === op.deleteSpan) {
      const code = yield* deleteSpan(contents, batch, budget);
      answer.push(asPart(code, progress), contents.result);
    }
    if (budget.spend()) yield;
  }
  if (!progress.isChanged) records.revision -= 1;
  answer.fill(whole, progress.isChanged ? outcome.ok : outcome.done);
}

/** Whether the store has room even if each command adds a key, and all bytes are data. */
function hasRoomFor(batch: BatchReader, { records, keysMax, bytesMax }: Contents): boolean {
  const wanted = records.byteLength + (batch.batchEnd - batch.batchStart) + leaseBytes;
  return records.size + batch.count <= keysMax && wanted <= Math.min(bytesMax, stateBytesMax);
}

function setAll({ contents: { records }, budget }: State, batch: BatchReader): boolean {
  while (batch.nextCommand()) {
    const { keyStart, keyEnd, valueEnd } = batch;
    records.set(records.keyOf(batch), batch, keyStart, keyEnd, keyEnd, valueEnd, 0);
    if (budget.spend()) return false;
  }
  return true;
}

function judge({ contents, budget }: State, batch: BatchReader, progress: Progress): boolean {
  while (batch.nextCommand()) {
    progress.problem ??= problemWith(contents, batch, progress.added);
    if (exceeds(batch, contents)) progress.problem ??= outcome.full;
    if (!progress.hasRoom && isNew(contents, batch)) progress.added += 1;
    if (budget.spend()) return false;
  }
  return true;
}

/** Whoever has failed wants to know what is there now. */
function refuse({ contents, budget }: State, batch: BatchReader, answer: AnswerWriter): boolean {
  while (batch.nextCommand()) {
    if (batch.op === op.check) explain(contents, outcome.mismatch, batch, answer);
    else answer.push(problemWith(contents, batch) ?? outcome.refused);
    if (budget.spend()) return false;
  }
  return true;
}

/** It also stops at `op.deleteSpan`, which is work of its own. */
function change(
  state: State,
  batch: BatchReader,
  answer: AnswerWriter,
  progress: Progress,
): boolean {
  const { contents, time, budget } = state;
  while (batch.nextCommand()) {
    if (batch.op === op.deleteSpan) return false;
    const code = changeKey(contents, batch, time);
    answer.push(asPart(code, progress), contents.result);
    if (budget.spend()) return false;
  }
  return true;
}

/** Together the commands take one revision, and only the first outcome says so. */
function asPart(code: Outcome, progress: Progress): Outcome {
  if (code !== outcome.ok) return code;
  progress.isChanged = true;
  return outcome.done;
}
