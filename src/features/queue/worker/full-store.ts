/**
 * How a job queue worker records a finished attempt when the store is full. After each rejection,
 * it retries the commit with less detail:
 *
 *     whole   everything, but only if the store has space or the commit does not grow it
 *     short   no result, no progress, and a brief error
 *     bare    like short, but if the job has run before and will run again, its new error message
 *             is truncated to the length of the stored one
 *
 * The job itself and its data are always stored. If they do not fit, the job waits.
 *
 * A full store has some reserved space for writes that request it. The space has three parts, so
 * that large writes cannot use up what small ones need: the first part accepts any such write, and
 * the other two only small ones. This file also tests whether the first part has space left, and
 * builds the errors that the worker reports.
 */

import { RaftError } from '../../../base/errors.ts';
import { pause } from '../../shared/ambient.ts';
import { isStoreFull, reserve } from '../changes.ts';
import type { JobStore } from '../job-store.ts';
import { hasRun, type JobRecord, shortenError, without } from '../records.ts';
import type { JobError } from '../types/index.ts';
import type { Change } from '../writer.ts';
import type { Presence } from './presence.ts';
import { fullStoreRetryMs } from './task.ts';

export type Detail = 'whole' | 'short' | 'bare';

/**
 * The error that a completed job stores in place of its result. It is short because every job of a
 * backlog may store it.
 */
const storeFullError: JobError = {
  name: 'RaftError',
  code: 'RAFT_OVERLOADED',
  message: 'The store was full.',
};

/** The consequences of a full store for a queue's jobs, as worded in the error message. */
const consequences = {
  attempts: 'cannot record the outcome of a job, which stays active until there is space',
  takeover: 'cannot take over the jobs of a stopped worker, which stay active until there is space',
  result: 'completed a job without storing its result',
} as const;

/**
 * The size of the probe value. Together with its key, it is too large for the second and third
 * parts of the reserved space.
 */
const probeBytes = 1_000;
/** The maximum length of a stored error message with `short` or `bare` detail. */
const messageLength = 80;

/** The poll in progress for each worker whose handlers are waiting for space. */
const polls = new WeakMap<Presence, Promise<void>>();

/**
 * Creates the error that a worker reports. Its cause is the store's `rejection`, which says what
 * fills the store.
 */
export function fullStoreError(
  { name }: JobStore,
  consequence: keyof typeof consequences,
  rejection: unknown,
): RaftError {
  const what = `The store is full, so queue ${JSON.stringify(name)} ${consequences[consequence]}`;
  return new RaftError('RAFT_OVERLOADED', `${what}. Delete keys or remove jobs to free space.`, {
    cause: rejection,
    details: { ...Object(rejection).details },
  });
}

/**
 * Whether the first part of the reserved space has any left. Only a write can find that out, so
 * this writes a probe key and deletes it again.
 */
export async function probeReserve(
  { store, prefix, records, counters }: JobStore,
  { leaseId }: Presence,
): Promise<boolean> {
  const key = `${prefix}probe/${counters.newName()}`;
  const value = records.toValue(' '.repeat(Math.min(probeBytes, records.bytesMax - 8)));
  try {
    await store.atomic().set(key, value, { leaseId }).commit(reserve);
  } catch (error) {
    if (isStoreFull(error)) return false;
    throw error;
  }
  await store.atomic().delete(key).commit(reserve);
  return true;
}

/**
 * Reports the `rejection`, and resolves when the first part of the reserved space may be available
 * again or the worker has stopped. All callers in a worker share one poll and one report.
 */
export function waitForReserve(
  jobStore: JobStore,
  presence: Presence,
  rejection: unknown,
): Promise<void> {
  const poll = async (): Promise<void> => {
    presence.report(fullStoreError(jobStore, 'attempts', rejection));
    do await pause(fullStoreRetryMs, presence.signal);
    while (
      // If the store fails in another way, the callers see that error when they retry their writes.
      !presence.signal.aborted &&
      !(await probeReserve(jobStore, presence).catch(() => true))
    );
  };
  return polls.getOrInsertComputed(presence, () => poll().finally(() => polls.delete(presence)));
}

/**
 * Strips the result and progress from a completed job's record. If a result is lost, an error says
 * why.
 */
export function withoutResult(record: JobRecord): JobRecord {
  const hasLoss = record.result !== undefined || record.error !== undefined;
  return { ...without(record, 'result', 'progress'), ...(hasLoss && { error: storeFullError }) };
}

/** Returns `change` with its record reduced to the given level of detail. */
export function withDetail<C extends Change>(change: C, detail: Detail): C {
  const { to } = change;
  if (to === undefined || detail === 'whole') return change;
  if (to.state === 'completed')
    return { ...change, to: { ...to, record: withoutResult(to.record) } };
  const isCapped = detail === 'bare' && to.state !== 'failed' && hasRun(change.job.record);
  const before = isCapped ? (change.job.record.error?.message.length ?? 0) : Infinity;
  const error =
    before > 0 && to.record.error && shortenError(to.record.error, Math.min(before, messageLength));
  const record = { ...without(to.record, 'progress', 'error'), ...(error && { error }) };
  return { ...change, to: { ...to, record } };
}

/** Whether storing the change with this detail drops a result, which the worker has to report. */
export function losesResult({ to }: Change, detail: Detail): boolean {
  return detail !== 'whole' && to?.record.result !== undefined;
}
