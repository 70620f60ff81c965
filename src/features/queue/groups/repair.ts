/**
 * Frees job queue groups that are still marked busy although their job is gone.
 *
 * The jobs of a group run one at a time. The key `busy/GROUP` names the job that holds the group,
 * and the commit that finishes that job normally deletes it. There are two exceptions: a balsa
 * 0.4.0 worker does not know about groups, and a cancelled job leaves its group busy for a grace
 * period (`grace.ts`).
 */
import type { StoreEntry } from '../../../api/store.js';
import { reserve } from '../changes.js';
import { departureCounterOf } from '../counters.js';
import type { Check, JobStore } from '../job-store.js';
import { groupIn } from '../keys.js';
import { holdsGroup, JobWriter } from '../writer.js';

/** The minimum interval between checks of the busy groups while a 0.4.0 worker is running. */
export const repairIntervalMs = 250;

/**
 * Frees the groups whose job was finished by a 0.4.0 worker.
 *
 * Only that release writes `departed` counters for waiting and delayed jobs. If such a counter
 * exists, all busy groups are checked. Its value is then moved to this release's counter, so that
 * the check does not repeat.
 */
export async function repairGroups(jobStore: JobStore): Promise<void> {
  const counters: StoreEntry[] = [];
  for await (const entry of jobStore.entries({ prefix: 'meta/departed/' })) {
    if (/\/(?:waiting|delayed)-\d$/.test(entry.key)) counters.push(entry);
  }
  if (counters.length === 0) return;
  const { pageJobs: limit } = jobStore.limits;
  for (let gt: string | undefined; ; ) {
    const page = await jobStore.paths({ prefix: 'busy/', gt, limit });
    // If no group is busy, leave the 0.4.0 counters as they are.
    if (page.length === 0 && gt === undefined) return;
    await Promise.all(page.map((path) => freeGroupIfUnheld(jobStore, path.slice('busy/'.length))));
    if (page.length < limit) break;
    gt = page.at(-1);
  }
  await jobStore.counters.sum(counters, (key) =>
    departureCounterOf(/waiting-\d$/.test(key) ? 'waiting' : 'delayed'),
  );
}

/**
 * Frees a group unless the job in `busy/GROUP` still holds it. `mark` is the group's
 * `meta/stopping/` key, which stands for its grace period. If it is given, the same commit checks
 * and deletes that key.
 */
export async function freeGroupIfUnheld(
  jobStore: JobStore,
  group: string,
  mark?: Check,
): Promise<void> {
  const busy = await jobStore.read<string>(`busy/${group}`);
  const job = busy.value === undefined ? undefined : await jobStore.find(busy.value);
  const isTaken = job && groupIn(job.rank) === group && holdsGroup(job);
  if (isTaken && !mark) return;
  const write = jobStore.store.atomic();
  if (mark) write.check(mark).delete(mark.key);
  if (!isTaken) {
    const writer = new JobWriter(jobStore, write.check(busy));
    writer.releaseGroup(group, { isFollower: true });
    writer.flush();
  }
  await write.commit(reserve);
}
