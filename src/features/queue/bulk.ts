/** Retries, removes or cancels many jobs, for the dashboard and `balsa queue`. */

import type { BalsaStore } from '../../api/balsa-store.js';
import { isRaftError } from '../../base/errors.js';
import { traitsOf } from '../shared/traits.js';
import { reserve, retried } from './changes.js';
import { edit } from './edits.js';

import { JobStore, type StoredJob } from './job-store.js';

/** So many jobs are changed at the same time. */
const batchMax = 32;

export interface BulkResult<Job> {
  readonly changed: number;
  /** The jobs that do not exist, or whose state forbids the change. */
  readonly refused: readonly Job[];
  /** Why it has stopped early. With `isUnknown`, some more jobs may have changed. */
  readonly failure?: { readonly error: unknown; readonly isUnknown: boolean };
}

/** Never rejects, so that the caller can say how far it has come. */
export function changeJobs(
  ids: readonly string[],
  change: (id: string) => Promise<boolean>,
  signal: AbortSignal,
): Promise<BulkResult<string>> {
  const batches = Array.from({ length: Math.ceil(ids.length / batchMax) }, (_, at) =>
    ids.slice(at * batchMax, (at + 1) * batchMax),
  );
  return changeEach(batches, change, signal);
}

/** The same for all jobs that are failed now. It spares one that has changed since it was listed. */
export function changeFailedJobs(
  { store, name }: { readonly store: BalsaStore; readonly name: string },
  verb: 'retry' | 'remove',
  signal: AbortSignal,
): Promise<BulkResult<unknown>> {
  const jobStore = new JobStore(store, name, traitsOf(store));
  const change = (listed: StoredJob): Promise<boolean> =>
    edit(jobStore, listed.id, ({ job, successor }) => {
      if (successor || job?.key !== listed.key || job.revision !== listed.revision) return;
      const next = verb === 'retry' ? retried(job) : { job };
      return next && { changes: [next] };
    });
  return changeEach(endedJobs(jobStore, 'failed'), change, signal);
}

/** Removes the completed jobs that are kept now, also one whose id another job has taken. */
export function removeCompletedJobs(
  { store, name }: { readonly store: BalsaStore; readonly name: string },
  signal: AbortSignal,
): Promise<BulkResult<unknown>> {
  const jobStore = new JobStore(store, name, traitsOf(store));
  return changeEach(
    endedJobs(jobStore, 'completed'),
    (job) => removeCompleted(jobStore, job),
    signal,
  );
}

/** Resolves to false if the job has changed since it was read. */
async function removeCompleted(jobStore: JobStore, job: StoredJob): Promise<boolean> {
  const pointer = await jobStore.read<string>(`id/${job.id}`);
  const write = jobStore.store.atomic().check(job).delete(job.key);
  if (pointer.value === jobStore.pathOf(job.key)) write.check(pointer).delete(pointer.key);
  return (await write.commit(reserve)).succeeded;
}

/** After an error or an abort, no further batch begins. */
async function changeEach<Job>(
  batches: Iterable<Job[]> | AsyncIterable<Job[]>,
  change: (job: Job) => Promise<boolean>,
  signal: AbortSignal,
): Promise<BulkResult<Job>> {
  const refused: Job[] = [];
  const errors: unknown[] = [];
  let changed = 0;
  const count = async (job: Job): Promise<void> => {
    if (await change(job)) changed += 1;
    else refused.push(job);
  };
  try {
    for await (const batch of batches) {
      signal.throwIfAborted();
      await Promise.all(batch.map((job) => count(job).catch((error) => errors.push(error))));
      if (errors.length > 0) throw errors[0];
    }
  } catch (error) {
    const isUnknown = errors.some((one) => isRaftError(one) && one.details.outcome === 'unknown');
    return { changed, refused, failure: { error, isUnknown } };
  }
  return { changed, refused };
}

/**
 * A job that fails again goes to the end of the list. So the newest failure at the start is the
 * last one. The count ends the list, too, because the clock of a worker may be behind.
 */
async function* endedJobs(
  jobStore: JobStore,
  state: 'failed' | 'completed',
): AsyncGenerator<StoredJob[]> {
  const prefix = `${state}/`;
  const [lte] = await jobStore.paths({ prefix, limit: 1, reverse: true });
  if (lte === undefined) return;
  let gt: string | undefined;
  const count = await jobStore.store.count({ prefix: jobStore.prefix + prefix });
  for (let left = count; left > 0; left -= batchMax) {
    const jobs = await jobStore.jobs({ prefix, gt, lte, limit: Math.min(left, batchMax) });
    const last = jobs.at(-1);
    if (last === undefined) return;
    yield jobs;
    gt = jobStore.pathOf(last.key);
  }
}
