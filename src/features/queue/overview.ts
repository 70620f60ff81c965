/**
 * Read-only summaries of a job queue for the dashboard and the `balsa queue` command: its metrics
 * and settings, its live workers and its schedules.
 */
import type { Store } from '../../for-features.ts';
import { traitsOf } from '../shared/traits.ts';
import { JobStore } from './job-store.ts';
import { schedulePath } from './keys.ts';
import { metricsOf } from './metrics.ts';
import { readRules } from './rules.ts';
import { scheduleInfoOf, scheduleOf } from './schedules.ts';
import type { QueueMetrics, ScheduleInfo, WorkLimits } from './types/index.ts';

export interface QueueOverview extends QueueMetrics {
  readonly name: string;
  /** How many completed jobs are kept. */
  readonly kept: number;
  /** How many workers are alive. */
  readonly workers: number;
  readonly isPaused: boolean;
  readonly limits: WorkLimits;
}

export interface WorkerOverview {
  readonly pid: number;
  readonly startedAt: number;
  /** How many active jobs the worker has. */
  readonly active: number;
}

export interface ScheduleOverview extends ScheduleInfo {
  /** The most recent due time for which a job was added, or `undefined` if there is none. */
  readonly lastAt: number | undefined;
}

export async function queueOverviewOf(store: Store, name: string): Promise<QueueOverview> {
  const jobStore = new JobStore(store, name, traitsOf(store));
  const [metrics, kept, workers, { isPaused = false, ...limits }] = await Promise.all([
    metricsOf(jobStore),
    store.count({ prefix: `${jobStore.prefix}completed/` }),
    jobStore.workers(),
    readRules(jobStore),
  ]);
  return { name, ...metrics, kept, workers: workers.length, isPaused, limits };
}

/** Lists the live workers, oldest first. */
export async function workersOf(store: Store, name: string): Promise<WorkerOverview[]> {
  const jobStore = new JobStore(store, name, traitsOf(store));
  const workers = (await jobStore.workers()).map(async ({ name: worker, pid, startedAt }) => {
    const active = await store.count({ prefix: `${jobStore.prefix}active/${worker}/` });
    return { pid, startedAt, active };
  });
  return (await Promise.all(workers)).sort((a, b) => a.startedAt - b.startedAt);
}

/** Lists the schedules sorted by name, starting at `first`. */
export async function schedulesOf(
  store: Store,
  name: string,
  { first = '', limit }: { readonly first?: string; readonly limit?: number } = {},
): Promise<ScheduleOverview[]> {
  const jobStore = new JobStore(store, name, traitsOf(store));
  const range = { prefix: schedulePath, gte: schedulePath + first, ...(limit && { limit }) };
  const schedules: ScheduleOverview[] = [];
  for await (const entry of jobStore.entries(range)) {
    const schedule = scheduleOf(jobStore, entry);
    schedules.push({ ...scheduleInfoOf(schedule), lastAt: schedule.record.lastAt || undefined });
  }
  return schedules;
}
