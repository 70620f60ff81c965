/**
 * The jobs panel in the web dashboard's store view. It polls the server for the jobs of one
 * selected queue in one state, such as "failed", and lists them with buttons to retry, cancel or
 * remove each.
 */
import type { JobRow, JobState } from '../../../src/lab/recording/store-view.ts';
import { clockText } from '../../../src/lab/recording/times.ts';
import { element, setText } from '../elements.ts';
import { escapeInvisible } from './figures.ts';
import { Panel, type StoreContext } from './panel.ts';
import { type Action, type Cell, Table } from './table.ts';

interface Choice {
  readonly queue: string;
  readonly state: JobState;
}

type ListedJob = JobRow & Choice;

export const stateHeads: Readonly<Record<JobState, string>> = {
  waiting: 'Waiting',
  delayed: 'Delayed',
  active: 'Active',
  failed: 'Failed',
  completed: 'Completed',
};

export class JobPanel {
  readonly panel: Panel<'jobs'>;
  readonly #context: StoreContext;
  #choice: Choice | undefined;

  readonly #table = new Table<ListedJob>('jobs', [
    { head: 'Job', kind: 'code', of: ({ id }) => escapeInvisible(id) },
    {
      head: 'Added as',
      kind: 'code',
      isOptional: true,
      of: ({ originalId }) => (originalId === undefined ? '' : escapeInvisible(originalId)),
    },
    { head: 'Data', kind: 'code', of: ({ id, preview, data }) => this.#opener(id, preview, data) },
    {
      head: 'Last error',
      kind: 'code',
      isOptional: true,
      of: ({ id, error, stack }) => this.#opener(id, error, stack),
    },
    {
      head: 'Progress',
      kind: 'code',
      isOptional: true,
      of: ({ id, progress }) => this.#opener(id, progress?.preview, progress?.text),
    },
    {
      head: 'Result',
      kind: 'code',
      isOptional: true,
      of: ({ id, result }) => this.#opener(id, result?.preview, result?.text),
    },
    {
      head: 'Failed attempts',
      kind: 'number',
      of: (job) => `${job.attempts} of ${job.attemptsMax}`,
    },
    { head: 'Finished or due', kind: 'number', of: ({ at }) => clockText(at) },
    { head: 'Actions', kind: 'for-changes', of: (job) => this.#changesOf(job) },
  ]);

  constructor(context: StoreContext) {
    this.#context = context;
    this.panel = new Panel(context.sendQuery, {
      part: 'jobs',
      question: () => {
        const choice = context.isShown() ? this.#choice : undefined;
        return choice && { ...choice, reverse: hasEnded(choice) };
      },
      show: ({ rows }) => this.#show(rows),
    });
  }

  /**
   * Selects the failed jobs of `queue`, unless something is already selected. The caller passes the
   * first queue that has failed jobs.
   */
  suggest(queue: string | undefined): void {
    if (queue !== undefined && !this.#choice) this.choose({ queue, state: 'failed' });
  }

  choose(choice: Choice): void {
    this.#choice = choice;
    this.#table.show([], String);
    const order = hasEnded(choice) ? ', newest first' : '';
    const title = `${stateHeads[choice.state]} jobs in ${escapeInvisible(choice.queue)}${order}`;
    setText(element('jobs-name'), title);
    element('store-jobs').hidden = false;
    this.panel.reset();
  }

  #show(rows: readonly JobRow[]): string {
    const choice = this.#choice as Choice;
    const jobs = rows.map((job) => ({ ...job, ...choice }));
    this.#table.show(jobs, ({ id }) => id);
    if (choice.state === 'completed')
      return 'Completed jobs are listed only if they were added with the keepMs option.';
    return rows.length > 0 ? '' : 'No jobs.';
  }

  /** Returns a cell with a one-line preview that opens the full text when clicked. */
  #opener(id: string, line: string | undefined, text = ''): Cell {
    if (line === undefined) return '';
    return {
      text: escapeInvisible(line),
      act: () => this.#context.showText(escapeInvisible(id), text),
    };
  }

  #changesOf({ queue, state, id }: ListedJob): Action[] {
    const { change } = this.#context;
    const job = `job ${escapeInvisible(id)}`;
    if (state === 'active') {
      const question = `Cancel ${job}? This aborts its handler's signal and removes the job.`;
      const act = (): void => change({ order: 'cancel-job', queue, id }, question);
      return [{ text: 'Cancel', label: `Cancel ${job}`, act }];
    }
    const remove = {
      text: 'Remove',
      label: `Remove ${job}`,
      act: () => change({ order: 'remove-job', queue, id, state }, `Remove ${job}?`),
    };
    const retry = (question?: string): void => change({ order: 'retry-job', queue, id }, question);
    if (state === 'failed') return [{ text: 'Retry', label: `Retry ${job}`, act: retry }, remove];
    if (state !== 'delayed') return [remove];
    const act = (): void => retry(`Run ${job} now, before it is due?`);
    return [{ text: 'Run now', label: `Run ${job} now`, act }, remove];
  }
}

function hasEnded({ state }: Choice): boolean {
  return state === 'failed' || state === 'completed';
}
