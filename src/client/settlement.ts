/**
 * `error.settle()`: finds out whether a write was done whose outcome is unknown.
 *
 * A claim takes the serial number of the batch. If the nodes have done the batch, they give its
 * answer. If not, they never will do it, even if it still arrives.
 */

import { failureOf } from '../api/write-outcome.js';
import type { Settled } from '../errors.js';
import { BatchWriter } from '../protocol/batch-writer.js';
import { batchHeaderBytes, op } from '../protocol/command.js';
import { outcome } from '../protocol/outcome.js';
import type { CommandAnswer } from './answers.js';
import { Batch } from './batch.js';
import { sessionExpired } from './failure.js';

/** What a claim needs of its client. */
export interface ClaimSender {
  /** The time limit of a claim. */
  readonly timeoutMs: number;
  readonly nowMs: () => number;
  readonly submit: (claim: Batch) => void;
}

/** The call would have succeeded. A delete that finds no key does, too. */
const doneOutcomes: ReadonlySet<number | undefined> = new Set([
  outcome.ok,
  outcome.done,
  outcome.absent,
  outcome.resultLost,
]);

/** Settles the call at a place of a batch. All calls of a batch share one claim. */
export async function settleCall(sender: ClaimSender, batch: Batch, at: number): Promise<Settled> {
  batch.answers ??= claim(sender, batch);
  let answers: readonly CommandAnswer[];
  try {
    answers = await batch.answers;
  } catch (error) {
    batch.answers = undefined;
    // That the claim was not done says nothing about the write.
    throw failureOf(error, 'unknown', () => settleCall(sender, batch, at));
  }
  batch.isInDoubt = false;
  const answer = answers[batch.isWhole ? 0 : at] ?? answers[0];
  const code = answer?.outcome;
  if (code === outcome.sessionExpired || code === outcome.answeredLongAgo) {
    throw sessionExpired(batch);
  }
  const isDone = doneOutcomes.has(code);
  return { done: isDone, revision: isDone ? answer?.revision : undefined };
}

function claim(
  { timeoutMs, nowMs, submit }: ClaimSender,
  { options, session, firstSerial }: Batch,
): Promise<readonly CommandAnswer[]> {
  const memory = Buffer.allocUnsafeSlow(batchHeaderBytes + 8);
  const writer = new BatchWriter();
  writer.reset(memory);
  writer.add(op.claim, '');
  const batch = new Batch(
    { ...options, timeoutMs, signal: undefined },
    memory,
    nowMs() + timeoutMs,
  );
  batch.byteLength = writer.finish({ clientId: 0, firstSerial: 0, lowestSerial: 0 });
  batch.commands = 1;
  batch.codes.push(op.claim);
  Object.assign(batch, { session, firstSerial });
  return new Promise((resolve, reject) => {
    batch.resolves.push(resolve as (value: unknown) => void);
    batch.rejects.push(reject);
    submit(batch);
  });
}
