/**
 * The line of a group, and who is first in it.
 *
 *     free       no job has the turn: `admission.ts` gives it to the first of the line
 *     offered    that job is `waiting`, and loses the turn if another one gets before it
 *     taken      it has begun, and keeps the turn across its attempts
 *     stopping   it is cancelled, and its handler has yet to end (`grace.ts`)
 *
 * Invariant: `busy/GROUP` exists unless the group is free.
 *
 * The line has the blocked jobs of the group and its due successors. Retried jobs come first, and
 * then all in the order of adding.
 */
import { nowMs } from '../../shared/ambient.js';
import type { JobStore, StoredJob } from '../job-store.js';
import { blockedPathOf, groupIn, nextSection, placeOf } from '../keys.js';
import type { Successors } from '../maintenance/successors.js';
import { hasBegun, isRetried } from '../records.js';
import { keepsId } from '../succession.js';

/**
 * The first job of each of these lines. A line that begins with a successor is left out. If a
 * successor becomes an ordinary job between the two reads, the job behind it gets the offer. The
 * worker that claims that job then puts it back.
 */
export async function headsOf(
  jobStore: JobStore,
  known: Successors,
  groups: readonly string[],
): Promise<StoredJob[]> {
  const reads = groups.map((group) => jobStore.jobs({ prefix: `blocked/${group}/`, limit: 1 }));
  const heads = (await Promise.all(reads)).flat();
  if (!known.mayPrecede(heads)) return heads;
  const byGroup = new Map(heads.map((job) => [job.section, job]));
  const successors = await jobStore.paths({ prefix: `blocked/${nextSection}/` });
  const checks = successors.map(async (path) => {
    const { rank } = placeOf(path);
    const head = byGroup.get(groupIn(rank) ?? '');
    const isAhead = head && blockedPathOf(rank) < jobStore.pathOf(head.key);
    if (isAhead && (await isInLine(jobStore, path))) byGroup.delete(head.section);
  });
  await Promise.all(checks);
  return [...byGroup.values()];
}

/** The path of the first blocked job. */
export async function nextIn(jobStore: JobStore, group: string): Promise<string | undefined> {
  return (await jobStore.paths({ prefix: `blocked/${group}/`, limit: 1 }))[0];
}

/** For a job that is waiting, or has just been claimed. */
export function isOffered({ record }: StoredJob): boolean {
  return record.group !== undefined && !hasBegun(record);
}

/** Whether the job at the path `next` has got before this one, so that this one must not begin. */
export function hasLostOffer(job: StoredJob, next: string | undefined): boolean {
  return (
    isOffered(job) && next !== undefined && next < blockedPathOf(job.rank, isRetried(job.record))
  );
}

async function isInLine(jobStore: JobStore, path: string): Promise<boolean> {
  const successor = await jobStore.at(path);
  if (successor === undefined || (successor.record.dueAt ?? 0) > nowMs()) return false;
  // A job that has taken its id may stand behind it, and each would wait for the other.
  const job = await jobStore.find(successor.id);
  return job?.state !== 'blocked' || !keepsId(job, successor);
}
