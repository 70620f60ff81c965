/** How long a caller waits for a step that cleans up after its call, such as a release. */
import { CallDeadline } from './call-deadline.js';
import type { Clock, Timer } from './clock.js';

/**
 * A store that works needs less. So its callers find things tidy, and may exit, even after an
 * abort or an error.
 */
export const cleanUpGraceMs = 250;

/** What is left of the limits of a call. */
export interface CleanUpLimit {
  readonly clock: Pick<Clock, 'setTimer'>;
  readonly signal?: AbortSignal | undefined;
  /** 0 if the caller has an error to hear of. Default: no limit. */
  readonly timeoutMs?: number | undefined;
}

/**
 * Settles as the step does. If the step outlasts both its grace and the limit, this resolves to
 * `undefined`. The step then goes on in the background, and nobody hears of its failure.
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
