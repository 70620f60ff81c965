/**
 * The retry rules of the job queue's `job.finish`, which runs the user's code in a transaction that
 * also completes the job (`finish.ts`).
 *
 * The queue adds its own writes to that transaction, and they can be the reason that the store
 * rejects it as too large or for lack of space. These rules decide whether and how such a
 * transaction is retried, and how much time the retry gets. A retry may use the store's _reserved
 * space_, the headroom that a full store still offers to writes that request it.
 */

import { type CallLimitOptions, isRejectedForSize } from '../../../for-features.ts';
import { nowMs } from '../../shared/ambient.ts';
import type { JobRecord } from '../records.ts';
import { isRepeatableLastAttempt } from '../writer.ts';

/**
 * How to retry a rejected transaction:
 *
 * - `without-result`: leave out the job's result, and use the store's reserved space.
 * - `after-waiting`: wait until the store may have space, and then try with the result again.
 * - `keeping-alone-key`: leave the `alone/…` key of a last attempt (`isolation.ts`) in place, and
 *   delete it separately afterwards.
 */
export type Retry = 'without-result' | 'after-waiting' | 'keeping-alone-key';

/**
 * Whether completing the job adds data: the record of a job with `keepMs`, or the marker that says
 * that the job's group can start its next job.
 */
export function hasOwnWrites(record: JobRecord): boolean {
  return Boolean(record.keepMs) || record.group !== undefined;
}

/**
 * Chooses the retry, if any, after a full store has rejected a transaction that included the
 * queue's own writes. `hasSpace` is whether a probe has found reserved space, and `mayGrow` is
 * whether the rejected transaction was already allowed to use it.
 */
export function retryInFullStore(
  record: JobRecord,
  { hasSpace, mayGrow }: { readonly hasSpace: boolean; readonly mayGrow: boolean },
): Retry | undefined {
  if (hasSpace) return mayGrow ? undefined : 'without-result';
  return record.keepMs ? 'after-waiting' : undefined;
}

/** Chooses the retry, if any, for a transaction that may have been rejected as too large. */
export function retryIfTooLarge(record: JobRecord, error: unknown): Retry | undefined {
  return isRejectedForSize(error) && isRepeatableLastAttempt(record)
    ? 'keeping-alone-key'
    : undefined;
}

/**
 * The deadline that all tries of one `finish` call share. The call's own `timeoutMs` also limits a
 * wait for space. The queue's default timeout does not, and restarts after the wait.
 */
export class FinishDeadline {
  readonly #bounds: CallLimitOptions;
  readonly #timeoutMs: number;
  #endMs: number;

  constructor(bounds: CallLimitOptions, defaultTimeoutMs: number | undefined) {
    this.#bounds = bounds;
    this.#timeoutMs = bounds.timeoutMs ?? defaultTimeoutMs ?? Infinity;
    this.#endMs = nowMs() + this.#timeoutMs;
  }

  /** When a wait for space must end. */
  get waitEndMs(): number {
    return this.#bounds.timeoutMs ? this.#endMs : Infinity;
  }

  restartAfterWait(): void {
    if (!this.#bounds.timeoutMs) this.#endMs = nowMs() + this.#timeoutMs;
  }

  /** Returns the options of the first try, which gets the whole timeout. */
  initialLimits(): CallLimitOptions {
    const timeoutMs = this.#timeoutMs;
    return { ...this.#bounds, ...(timeoutMs !== Infinity && { timeoutMs }) };
  }

  /** Returns the options of a retry, or `undefined` if there is no deadline. */
  remainingLimits(): CallLimitOptions | undefined {
    if (this.#endMs === Infinity) return undefined;
    return { ...this.#bounds, timeoutMs: Math.max(1, this.#endMs - nowMs()) };
  }
}
