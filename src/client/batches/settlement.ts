/**
 * `error.settle()`: finds out whether a write was done whose outcome is unknown.
 *
 * A claim takes the serial number of the batch. If the nodes have done the batch, they give its
 * answer. If not, they never will do it, even if it still arrives.
 */

import { failureOf } from '../../api/write-outcome.js';
import { orNothing, type Settled } from '../../base/errors.js';
import { op } from '../../protocol/command.js';
import { outcome } from '../../protocol/outcome.js';
import { sessionExpired } from '../failure.js';
import type { CommandAnswer } from './answers.js';
import { type Batch, batchOfOne, type ClientRoute } from './batch.js';

/** What a claim needs of its client. */
export interface ClaimSender {
  /** The time limit of a claim. */
  readonly timeoutMs: number;
  readonly nowMs: () => number;
  /** The route of the batch. If its only node was removed, any other one can answer. */
  readonly routeOf: (batch: Batch) => ClientRoute;
  /** Sends a claim under the serial numbers of the batch that it asks about. */
  readonly submit: (claim: Batch, batch: Batch) => void;
  /** The nodes may forget the answer of this batch. */
  readonly dropAnswer: (batch: Batch) => void;
}

/** The call would have succeeded. One that finds nothing to end does, too. */
const doneOutcomes: ReadonlySet<number | undefined> = new Set([
  outcome.ok,
  outcome.done,
  outcome.absent,
  outcome.resultLost,
]);

/** Only the commit knows whether it has succeeded with these. */
const resultOutcomes: ReadonlySet<number | undefined> = new Set([outcome.absent, outcome.repeated]);

/** What the nodes say when they are asked about a batch again. All its calls share one claim. */
const claims = new WeakMap<Batch, Promise<readonly CommandAnswer[]>>();

/** Settles the call at a position of a batch. */
export async function settleCall(sender: ClaimSender, batch: Batch, at: number): Promise<Settled> {
  const asked = claims.get(batch) ?? sendClaim(sender, batch);
  claims.set(batch, asked);
  let answers: readonly CommandAnswer[];
  try {
    answers = await asked;
  } catch (error) {
    claims.delete(batch);
    // That the claim was not done says nothing about the write.
    throw failureOf(error, 'unknown', () => settleCall(sender, batch, at));
  }
  sender.dropAnswer(batch);
  const first = firstCommandOf(batch, at);
  const answer = answers[first] ?? answers[0];
  const code = answer?.outcome;
  if (code === outcome.sessionExpired || code === outcome.answeredLongAgo) {
    throw sessionExpired(batch);
  }
  // The batch was claimed, or deferred before this call.
  if (first >= answers.length) return { done: false, revision: undefined };
  const commit = batch.commits?.[at];
  const isOwn = answers.length === batch.commands || batch.options.serial === undefined;
  if (commit && isOwn && resultOutcomes.has(code)) {
    const result = orNothing(() => commit.resultOf(answers.slice(first, first + commit.commands)));
    return {
      done: result?.succeeded === true,
      revision: result?.succeeded ? result.revision : undefined,
    };
  }
  const isDone = doneOutcomes.has(code);
  return { done: isDone, revision: isDone ? answer?.revision : undefined };
}

/** Asks about a batch while the nodes still know it. A later `settleCall` gets that answer. */
export function settleAhead(sender: ClaimSender, batch: Batch): void {
  settleCall(sender, batch, 0).catch(() => sender.dropAnswer(batch));
}

function firstCommandOf({ commits }: Batch, call: number): number {
  let first = 0;
  for (let at = 0; at < call; at += 1) first += commits?.[at]?.commands ?? 1;
  return first;
}

function sendClaim(
  { timeoutMs, nowMs, routeOf, submit }: ClaimSender,
  batch: Batch,
): Promise<readonly CommandAnswer[]> {
  const options = { ...batch.options, route: routeOf(batch), timeoutMs, signal: undefined };
  const claim = batchOfOne(options, nowMs() + timeoutMs, { code: op.claim });
  claim.codes.push(op.claim);
  return new Promise((resolve, reject) => {
    claim.resolves.push(resolve as (value: unknown) => void);
    claim.rejects.push(reject);
    submit(claim, batch);
  });
}
