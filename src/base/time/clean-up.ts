/**
 * Limits how long an API call waits for its cleanup step, such as releasing a lock. The step always
 * gets a short grace period, even if the call has been aborted or has timed out. After that, the
 * call's own timeout and signal apply.
 */
import { CallDeadline } from './call-deadline.ts';
import type { Clock, Timer } from './clock.ts';

/**
 * The minimum time for which a cleanup step is awaited. A healthy store needs less, so even after
 * an abort or an error, the cleanup is normally complete when the call returns and the application
 * can exit.
 */
export const cleanUpGraceMs = 250;

/** The call's abort signal and remaining timeout. */
export interface CleanUpLimit {
  readonly clock: Pick<Clock, 'setTimer'>;
  readonly signal?: AbortSignal | undefined;
  /**
   * The remaining timeout in milliseconds, or 0 if the call has an error to report. Default: no
   * limit.
   */
  readonly timeoutMs?: number | undefined;
}

/**
 * Waits for a cleanup step and settles like it. If the grace period is over and the call has also
 * timed out or been aborted, this resolves to `undefined` instead. The step then continues in the
 * background, and any error from it is ignored.
 */
export async function cleanUp<T>(
  step: Promise<T>,
  { clock, signal, timeoutMs = Infinity }: CleanUpLimit,
): Promise<T | undefined> {
  if (signal === undefined && timeoutMs === Infinity) return await step;
  let grace: Timer | undefined;
  let limit: CallDeadline | undefined;
  try {
    return await new Promise<T | undefined>((resolve, reject) => {
      step.then(resolve, reject);
      grace = clock.setTimer(cleanUpGraceMs, () => {
        limit = new CallDeadline({
          clock,
          signals: [signal],
          timeoutMs: Math.max(0, timeoutMs - cleanUpGraceMs),
          late: () => undefined,
          onReach: () => resolve(undefined),
        });
      });
    });
  } finally {
    grace?.[Symbol.dispose]();
    limit?.[Symbol.dispose]();
  }
}
