/**
 * The store client's resend timeout: decides when a batch of calls has gone without a response for
 * so long that it should be sent again. `Requests` checks this periodically for every pending
 * batch.
 */
import type { Batch } from './batch.ts';

/**
 * The timeout grows by 1 ms for this many bytes in flight, because resending would only prolong a
 * burst.
 */
const bytesPerMs = 10_000;
/** At most this many attempts of a batch count towards lengthening its timeout. */
const attemptsMax = 8;

/**
 * Whether the current attempt of a batch has timed out. The timeout is `resendMs` plus an allowance
 * for the data in transit, but at most a third of the call's own timeout. It starts again whenever
 * the node responds to an earlier attempt (`backlog.ts`).
 *
 * `sentBytes` is the size of all batches in flight. Each attempt of a write may produce its own
 * large response, which queues up behind those of earlier attempts, so each attempt waits longer
 * than the one before.
 */
export function isResendDue(
  batch: Batch,
  { resendMs, sentBytes, nowMs }: Record<'resendMs' | 'sentBytes' | 'nowMs', number>,
): boolean {
  const { sentAtMs, earlierIds, backlog, number } = batch.delivery;
  if (batch.state !== 'sent') return false;
  const { largestResponseBytes, partAtMs } = batch.outbox;
  const attempts = Math.min(1 + (earlierIds?.length ?? 0), attemptsMax);
  const resendTimeoutMs = resendMs + (sentBytes + attempts * largestResponseBytes) / bytesPerMs;
  const sinceMs = Math.max(sentAtMs, partAtMs, backlog?.progressAtMs(number) ?? sentAtMs);
  return nowMs - sinceMs >= Math.min(resendTimeoutMs, resendTimeoutMsMax(batch));
}

/** The longest wait for a response that leaves a batch time for further attempts. */
export function resendTimeoutMsMax({ options }: Batch): number {
  return options.timeoutMs / 3;
}
