/** When a node counts as silent, so that a batch is sent again. */
import type { Batch } from './batch.js';

/** An attempt gets a ms more for so many bytes on their way. Repeats would only prolong a burst. */
const bytesPerMs = 10_000;
/** Of the attempts of a batch, so many count at most. */
const attemptsMax = 8;

/**
 * An attempt is given up after `resendMs`, or after a third of the call's time.
 *
 * `sentBytes` are those of all batches under way. Each attempt of a write may bring a long answer
 * of its own, behind those of the earlier attempts. So each one waits longer.
 */
export function isSilent(
  batch: Batch,
  { resendMs, sentBytes, nowMs }: Record<'resendMs' | 'sentBytes' | 'nowMs', number>,
): boolean {
  const { isSent, sentAtMs, earlierIds } = batch.delivery;
  if (!isSent) return false;
  const { longestAnswer, partAtMs } = batch.outbox;
  const attempts = Math.min(1 + (earlierIds?.length ?? 0), attemptsMax);
  const patienceMs = resendMs + (sentBytes + attempts * longestAnswer) / bytesPerMs;
  return nowMs - Math.max(sentAtMs, partAtMs) >= Math.min(patienceMs, batch.options.timeoutMs / 3);
}
