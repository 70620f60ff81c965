/** Frees groups whose job is gone, although no commit has said so. */
import type { StoreEntry } from '../../../api/store.js';
import { reserve } from '../changes.js';
import { departureOf } from '../counters.js';
import type { Check, JobStore } from '../job-store.js';
import { groupIn } from '../keys.js';
import { hasTurn, JobWriter } from '../writer.js';

/** While a worker of 0.4.0 runs, the busy groups are checked at most so often. */
export const repairMs = 250;

/**
 * Release 0.4.0 ends a job without freeing its group. Only that release writes the counters
 * `departed` of waiting and delayed jobs. So if one exists, all busy groups are checked, and then
 * its number moves to the counter of this release.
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
    // Without groups, the counters of that release are left alone.
    if (page.length === 0 && gt === undefined) return;
    await Promise.all(page.map((path) => freeIfEnded(jobStore, path.slice('busy/'.length))));
    if (page.length < limit) break;
    gt = page.at(-1);
  }
  await jobStore.counters.sum(counters, (key) =>
    departureOf(/waiting-\d$/.test(key) ? 'waiting' : 'delayed'),
  );
}

/** `mark`: a key that the same commit checks and deletes. */
export async function freeIfEnded(jobStore: JobStore, group: string, mark?: Check): Promise<void> {
  const busy = await jobStore.read<string>(`busy/${group}`);
  const job = busy.value === undefined ? undefined : await jobStore.find(busy.value);
  const isTaken = job && groupIn(job.rank) === group && hasTurn(job);
  if (isTaken && !mark) return;
  const write = jobStore.store.atomic();
  if (mark) write.check(mark).delete(mark.key);
  if (!isTaken) {
    const writer = new JobWriter(jobStore, write.check(busy));
    writer.release(group, { isFollower: true });
    writer.flush();
  }
  await write.commit(reserve);
}
