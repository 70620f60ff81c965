/**
 * Bulk operations on a job queue, for the dashboard and the `balsa queue` command: retrying,
 * removing or cancelling many jobs. Each job is changed in its own commit, with a limited number in
 * flight. These functions report errors in their result instead of rejecting, so that the caller
 * can show how far the operation got.
 */

import { isRaftError } from '../../base/errors.ts';
import type { Store } from '../../for-features.ts';
import { traitsOf } from '../shared/traits.ts';
import { reserve, retried } from './changes.ts';
import { edit } from './edits.ts';

import { JobStore, type StoredJob } from './job-store.ts';

/** How many jobs are changed concurrently. */
const batchMax = 32;

export interface BulkResult<Job> {
  readonly changed: number;
  /**
   * The jobs that were skipped, because they do not exist or their state does not allow the change.
   */
  readonly skipped: readonly Job[];
  /**
   * Why the operation stopped early. If `isUnknown` is set, more jobs than `changed` may have
   * changed.
   */
  readonly failure?: { readonly error: unknown; readonly isUnknown: boolean };
}

/** Calls `change` for each id, and counts the calls that resolve to true. Never rejects. */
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

/**
 * Retries or removes all jobs that are currently failed. Skips a job that changed after it was
 * listed, or that has a replacement (a successor) waiting for its id.
 */
export function changeFailedJobs(
  { store, name }: { readonly store: Store; readonly name: string },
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
  return changeEach(listFinishedJobs(jobStore, 'failed'), change, signal);
}

/**
 * Removes all completed jobs that are currently kept, including those whose id now belongs to
 * another job.
 */
export function removeCompletedJobs(
  { store, name }: { readonly store: Store; readonly name: string },
  signal: AbortSignal,
): Promise<BulkResult<unknown>> {
  const jobStore = new JobStore(store, name, traitsOf(store));
  return changeEach(
    listFinishedJobs(jobStore, 'completed'),
    (job) => removeCompleted(jobStore, job),
    signal,
  );
}

/** Removes one completed job. Resolves to false if the job changed after it was read. */
async function removeCompleted(jobStore: JobStore, job: StoredJob): Promise<boolean> {
  const pointer = await jobStore.read<string>(`id/${job.id}`);
  const write = jobStore.store.atomic().check(job).delete(job.key);
  if (pointer.value === jobStore.pathOf(job.key)) write.check(pointer).delete(pointer.key);
  return (await write.commit(reserve)).succeeded;
}

/** Applies `change` to one batch at a time. No further batch starts after an error or an abort. */
async function changeEach<Job>(
  batches: Iterable<Job[]> | AsyncIterable<Job[]>,
  change: (job: Job) => Promise<boolean>,
  signal: AbortSignal,
): Promise<BulkResult<Job>> {
  const skipped: Job[] = [];
  const errors: unknown[] = [];
  let changed = 0;
  const count = async (job: Job): Promise<void> => {
    if (await change(job)) changed += 1;
    else skipped.push(job);
  };
  try {
    for await (const batch of batches) {
      signal.throwIfAborted();
      await Promise.all(batch.map((job) => count(job).catch((error) => errors.push(error))));
      if (errors.length > 0) throw errors[0];
    }
  } catch (error) {
    const isUnknown = errors.some((one) => isRaftError(one) && one.details.outcome === 'unknown');
    return { changed, skipped, failure: { error, isUnknown } };
  }
  return { changed, skipped };
}

/**
 * Lists the failed or completed jobs in batches, oldest first.
 *
 * A retried job that fails again moves to the end of the list, so the listing stops at the job that
 * was the newest when it began. It also stops after the initial number of jobs, because a worker
 * whose clock is behind can insert a new failure before that point.
 */
async function* listFinishedJobs(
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
