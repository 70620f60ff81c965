/** An atomic batch: all of its commands are judged first, and then all are done, or none. */
import type { AnswerWriter } from '../../protocol/answer.js';
import { type BatchReader, op } from '../../protocol/command.js';
import { type Outcome, outcome } from '../../protocol/outcome.js';
import { explain } from '../queries/explain.js';
import type { State } from '../state.js';
import type { Work } from '../work.js';
import { changeKey, deleteSpan, isNew, problemWith } from './key-commands.js';
import { exceeds } from './quota.js';

/** The reader stands at `op.atomic`, the first command of the batch. */
export function* doAtomically(state: State, batch: BatchReader, answer: AnswerWriter): Work {
  const { contents, time, budget } = state;
  let problem: Outcome | undefined;
  let added = 0;
  while (batch.nextCommand()) {
    problem ??= problemWith(contents, batch, added);
    if (exceeds(batch, contents)) problem ??= outcome.full;
    if (isNew(contents, batch)) added += 1;
    if (budget.spend()) yield;
  }
  batch.rewind();
  batch.nextCommand();
  if (problem !== undefined) {
    answer.push(problem);
    // Whoever has failed wants to know what is there now.
    while (batch.nextCommand()) {
      if (batch.op === op.check) explain(contents, outcome.mismatch, batch, answer);
      else answer.push(problemWith(contents, batch) ?? outcome.refused);
      if (budget.spend()) yield;
    }
    return;
  }
  contents.records.revision += 1;
  const results: [Outcome, Buffer | undefined][] = [];
  while (batch.nextCommand()) {
    const isSpan = batch.op === op.deleteSpan;
    const code = isSpan
      ? yield* deleteSpan(contents, batch, budget)
      : changeKey(contents, batch, time);
    results.push([code, contents.result]);
    if (budget.spend()) yield;
  }
  const isChanged = results.some(([code]) => code === outcome.ok);
  if (!isChanged) contents.records.revision -= 1;
  answer.push(isChanged ? outcome.ok : outcome.done);
  // Together they have taken one revision, and the first outcome says so.
  for (const [code, result] of results)
    answer.push(code === outcome.ok ? outcome.done : code, result);
}
