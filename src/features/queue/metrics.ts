/** What an operator wants to know of the queues of a store. */

import type { BalsaStore } from '../../api/balsa-store.js';
import { familyOf, quoted } from '../../status/prometheus-text.js';
import { nowMs } from '../shared/ambient.js';
import { namesBelow } from '../shared/names.js';
import { traitsOf } from '../shared/traits.js';
import type { BalsaQueueMetrics } from './balsa-queue.js';
import { JobStore, type StoredJob } from './job-store.js';
import { isSuccessor, placeOf, priorityIn, priorityPart, rootPrefix, timeIn } from './keys.js';
import { queueLimits } from './limits.js';

/** The search for the oldest due job reads at most so much of each state. */
const requestsMax = 200;
const scannedBytesMax = 32 * 2 ** 20;

/** It sorts behind every character of a rank. */
const afterRanks = '~';

export async function metricsOf(jobStore: JobStore): Promise<BalsaQueueMetrics> {
  const [counts, dueAt] = await Promise.all([jobStore.counts(), oldestDueAt(jobStore)]);
  return { ...counts, oldestDueMs: Math.max(0, nowMs() - dueAt) };
}

export async function namesIn(store: BalsaStore): Promise<string[]> {
  const names: string[] = [];
  for await (const name of namesFrom(store)) names.push(name);
  return names.sort();
}

/** In the order of their keys, from this queue on. */
export function namesFrom(store: BalsaStore, first?: string): AsyncGenerator<string> {
  return namesBelow(store, { root: rootPrefix, pageKeys: queueLimits.pageJobs, first });
}

/** The metrics of all queues, by name. */
export function allMetrics(store: BalsaStore): Promise<(BalsaQueueMetrics & { name: string })[]> {
  const traits = traitsOf(store);
  return readEach(store, async (name) => {
    return { name, ...(await metricsOf(new JobStore(store, name, traits))) };
  });
}

/** Reads something of each queue, by name. */
export async function readEach<T>(
  store: BalsaStore,
  read: (name: string) => Promise<T>,
): Promise<T[]> {
  const names = await namesIn(store);
  const { queuesAtOnce } = queueLimits;
  const queues: T[] = [];
  for (let at = 0; at < names.length; at += queuesAtOnce) {
    queues.push(...(await Promise.all(names.slice(at, at + queuesAtOnce).map(read))));
  }
  return queues;
}

export function prometheusOf(queues: readonly (BalsaQueueMetrics & { name: string })[]): string {
  const measured = queues.map((subject) => ({
    labels: [`queue=${quoted(subject.name)}`],
    subject,
  }));
  const jobs = measured.flatMap(({ labels, subject }) =>
    (['waiting', 'delayed', 'active', 'failed'] as const).map((state) => {
      return { labels: [...labels, `state="${state}"`], subject: subject[state] };
    }),
  );
  const age = 'For how long the oldest due job has waited.';
  return [
    familyOf('balsa_queue_', ['jobs', 'Jobs in each state.', (count) => count], jobs),
    familyOf(
      'balsa_queue_',
      ['completed_total', 'Jobs that were completed.', (one) => one.completedTotal],
      measured,
    ),
    familyOf(
      'balsa_queue_',
      ['failed_total', 'Jobs that have failed for good.', (one) => one.failedTotal],
      measured,
    ),
    familyOf(
      'balsa_queue_',
      ['oldest_due_seconds', age, (one) => one.oldestDueMs / 1_000],
      measured,
    ),
  ].join('');
}

/** A delayed job is due, too, if no worker has moved it yet. `Infinity` if there is no job. */
async function oldestDueAt(jobStore: JobStore): Promise<number> {
  const [[delayed], ...times] = await Promise.all([
    jobStore.paths({ prefix: 'delayed/', limit: 1 }),
    jobStore.store
      .count({ prefix: `${jobStore.prefix}busy/` })
      .then((groups) => oldestIn(jobStore, 'waiting/', 2 * groups)),
    oldestIn(jobStore, 'blocked/', 0),
  ]);
  return Math.min(delayed === undefined ? Infinity : timeIn(placeOf(delayed)), ...times);
}

/**
 * The jobs of a priority, or of a group, are in the order of adding, and none is due before it was
 * added. So the rest of them is skipped once a job was added after the oldest due time so far.
 * Mostly that is the first job. Only delayed and retried jobs keep a place that is older than they.
 * A job of a group may stand behind newer ones, but among the first `depth` of its priority.
 */
async function oldestIn(jobStore: JobStore, prefix: string, depth: number): Promise<number> {
  const counts = new Map<string, number>();
  let [oldest, bytes, limit] = [Infinity, 0, 1];
  let gt: string | undefined;
  for (let requests = 0; requests < requestsMax && bytes < scannedBytesMax; requests += 1) {
    const jobs = await jobStore.jobs({ prefix, gt, limit });
    for (const job of jobs) {
      const { record } = job;
      const section = sectionPrefixOf(job);
      counts.set(section, (counts.get(section) ?? 0) + 1);
      oldest = Math.min(oldest, record.dueAt ?? record.addedAt);
      bytes += record.data?.length ?? 0;
    }
    const last = jobs[limit - 1];
    if (last === undefined) break;
    const isDone =
      last.record.addedAt >= oldest && (counts.get(sectionPrefixOf(last)) ?? 0) > depth;
    gt = isDone ? sectionPrefixOf(last) + afterRanks : jobStore.pathOf(last.key);
    // A page of one long line was read in vain. Short lines, and unfinished ones, need longer pages.
    const wasInVain =
      isDone && limit > 1 && sectionPrefixOf(jobs[0] as StoredJob) === sectionPrefixOf(last);
    limit = wasInVain ? 1 : Math.min(2 * limit, jobStore.limits.pageJobs);
  }
  return oldest;
}

/** What the paths of all jobs of its priority, or of its group, begin with. */
function sectionPrefixOf(job: StoredJob): string {
  const priority = priorityPart(priorityIn(job.rank));
  if (job.state === 'waiting') return `waiting/${priority}`;
  return `blocked/${job.section}/${isSuccessor(job) ? priority : ''}`;
}
