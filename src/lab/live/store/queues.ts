/** The queues of a store for the page, through `balsa/queue`. */
import type { BalsaStore } from '../../../api/balsa-store.js';
import { shortened } from '../../../print/text-buffer.js';
import { openQueue } from '../../../queue/index.js';
import { namesFrom } from '../../../queue/metrics.js';
import type { Answers, JobRow, Questions } from '../../recording/store-view.js';
import { previewOf, textOf } from './keys.js';

const queuesMax = 10;
const jobsMax = 10;
const dataLengthMax = 10_000;
const errorLengthMax = 300;

export async function queuesOf(
  store: BalsaStore,
  { from }: Questions['queues'],
): Promise<Answers['queues']> {
  const names: string[] = [];
  for await (const name of namesFrom(store, from)) if (names.push(name) > queuesMax) break;
  const rows = names.slice(0, queuesMax).map(async (name) => {
    return { name, ...(await openQueue(store, name).metrics()) };
  });
  return { rows: await Promise.all(rows), next: names[queuesMax] };
}

export async function jobsOf(
  store: BalsaStore,
  { queue, state, from }: Questions['jobs'],
): Promise<Answers['jobs']> {
  const { jobs, next } = await openQueue(store, queue).jobs(state, { limit: jobsMax, after: from });
  const rows = jobs.map(({ id, data, attempts, attemptsMax, failedAt, dueAt, error }): JobRow => {
    const texts = { preview: previewOf(data), data: textOf(data, dataLengthMax) };
    const row = { id, ...texts, attempts, attemptsMax, at: failedAt ?? dueAt };
    if (error === undefined) return row;
    const text = `${error.code ?? error.name}: ${error.message}`;
    return { ...row, error: shortened(text, errorLengthMax), stack: error.stack ?? text };
  });
  return { rows, next };
}
