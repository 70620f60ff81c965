/**
 * The job queue's per-group queues: which job of a group comes next.
 *
 * The jobs of a group run one at a time. A job is _admitted_ when it moves to `waiting/`, where a
 * worker can claim (take) it. A group's queue consists of its jobs under `blocked/GROUP/` and its
 * due successors, which are replacements that wait for a running job with their id. Retried jobs
 * come first, and then all others in the order in which they were added.
 *
 * A group is in one of four states:
 *
 *     free       no job holds the group; `admission.ts` admits the first job in its queue
 *     admitted   that job is `waiting`, and is put back if another job joins ahead of it
 *     started    the job has begun, and holds the group across all its attempts
 *     stopping   the job was cancelled, and its handler has not exited yet (`grace.ts`)
 *
 * Invariant: the key `busy/GROUP` exists unless the group is free.
 */
import { nowMs } from '../../shared/ambient.ts';
import type { JobStore, StoredJob } from '../job-store.ts';
import { blockedPathOf, groupIn, locationOf, successorSection } from '../keys.ts';
import type { Successors } from '../maintenance/successors.ts';
import { hasBegun, isRetried } from '../records.ts';
import { keepsId } from '../succession.ts';

/**
 * Returns the first job of each of these groups. A group is left out if its queue is empty or
 * begins with a successor. `known` holds the successors that this worker's watch has reported.
 *
 * If a successor becomes an ordinary job between the two reads, the job behind it is admitted by
 * mistake. The worker that claims that job then puts it back.
 */
export async function headsOf(
  jobStore: JobStore,
  known: Successors,
  groups: readonly string[],
): Promise<StoredJob[]> {
  const reads = groups.map((group) => jobStore.jobs({ prefix: `blocked/${group}/`, limit: 1 }));
  const heads = (await Promise.all(reads)).flat();
  if (!known.mayPrecede(heads)) return heads;
  // The `section` of a blocked job is its group.
  const byGroup = new Map(heads.map((job) => [job.section, job]));
  const successors = await jobStore.paths({ prefix: `blocked/${successorSection}/` });
  const checks = successors.map(async (path) => {
    const { rank } = locationOf(path);
    const head = byGroup.get(groupIn(rank) ?? '');
    const isAhead = head && blockedPathOf(rank) < jobStore.pathOf(head.key);
    if (isAhead && (await isInGroupQueue(jobStore, path))) byGroup.delete(head.section);
  });
  await Promise.all(checks);
  return [...byGroup.values()];
}

/** Returns the path of the group's first blocked job. */
export async function firstBlockedPathOf(
  jobStore: JobStore,
  group: string,
): Promise<string | undefined> {
  return (await jobStore.paths({ prefix: `blocked/${group}/`, limit: 1 }))[0];
}

/**
 * Whether a waiting or newly claimed job was admitted for its group and has not run yet, so that it
 * can still be displaced.
 */
export function isNewlyAdmitted({ record }: StoredJob): boolean {
  return record.group !== undefined && !hasBegun(record);
}

/**
 * Whether the blocked job at the path `next` comes before this admitted job, which then must not
 * start.
 */
export function isDisplaced(job: StoredJob, next: string | undefined): boolean {
  return (
    isNewlyAdmitted(job) &&
    next !== undefined &&
    next < blockedPathOf(job.rank, isRetried(job.record))
  );
}

/** Returns the claimed jobs that must be put back, because another job now precedes them. */
export async function displacedAmong(
  jobStore: JobStore,
  jobs: readonly StoredJob[],
): Promise<StoredJob[]> {
  const admitted = jobs.filter(isNewlyAdmitted);
  const nextPaths = await Promise.all(
    admitted.map(({ rank }) => firstBlockedPathOf(jobStore, groupIn(rank) as string)),
  );
  return admitted.filter((job, at) => isDisplaced(job, nextPaths[at]));
}

/** Whether the successor at `path` counts as part of its group's queue. */
async function isInGroupQueue(jobStore: JobStore, path: string): Promise<boolean> {
  const successor = await jobStore.at(path);
  if (successor === undefined || (successor.record.dueAt ?? 0) > nowMs()) return false;
  // A job that took the successor's id may be queued behind it in the group. The successor must not
  // count then, or each would wait for the other.
  const job = await jobStore.find(successor.id);
  return job?.state !== 'blocked' || !keepsId(job, successor);
}
