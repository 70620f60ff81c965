/**
 * Implements `error.settle()`, which determines whether a failed write with an unknown outcome
 * (after a timeout, for example) was applied.
 *
 * Reading the key would not tell, because the write may still be on its way. Writes travel in
 * batches, which the nodes identify by session and serial number in order to recognize retries. The
 * client therefore sends a _settlement claim_ (`op.claim`) with the same session and serial number
 * as the write's batch. If the nodes have already applied the batch, they treat the claim as a
 * retry and return the batch's original response. Otherwise the claim uses up the serial number, so
 * the batch will never be applied, even if it arrives later.
 */

import { failureOf } from '../../api/write-outcome.ts';
import { type Settled, tryOrUndefined } from '../../base/errors.ts';
import { op } from '../../protocol/command.ts';
import { outcome } from '../../protocol/outcome.ts';
import { sessionExpired } from '../failure.ts';
import { type Batch, batchOfOne, type ClientRoute } from './batch.ts';
import { adaptTo, type DecodedResponse } from './responses.ts';

/** The functions that settlement needs from the client. `Requests` provides them. */
export interface ClaimSender {
  /** The timeout of a claim. */
  readonly timeoutMs: number;
  readonly nowMs: () => number;
  /**
   * Returns the route for the claim. This is the batch's own route, unless that is pinned to a
   * removed node, in which case any other node can respond.
   */
  readonly routeOf: (batch: Batch) => ClientRoute;
  /** Sends a claim under the serial numbers of the batch that it asks about. */
  readonly submit: (claim: Batch, batch: Batch) => void;
  /** Lets the nodes discard the response to this batch. */
  readonly dropResponse: (batch: Batch) => void;
}

/**
 * The outcomes with which the call would have succeeded. `absent` is included, because a call that
 * finds nothing to delete or release also succeeds.
 */
const doneOutcomes: ReadonlySet<number | undefined> = new Set([
  outcome.ok,
  outcome.done,
  outcome.absent,
  outcome.resultLost,
]);

/**
 * Outcomes that may mean success or failure, depending on the write. Its `CommitCallState` decides.
 */
const resultOutcomes: ReadonlySet<number | undefined> = new Set([outcome.absent, outcome.repeated]);

/** The response to the claim for each batch. All calls in a batch share one claim. */
const claims = new WeakMap<Batch, Promise<readonly DecodedResponse[]>>();

/** Determines whether the call at position `at` of a failed batch was applied. */
export async function settleCall(sender: ClaimSender, batch: Batch, at: number): Promise<Settled> {
  const pendingClaim = claims.get(batch) ?? sendClaim(sender, batch);
  claims.set(batch, pendingClaim);
  let responses: readonly DecodedResponse[];
  try {
    responses = await pendingClaim;
  } catch (error) {
    claims.delete(batch);
    // The failure of the claim says nothing about the write, whose outcome is still unknown.
    throw failureOf(error, 'unknown', () => settleCall(sender, batch, at));
  }
  sender.dropResponse(batch);
  const first = firstCommandOf(batch, at);
  const response = responses[first] ?? responses[0];
  const code = response?.outcome;
  if (code === outcome.sessionExpired || code === outcome.respondedLongAgo) {
    throw sessionExpired(batch);
  }
  // The response has no outcome for this call: the claim arrived first, the nodes deferred the
  // batch before reaching the call, or a different write has used its serial number.
  if (first >= responses.length) return { done: false, revision: undefined };
  const commit = batch.commits?.[at];
  // If the caller chose the serial number, the response may belong to an attempt with other locks.
  const isOwn = batch.options.serial === undefined || adaptTo(batch, responses.length);
  if (commit && isOwn && resultOutcomes.has(code)) {
    const result = tryOrUndefined(() =>
      commit.resultOf(responses.slice(first, first + commit.commands)),
    );
    return {
      done: result?.succeeded === true,
      revision: result?.succeeded ? result.revision : undefined,
    };
  }
  const isDone = doneOutcomes.has(code);
  return { done: isDone, revision: isDone ? response?.revision : undefined };
}

/**
 * Sends the claim for a batch in advance, while the nodes still have its response. A later
 * `settleCall` reuses the result.
 */
export function settleAhead(sender: ClaimSender, batch: Batch): void {
  settleCall(sender, batch, 0).catch(() => sender.dropResponse(batch));
}

function firstCommandOf({ commits }: Batch, call: number): number {
  let first = 0;
  for (let at = 0; at < call; at += 1) first += commits?.[at]?.commands ?? 1;
  return first;
}

function sendClaim(
  { timeoutMs, nowMs, routeOf, submit }: ClaimSender,
  batch: Batch,
): Promise<readonly DecodedResponse[]> {
  const options = { ...batch.options, route: routeOf(batch), timeoutMs, signal: undefined };
  const claim = batchOfOne(options, nowMs() + timeoutMs, { code: op.claim });
  claim.codes.push(op.claim);
  return new Promise((resolve, reject) => {
    claim.resolves.push(resolve as (value: unknown) => void);
    claim.rejects.push(reject);
    submit(claim, batch);
  });
}
