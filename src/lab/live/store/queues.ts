/**
 * Builds the dashboard's paginated views of a store's job queues (`balsa/queue`): the queues with
 * their statistics, their schedules, and the jobs in a given state. Each function returns up to ten
 * rows and a `next` cursor. Job data, results and errors are converted to text of limited length.
 */
import type { Store } from '../../../api/store.ts';
import { shortened } from '../../../base/print/text-buffer.ts';
import { systemClock } from '../../../base/time/clock.ts';
import { type JobInfo, openQueue } from '../../../features/queue/index.ts';
import { namesFrom } from '../../../features/queue/metrics.ts';
import { queueOverviewOf, schedulesOf } from '../../../features/queue/overview.ts';
import type {
  JobRow,
  QueueRow,
  ScheduleRow,
  StoreQueries,
  StoreResponses,
  ValueText,
} from '../../recording/store-view.ts';
import type { Growth } from './growth.ts';
import { previewOf, textOf } from './value-text.ts';

const queuesMax = 10;
const jobsMax = 10;
const schedulesMax = 10;
const dataLengthMax = 10_000;
const errorLengthMax = 300;

export async function queuesOf(
  { store, growth }: { readonly store: Store; readonly growth: Growth },
  { from }: StoreQueries['queues'],
): Promise<StoreResponses['queues']> {
  const names: string[] = [];
  for await (const name of namesFrom(store, from)) if (names.push(name) > queuesMax) break;
  const rows = names.slice(0, queuesMax).map(async (name): Promise<QueueRow> => {
    const queue = await queueOverviewOf(store, name);
    const sample = { atMs: systemClock.nowMs(), total: queue.completedTotal };
    return { ...queue, recentlyCompleted: growth.record(name, sample) };
  });
  return { rows: await Promise.all(rows), next: names[queuesMax] };
}

/**
 * Returns one page of the schedules of several queues. The cursor has the form
 * `<index in queues>/<schedule name>`.
 */
export async function schedulePageOf(
  store: Store,
  { queues, from = '0/' }: StoreQueries['schedules'],
): Promise<StoreResponses['schedules']> {
  const start = Number.parseInt(from, 10);
  const rows: ScheduleRow[] = [];
  for (const [at, queue] of queues.slice(0, queuesMax).entries()) {
    if (at < start) continue;
    const first = at === start ? from.slice(from.indexOf('/') + 1) : '';
    const limit = schedulesMax + 1 - rows.length;
    for (const schedule of await schedulesOf(store, queue, { first, limit })) {
      if (rows.length === schedulesMax) return { rows, next: `${at}/${schedule.name}` };
      rows.push({ queue, ...schedule });
    }
  }
  return { rows };
}

export async function jobsOf(
  store: Store,
  { queue, state, from, reverse = false }: StoreQueries['jobs'],
): Promise<StoreResponses['jobs']> {
  const page = { limit: jobsMax, after: from, reverse };
  const { jobs, next } = await openQueue<unknown>(store, queue).jobs(state, page);
  return { rows: jobs.map(rowOf), next };
}

function rowOf(job: JobInfo<unknown>): JobRow {
  const { id, data, attempts, attemptsMax, completedAt, failedAt, dueAt, error } = job;
  const row = {
    id,
    ...(job.originalId !== undefined && { originalId: job.originalId }),
    preview: previewOf(data),
    data: textOf(data, dataLengthMax),
    attempts,
    attemptsMax,
    at: completedAt ?? failedAt ?? dueAt,
    progress: valueTextOf(job.progress),
    result: valueTextOf(job.result),
  };
  if (error === undefined) return row;
  const text = `${error.code ?? error.name}: ${error.message}`;
  return { ...row, error: shortened(text, errorLengthMax), stack: error.stack ?? text };
}

function valueTextOf(value: unknown): ValueText | undefined {
  if (value === undefined) return undefined;
  return { preview: previewOf(value), text: textOf(value, dataLengthMax) };
}
