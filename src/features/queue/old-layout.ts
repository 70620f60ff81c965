/**
 * Repairs a stored job queue that a 0.4.0 worker has processed. Each worker does this once, when it
 * starts.
 *
 * The jobs of a group run one at a time. The key `busy/GROUP` names the group's current job, and is
 * deleted by the commit that finishes the job. Release 0.4.0 did not know about groups, so it may
 * have left a group marked busy.
 */
import type { StoreEntry } from '../../for-features.ts';
import { departureCounterOf } from './counters.ts';
import { freeGroupIfUnheld } from './groups/grace.ts';
import type { JobStore } from './job-store.ts';

/**
 * Frees the groups whose job was finished by a 0.4.0 worker.
 *
 * Only that release wrote `departed` counters for waiting and delayed jobs. If such a counter
 * exists, all busy groups are checked. Its value is then moved to the current counter, so that the
 * check does not repeat.
 */
export async function repairGroups(jobStore: JobStore): Promise<void> {
  const counters: StoreEntry[] = [];
  for await (const entry of jobStore.entries({ prefix: 'meta/departed/' })) {
    if (/\/(?:waiting|delayed)-\d$/.test(entry.key)) counters.push(entry);
  }
  if (counters.length === 0) return;
  const { pageJobs: limit } = jobStore.limits;
  for (let gt: string | undefined; ;) {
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
