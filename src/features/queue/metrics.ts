/**
 * Monitoring for job queues: lists the queues of a store, reads each queue's job counts and the age
 * of its oldest due job, and formats these metrics for Prometheus. Used by `queue.metrics`,
 * `listQueues`, `queuePrometheus`, the CLI and the dashboard.
 */

import { formatMetricFamily, quoted, type Store } from '../../for-features.ts';
import { nowMs } from '../shared/ambient.ts';
import { namesBelow } from '../shared/names.ts';
import { traitsOf } from '../shared/traits.ts';
import { isFollower } from './groups/fairness.ts';
import { JobStore, type StoredJob } from './job-store.ts';
import { isSuccessor, locationOf, priorityIn, priorityPart, rootPrefix, timeIn } from './keys.ts';
import { queueLimits } from './limits.ts';
import type { JobRecord } from './records.ts';
import type { QueueMetrics } from './types/index.ts';

/** Limits on the requests and bytes that the search for the oldest due job spends on each state. */
const requestsMax = 200;
const scannedBytesMax = 32 * 2 ** 20;

/** Sorts after every character that a rank (a job's sort key) can contain. */
const afterRanks = '~';

export async function metricsOf(jobStore: JobStore): Promise<QueueMetrics> {
  const [counts, dueAt] = await Promise.all([jobStore.counts(), oldestDueAt(jobStore)]);
  return { ...counts, oldestDueMs: Math.max(0, nowMs() - dueAt) };
}

export async function namesIn(store: Store): Promise<string[]> {
  return (await Array.fromAsync(namesFrom(store))).sort();
}

/** Yields the names of the store's queues in key order, starting at `first`. */
export function namesFrom(store: Store, first?: string): AsyncGenerator<string> {
  return namesBelow(store, { root: rootPrefix, pageKeys: queueLimits.pageJobs, first });
}

/** Reads the metrics of all queues, sorted by name. */
export function allMetrics(store: Store): Promise<(QueueMetrics & { name: string })[]> {
  const traits = traitsOf(store);
  return readEach(store, async (name) => {
    return { name, ...(await metricsOf(new JobStore(store, name, traits))) };
  });
}

/** Calls `read` for each queue, a few at a time, and returns the results sorted by queue name. */
export async function readEach<T>(store: Store, read: (name: string) => Promise<T>): Promise<T[]> {
  const names = await namesIn(store);
  const { queuesAtOnce } = queueLimits;
  const queues: T[] = [];
  for (let at = 0; at < names.length; at += queuesAtOnce) {
    queues.push(...(await Promise.all(names.slice(at, at + queuesAtOnce).map(read))));
  }
  return queues;
}

export function prometheusOf(queues: readonly (QueueMetrics & { name: string })[]): string {
  const measured = queues.map((subject) => ({
    labels: [`queue=${quoted(subject.name)}`],
    subject,
  }));
  const jobs = measured.flatMap(({ labels, subject }) =>
    (['waiting', 'delayed', 'active', 'failed'] as const).map((state) => {
      return { labels: [...labels, `state="${state}"`], subject: subject[state] };
    }),
  );
  const age = 'How long the oldest due job has been waiting for a worker.';
  return [
    formatMetricFamily(
      'balsa_queue_',
      ['jobs', 'Number of jobs in each state.', (count) => count],
      jobs,
    ),
    formatMetricFamily(
      'balsa_queue_',
      ['completed_total', 'Total number of completed jobs.', (one) => one.completedTotal],
      measured,
    ),
    formatMetricFamily(
      'balsa_queue_',
      ['failed_total', 'Total number of jobs that failed permanently.', (one) => one.failedTotal],
      measured,
    ),
    formatMetricFamily(
      'balsa_queue_',
      ['oldest_due_seconds', age, (one) => one.oldestDueMs / 1_000],
      measured,
    ),
  ].join('');
}

/**
 * Returns the earliest due time of any job that has yet to start, or `Infinity` if there is none.
 * Delayed jobs are included, because a due job stays `delayed` until a worker moves it.
 */
async function oldestDueAt(jobStore: JobStore): Promise<number> {
  const [[delayed], ...times] = await Promise.all([
    jobStore.paths({ prefix: 'delayed/', limit: 1 }),
    oldestIn(jobStore, 'waiting/'),
    oldestIn(jobStore, 'blocked/'),
    oldestFollowerIn(jobStore),
  ]);
  return Math.min(delayed === undefined ? Infinity : timeIn(locationOf(delayed)), ...times);
}

/**
 * Finds the earliest due time among the _followers_, which are the jobs of groups that were queued
 * behind newer jobs (`groups/fairness.ts`).
 */
async function oldestFollowerIn(jobStore: JobStore): Promise<number> {
  const { store, prefix, records, limits } = jobStore;
  const valuesOf = async <T>(paths: string[]): Promise<T[]> => {
    const values = paths.length > 0 ? await store.getMany(paths.map((path) => prefix + path)) : [];
    return values.flatMap((value) => (value ? [records.fromValue<T>(value)] : []));
  };
  let [oldest, bytes, limit] = [Infinity, 0, 1];
  let gt: string | undefined;
  for (let requests = 0; requests < requestsMax && bytes < scannedBytesMax; requests += 3) {
    // A follower holds its group, so `busy/GROUP` contains its id, and `id/ID` contains its path.
    const idPaths: string[] = [];
    for await (const { key, value } of jobStore.entries({ prefix: 'busy/', gt, limit })) {
      idPaths.push(`id/${records.fromValue<string>(value)}`);
      gt = jobStore.pathOf(key);
    }
    const paths = await valuesOf<string>(idPaths);
    for (const record of await valuesOf<JobRecord>(paths.filter(isFollower))) {
      oldest = Math.min(oldest, record.dueAt ?? record.addedAt);
      bytes += record.data?.length ?? 0;
    }
    if (idPaths.length < limit) break;
    limit = Math.min(2 * limit, limits.pageJobs);
  }
  return oldest;
}

/**
 * Finds the earliest due time among the jobs under `prefix` without reading all of them.
 *
 * The jobs of one priority, or of one group, form a section that is sorted by the time of adding,
 * and no job is due before it was added. The rest of a section can therefore be skipped once a job
 * is found that was added at or after the earliest due time so far. Usually that is the section's
 * first job, because only delayed and retried jobs have a place in the order that is older than
 * their due time.
 *
 * Followers are out of this order, so `oldestFollowerIn` reads them separately.
 */
async function oldestIn(jobStore: JobStore, prefix: string): Promise<number> {
  let [oldest, bytes, limit] = [Infinity, 0, 1];
  let gt: string | undefined;
  for (let requests = 0; requests < requestsMax && bytes < scannedBytesMax; requests += 1) {
    const jobs = await jobStore.jobs({ prefix, gt, limit });
    for (const { record } of jobs) {
      oldest = Math.min(oldest, record.dueAt ?? record.addedAt);
      bytes += record.data?.length ?? 0;
    }
    const last = jobs[limit - 1];
    if (last === undefined) break;
    const [section, path] = [sectionPrefixOf(last), jobStore.pathOf(last.key)];
    const isDone = last.record.addedAt >= oldest;
    gt = isDone ? section + afterRanks : path;
    // If the page lay within one long section, most of it was wasted, so go back to single jobs.
    // Short sections and unfinished ones need larger pages.
    const wasWasted = isDone && limit > 1 && sectionPrefixOf(jobs[0] as StoredJob) === section;
    limit = wasWasted ? 1 : Math.min(2 * limit, jobStore.limits.pageJobs);
  }
  return oldest;
}

/**
 * The path prefix shared by all waiting jobs with this job's priority, or by all blocked jobs of
 * its group.
 */
function sectionPrefixOf(job: StoredJob): string {
  const priority = priorityPart(priorityIn(job.rank));
  if (job.state === 'waiting') return `waiting/${priority}`;
  return `blocked/${job.section}/${isSuccessor(job) ? priority : ''}`;
}
