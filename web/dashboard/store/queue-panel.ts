/** The queues of the store with their counts, and the jobs of one of them. */
import type { JobRow, JobState, QueueRow } from '../../../src/lab/recording/store-view.js';
import { element, put } from '../elements.js';
import { clockText, countText, durationText, visible } from './figures.js';
import { Panel, type StoreContext } from './panel.js';
import { type Action, type Cell, type Column, Table } from './table.js';

interface Choice {
  readonly queue: string;
  readonly state: JobState;
}

type ListedJob = JobRow & Choice;

const heads = { waiting: 'Waiting', delayed: 'Delayed', active: 'Active', failed: 'Failed' };

export class QueuePanel {
  readonly panels: readonly [Panel<'queues'>, Panel<'jobs'>];
  readonly #context: StoreContext;
  /** Until the person chooses, it is the failed jobs of the first queue that has some. */
  #choice: Choice | undefined;

  readonly #queues = new Table<QueueRow>('queues', [
    { head: 'Queue', kind: 'code', of: ({ name }) => visible(name) },
    ...(Object.keys(heads) as JobState[]).map((state): Column<QueueRow> => {
      return { head: heads[state], kind: 'number', of: (row) => this.#countOf(row, state) };
    }),
    { head: 'Oldest due', kind: 'number', of: oldestText },
  ]);

  readonly #jobs = new Table<ListedJob>('jobs', [
    { head: 'Job', kind: 'code', of: ({ id }) => visible(id) },
    { head: 'Data', kind: 'code', of: ({ id, preview, data }) => this.#opener(id, preview, data) },
    {
      head: 'Last error',
      kind: 'code',
      of: ({ id, error, stack }) => this.#opener(id, error, stack),
    },
    { head: 'Attempts', kind: 'number', of: (job) => `${job.attempts} of ${job.attemptsMax}` },
    { head: 'Failed or due', kind: 'number', of: ({ at }) => clockText(at) },
    { head: 'Change', kind: 'for-orders', of: (job) => this.#changesOf(job) },
  ]);

  constructor(context: StoreContext) {
    const { ask, isShown } = context;
    this.#context = context;
    this.panels = [
      new Panel(ask, {
        part: 'queues',
        question: () => (isShown() ? {} : undefined),
        show: ({ rows }) => this.#showQueues(rows),
      }),
      new Panel(ask, {
        part: 'jobs',
        question: () => (isShown() ? this.#choice : undefined),
        show: ({ rows }) => this.#showJobs(rows),
      }),
    ];
  }

  #showQueues(rows: readonly QueueRow[]): string {
    this.#queues.show(rows, ({ name }) => name);
    const failing = rows.find(({ failed }) => failed > 0);
    if (failing && !this.#choice) this.#choose({ queue: failing.name, state: 'failed' });
    return rows.length > 0 ? '' : 'There are no queues.';
  }

  #showJobs(rows: readonly JobRow[]): string {
    const choice = this.#choice as Choice;
    const jobs = rows.map((job) => ({ ...job, ...choice }));
    this.#jobs.show(jobs, ({ id }) => id);
    return rows.length > 0 ? '' : 'There are no jobs here.';
  }

  #choose(choice: Choice): void {
    this.#choice = choice;
    this.#jobs.show([], String);
    put(element('jobs-name'), `${heads[choice.state]} jobs of ${visible(choice.queue)}`);
    element('store-jobs').hidden = false;
    this.panels[1].reset();
  }

  #countOf(row: QueueRow, state: JobState): Cell {
    const { name: queue, [state]: count } = row;
    if (count === 0) return '0';
    const label = `${countText(count)} ${state} in ${visible(queue)}`;
    return { text: countText(count), label, act: () => this.#choose({ queue, state }) };
  }

  /** A line that opens the whole text. */
  #opener(id: string, line: string | undefined, text = ''): Cell {
    if (line === undefined) return '–';
    return { text: visible(line), act: () => this.#context.showText(visible(id), text) };
  }

  #changesOf({ queue, state, id }: ListedJob): Action[] {
    const { change } = this.#context;
    const [retry, remove] = [`Retry the job ${visible(id)}`, `Remove the job ${visible(id)}`];
    const actions = [
      { text: 'Retry', label: retry, act: () => change({ order: 'retry-job', queue, id }) },
      {
        text: 'Remove',
        label: remove,
        act: () => change({ order: 'remove-job', queue, id, state }, `${remove}?`),
      },
    ];
    return state === 'failed' || state === 'delayed' ? actions : actions.slice(1);
  }
}

function oldestText({ oldestDueMs }: QueueRow): string {
  return oldestDueMs > 0 ? durationText(oldestDueMs) : '–';
}
