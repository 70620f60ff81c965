/** The result of a job: how it is stored, and how `queue.result` waits for it. */

import type { Value } from '../../api/store.js';
import { isRaftError, RaftError } from '../../base/errors.js';
import { keepAlive } from '../shared/ambient.js';
import type { JobStore, StoredJob } from './job-store.js';
import { isSuccessor, nextPath, workerPath } from './keys.js';
import { presentRevision } from './observed.js';
import { brief, type JobRecord, jobErrorOf, without } from './records.js';
import type { JobError } from './types.js';

/** The names of `result` and `worker`, and the name of a worker. */
const fieldBytes = 64;

/** The record of a completed job. If the result cannot be stored, `refusal` is the reason. */
export function withResult(
  { records }: JobStore,
  job: JobRecord,
  value: unknown,
  bytesMax: number = Infinity,
): { readonly record: JobRecord; readonly refusal?: unknown } {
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
  } catch (refusal) {
    return { record: { ...record, error: brief(jobErrorOf(refusal)) }, refusal };
  }
}

/**
 * Reads the job, and then watches the keys that change when it ends. After a change it reads the
 * job as it was then, because a short `keepMs` or `failedMax` may have removed it since.
 *
 * `watches`: the ledger without the bounds of the call, which `signal` stands for.
 */
export async function endOf(
  { jobStore, watches }: { readonly jobStore: JobStore; readonly watches: JobStore },
  id: string,
  signal: AbortSignal | undefined,
): Promise<StoredJob> {
  using _ = { [Symbol.dispose]: keepAlive() };
  for (let changedAt: number | undefined; ; ) {
    let job: StoredJob | undefined;
    try {
      const since = changedAt ?? (await presentRevision(jobStore));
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
    if (job === undefined) throw noJob(id);
    return job;
  }
}

/** Of a job that has ended. Throws its error, if it has one. */
export function resultOf<R>({ records }: JobStore, { state, record, id }: StoredJob): R {
  if (state === 'failed' || record.error) throw errorOf(id, record.error);
  return records.unpack<R>(record.result);
}

/** None if the job has ended. */
async function keysToWatch(jobStore: JobStore, job: StoredJob): Promise<string[]> {
  const { state, record, key, id } = job;
  if (state === 'failed') return [];
  if (isSuccessor(job)) return [jobStore.prefix + nextPath + id];
  if (state !== 'completed') return [record.id === undefined ? key : `${jobStore.prefix}id/${id}`];
  if (record.worker === undefined) return [];
  const worker = await jobStore.read(workerPath + record.worker);
  // A worker that has closed may have stored the result before.
  const isFinal = worker.revision === 0 && (await jobStore.at(jobStore.pathOf(key)))?.record.worker;
  return isFinal ? [] : [key, worker.key];
}

/** Resolves to its revision, or to `undefined` if a watch has ended without one. */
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

function noJob(id: string): RaftError {
  const why = 'it was cancelled or removed, it was completed without keepMs, or its keepMs is over';
  const message = `there is no job ${JSON.stringify(id)}: ${why}`;
  return new RaftError('RAFT_NO_JOB', message, { details: { outcome: 'rejected' } });
}

/** A job above a lowered `valueBytesMax` fails without an error. */
function errorOf(jobId: string, stored: JobError | undefined): Error {
  const { name, message, code, stack } = stored ?? { name: 'Error', message: 'the job has failed' };
  const plain = Object.assign(new Error(message), code && { code });
  const error =
    name === 'RaftError' && isRaftError(plain)
      ? new RaftError(plain.code, message, { details: { jobId } })
      : plain;
  return Object.assign(error, { name }, stack && { stack });
}
