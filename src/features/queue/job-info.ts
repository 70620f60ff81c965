/**
 * Implements the job queue's `queue.job(id)` and `queue.jobs(state)`: reads stored jobs and
 * converts them to the public `JobInfo` and `JobPage`.
 *
 * Two storage details are hidden from users. A `blocked` job, which waits for its group or for the
 * job that it replaces, is reported as `waiting` and listed after the other waiting jobs. And the
 * progress of an active job is read from a separate key.
 */

import { tryOrUndefined } from '../../base/errors.ts';
import { type Filled, invalidValue } from '../../base/options/options.ts';
import type { JobStore, StoredJob } from './job-store.ts';
import { priorityIn, timeIn } from './keys.ts';
import type { Packed } from './records.ts';
import type { JobInfo, JobPage, JobState, PageOptions } from './types/index.ts';

/**
 * The prefix of a cursor that points into the blocked jobs, which are listed after the waiting
 * ones.
 */
const blockedCursor = 'waiting/~';

export async function jobInfo<T, R>(
  jobStore: JobStore,
  id: string,
): Promise<JobInfo<T, R> | undefined> {
  for (;;) {
    const job = await jobStore.current(id);
    if (job?.state !== 'active') return job && infoOf(jobStore, job, job.record.progress);
    const { value } = await jobStore.read<Packed>(progressPathOf(jobStore, job));
    // The progress key is deleted when the attempt finishes. If both it and the job's key are gone,
    // read the job again, so that its progress does not appear to be reset.
    if (value !== undefined || (await jobStore.at(jobStore.pathOf(job.key)))) {
      return infoOf(jobStore, job, value);
    }
  }
}

export function checkCursor(state: string, after: string | undefined): void {
  if (after === undefined || after.startsWith(`${state}/`)) return;
  throw invalidValue('after', after, `the 'next' cursor from a page of ${state} jobs`);
}

/**
 * Reads one page of the jobs in `state`. The cursor `after` encodes the path of the last job of the
 * previous page.
 */
export async function jobPage<T, R>(
  jobStore: JobStore,
  state: JobState | 'completed',
  {
    limit,
    after,
    reverse,
  }: Filled<Pick<PageOptions, 'limit' | 'reverse'>> & Pick<PageOptions, 'after'>,
): Promise<JobPage<T, R>> {
  const cursor = after?.startsWith(blockedCursor) ? after.slice(blockedCursor.length) : after;
  const read = (prefix: string): Promise<StoredJob[]> => {
    const from = cursor?.startsWith(prefix) && (reverse ? { lt: cursor } : { gt: cursor });
    return jobStore.jobs({ prefix, ...from, reverse, limit: limit + 1 });
  };
  const isInBlocked = cursor !== after;
  const hasBlocked = state === 'waiting' && (!reverse || isInBlocked || after === undefined);
  // A job can move from `blocked/` to `waiting/` between the two reads. Reading `blocked/` first
  // finds such a job twice, and the duplicate is dropped below. The other order would miss it.
  const blocked = hasBlocked ? await read('blocked/') : [];
  const others = isInBlocked && !reverse ? [] : await read(`${state}/`);
  const all = reverse ? [...blocked, ...others] : [...others, ...blocked];
  const ranks = new Set<string>();
  const found = all.filter(({ rank }) => !ranks.has(rank) && ranks.add(rank));
  const page = found.slice(0, limit);
  const progress =
    state === 'active' ? await progressOf(jobStore, reverse ? page.toReversed() : page) : undefined;
  const jobs = page.map((job) => {
    const packed = progress
      ? progress.get(jobStore.companionKeyOf(job, 'progress'))
      : job.record.progress;
    return infoOf<T, R>(jobStore, job, packed);
  });
  const last = found.length > limit ? page.at(-1) : undefined;
  const next = last && (last.state === 'blocked' ? blockedCursor : '') + jobStore.pathOf(last.key);
  return { jobs, next };
}

/**
 * Reads the progress of active jobs, by progress key. `jobs` must be in ascending order. Progress
 * keys sort like their jobs, so one range read covers them all.
 */
async function progressOf(jobStore: JobStore, jobs: StoredJob[]): Promise<Map<string, Packed>> {
  const values = new Map<string, Packed>();
  const [gte, lte] = [jobs[0], jobs.at(-1)].map((job) => job && progressPathOf(jobStore, job));
  if (lte === undefined) return values;
  for await (const { key, value } of jobStore.entries({ prefix: 'progress/', gte, lte })) {
    values.set(key, jobStore.records.fromValue<Packed>(value));
  }
  return values;
}

function progressPathOf(jobStore: JobStore, job: StoredJob): string {
  return jobStore.pathOf(jobStore.companionKeyOf(job, 'progress'));
}

/** The state of a job as users see it: `blocked` is reported as `waiting`. */
export function stateOf({ state }: Pick<StoredJob, 'state'>): JobState | 'completed' {
  return state === 'blocked' ? 'waiting' : state;
}

function infoOf<T, R>({ records }: JobStore, job: StoredJob, progress?: Packed): JobInfo<T, R> {
  const { id, state, rank, record } = job;
  const { attempts = 0, attemptsMax, addedAt, dueAt = addedAt, error, schedule, group } = record;
  // A value that this Node.js version cannot decode must not prevent the other jobs from being
  // listed.
  const decode = <V>(packed: Packed | undefined): V =>
    tryOrUndefined(() => records.unpack(packed)) as V;
  return {
    id,
    state: stateOf(job) as JobInfo<T, R>['state'],
    data: decode(record.data),
    priority: priorityIn(rank),
    attempts,
    attemptsMax,
    addedAt,
    dueAt,
    failedAt: state === 'failed' ? timeIn(job) : undefined,
    error,
    schedule,
    ...(group !== undefined && { group }),
    ...(record.originalId !== undefined && { originalId: record.originalId }),
    ...(progress !== undefined && { progress: decode(progress) }),
    ...(state === 'completed' && { completedAt: timeIn(job), result: decode<R>(record.result) }),
  };
}
