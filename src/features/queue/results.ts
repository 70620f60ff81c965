/**
 * Job results in the job queue: storing a handler's return value, and implementing `queue.result`.
 *
 * A job with `keepMs` stays in the store after it completes, with its result in its record.
 * `waitForFinishedJob` waits for a job to complete or fail by watching its keys, and `resultOf`
 * returns the result or throws the job's error. `job.finish` completes a job before its handler
 * returns, so in that case the wait continues until the worker stores the result or dies.
 */

import { isRaftError, RaftError } from '../../base/errors.ts';
import type { Value } from '../../for-features.ts';
import { keepAlive } from '../shared/ambient.ts';
import type { JobStore, StoredJob } from './job-store.ts';
import { isSuccessor, successorPath, workerPath } from './keys.ts';
import { type JobRecord, jobErrorOf, shortenError, without } from './records.ts';
import { currentRevision } from './simulation-hooks.ts';
import type { JobError } from './types/index.ts';

/** Space for the field names `result` and `worker`, and for a worker's name. */
const fieldBytes = 64;

/**
 * Returns the record of a completed job with `value` as its result. If the value cannot be stored,
 * the record gets an error instead, and `rejection` is the cause.
 */
export function withResult(
  { records }: JobStore,
  job: JobRecord,
  value: unknown,
  bytesMax: number = Infinity,
): { readonly record: JobRecord; readonly rejection?: unknown } {
  const record = without(job, 'error', 'result', 'worker', 'isSpared');
  if (value === undefined) return { record };
  try {
    const taken = records.sizeOf(without(record, 'progress')) + fieldBytes;
    const { packed } = records.pack(
      'result',
      value as Value,
      Math.max(0, Math.min(bytesMax, records.bytesMax - taken)),
    );
    return { record: { ...record, result: packed } };
  } catch (rejection) {
    return { record: { ...record, error: shortenError(jobErrorOf(rejection)) }, rejection };
  }
}

/**
 * Waits until a job completes or fails permanently, and resolves to that job. Rejects with
 * `RAFT_NO_JOB` if there is no such job.
 *
 * The function reads the job, and then watches the keys that change when it finishes. After a
 * change, it reads the job at the revision of that change, because a short `keepMs` or a low
 * `failedMax` may have removed the job since.
 *
 * `jobStore` is bound to the call's timeout and signal. `watches` is the same job store without
 * them, and its watches are stopped through `signal` instead.
 */
export async function waitForFinishedJob(
  { jobStore, watches }: { readonly jobStore: JobStore; readonly watches: JobStore },
  id: string,
  signal: AbortSignal | undefined,
): Promise<StoredJob> {
  using _ = { [Symbol.dispose]: keepAlive() };
  for (let changedAt: number | undefined; ;) {
    let job: StoredJob | undefined;
    try {
      const since = changedAt ?? (await currentRevision(jobStore));
      const view = changedAt === undefined ? jobStore : jobStore.asOf(changedAt);
      job = await view.current(id);
      const keys = job && (await keysToWatch(view, job));
      if (keys?.length) {
        changedAt = await firstChange(watches, keys, { since, signal });
        continue;
      }
    } catch (error) {
      if (!isRaftError(error, 'RAFT_COMPACTED')) throw error;
      changedAt = undefined;
      continue;
    }
    if (job === undefined) throw noJobError(id);
    return job;
  }
}

/** Returns the result of a finished job, or throws its error if it has one. */
export function resultOf<R>({ records }: JobStore, { state, record, id }: StoredJob): R {
  if (state === 'failed' || record.error) throw errorOf(id, record.error);
  return records.unpack<R>(record.result);
}

/**
 * Returns the keys that change when the job finishes or gets its result. Empty if its outcome is
 * final.
 */
async function keysToWatch(jobStore: JobStore, job: StoredJob): Promise<string[]> {
  const { state, record, key, id } = job;
  if (state === 'failed') return [];
  if (isSuccessor(job)) return [jobStore.prefix + successorPath + id];
  if (state !== 'completed') return [record.id === undefined ? key : `${jobStore.prefix}id/${id}`];
  if (record.worker === undefined) return [];
  const worker = await jobStore.read(workerPath + record.worker);
  // If the worker is gone, it may have stored the result just before it closed, so read the job
  // again.
  const isFinal = worker.revision === 0 && (await jobStore.at(jobStore.pathOf(key)))?.record.worker;
  return isFinal ? [] : [key, worker.key];
}

/**
 * Resolves to the revision of the first change to any of `keys`, or to `undefined` if a watch
 * closes without a change.
 */
async function firstChange(
  { store }: JobStore,
  keys: readonly string[],
  { since, signal }: { readonly since: number; readonly signal: AbortSignal | undefined },
): Promise<number | undefined> {
  const watches = keys.map((key) => store.watch(key, { since, ...(signal && { signal }) }));
  try {
    return (await Promise.race(watches.map((watch) => watch.next()))).value?.revision;
  } finally {
    for (const watch of watches) watch.return?.().catch(() => {});
  }
}

function noJobError(id: string): RaftError {
  const why =
    'It may have been cancelled or removed. ' +
    "A completed job is kept only if it was added with 'keepMs', and only for that long.";
  const message = `Job ${JSON.stringify(id)} does not exist. ${why}`;
  return new RaftError('RAFT_NO_JOB', message, { details: { outcome: 'rejected' } });
}

/**
 * Rebuilds an `Error` from its stored form. A failed job has no stored error if its record exceeds
 * a `valueBytesMax` that was lowered after the job was added.
 */
function errorOf(jobId: string, stored: JobError | undefined): Error {
  const { name, message, code, stack } = stored ?? {
    name: 'Error',
    message: 'The job failed, but its error could not be stored.',
  };
  const plain = Object.assign(new Error(message), code && { code });
  const error =
    name === 'RaftError' && isRaftError(plain)
      ? new RaftError(plain.code, message, { details: { jobId } })
      : plain;
  return Object.assign(error, { name }, stack && { stack });
}
