/**
 * The job queues panel in the web dashboard's store view. It polls the server and lists each queue
 * with its job counts, throughput, workers and limits, and buttons to pause it or retry its failed
 * jobs. It also owns the schedules panel and the jobs panel, which opens when a count is clicked.
 */
import type { JobState, QueueRow } from '../../../src/lab/recording/store-view.ts';
import { clockText, durationText, exactDurationText } from '../../../src/lab/recording/times.ts';
import { counted } from '../../shared/words.ts';
import { countText, escapeInvisible } from './figures.ts';
import { JobPanel, stateHeads } from './job-panel.ts';
import { Panel, type Refreshable, type StoreContext } from './panel.ts';
import { SchedulePanel } from './schedule-panel.ts';
import { type Action, type Cell, type Column, Table } from './table.ts';

const states = ['waiting', 'delayed', 'active', 'failed'] as const;
/**
 * The shortest period over which a rate is shown. Below it, a single job would distort the rate.
 */
const measuredMsMin = 5_000;

export class QueuePanel {
  readonly panels: readonly Refreshable[];
  readonly #context: StoreContext;
  readonly #jobs: JobPanel;
  readonly #schedules: SchedulePanel;

  readonly #table = new Table<QueueRow>('queues', [
    { head: 'Queue', kind: 'code', of: ({ name }) => escapeInvisible(name) },
    ...states.map((state): Column<QueueRow> => {
      const of = (row: QueueRow): Cell => this.#countOf(row, state, row[state]);
      return { head: stateHeads[state], kind: 'number', of };
    }),
    {
      head: 'Completed',
      kind: 'number',
      of: (row) => this.#countOf(row, 'completed', row.completedTotal),
    },
    { head: 'Jobs/min', kind: 'number', of: rateText },
    { head: 'Longest wait', kind: 'number', of: oldestText },
    { head: 'Workers', kind: 'number', of: (row) => this.#workersOf(row) },
    { head: 'Limits', kind: 'wide', of: limitsOf },
    { head: 'Actions', kind: 'for-changes', of: (row) => this.#changesOf(row) },
  ]);

  constructor(context: StoreContext) {
    this.#context = context;
    this.#jobs = new JobPanel(context);
    this.#schedules = new SchedulePanel(context);
    const queues = new Panel(context.sendQuery, {
      part: 'queues',
      question: () => (context.isShown() ? {} : undefined),
      show: ({ rows }) => this.#show(rows),
    });
    this.panels = [queues, this.#jobs.panel, this.#schedules.panel];
  }

  #show(rows: readonly QueueRow[]): string {
    this.#table.show(rows, ({ name }) => name);
    this.#jobs.suggest(rows.find(({ failed }) => failed > 0)?.name);
    this.#schedules.follow(rows.map(({ name }) => name));
    return rows.length > 0 ? '' : 'No queues.';
  }

  #countOf({ name: queue }: QueueRow, state: JobState, count: number): Cell {
    if (count === 0) return '0';
    const label = `${countText(count)} ${state} in ${escapeInvisible(queue)}`;
    return { text: countText(count), label, act: () => this.#jobs.choose({ queue, state }) };
  }

  #workersOf({ name: queue, workers, oldestDueMs }: QueueRow): Cell {
    if (workers === 0) return oldestDueMs > 0 ? { warning: 'none' } : '0';
    const act = async (): Promise<void> => {
      const response = await this.#context.sendQuery('workers', { queue });
      const lines = (response.isDone ? response.answer.rows : []).map(
        ({ pid, startedAt, active }) => {
          return `PID ${pid}, started at ${clockText(startedAt)}, ${counted(active, 'active job')}`;
        },
      );
      const text = response.isDone ? lines.join('\n') : response.text;
      this.#context.showText(`Workers for ${escapeInvisible(queue)}`, text);
    };
    const label = `${counted(workers, 'worker')} for ${escapeInvisible(queue)}`;
    return { text: countText(workers), label, act };
  }

  #changesOf({ name: queue, failed, isPaused }: QueueRow): Action[] {
    const { change } = this.#context;
    const retry = `Retry all failed jobs in ${escapeInvisible(queue)}`;
    const retryAll = {
      text: 'Retry all',
      label: retry,
      act: () => {
        const question = `${retry}? ${counted(failed, 'job')} will run again.`;
        change({ order: 'retry-failed', queue }, question);
      },
    };
    const verb = isPaused ? 'Resume' : 'Pause';
    const label = `${verb} queue ${escapeInvisible(queue)}`;
    const act = (): void => {
      const question = `${label}? No new jobs will start until you resume it. Active jobs keep running.`;
      if (isPaused) change({ order: 'resume-queue', queue });
      else change({ order: 'pause-queue', queue }, question);
    };
    return [...(failed > 0 ? [retryAll] : []), { text: `${verb} queue`, label, act }];
  }
}

function oldestText({ oldestDueMs }: QueueRow): string {
  return oldestDueMs > 0 ? durationText(oldestDueMs) : '–';
}

/** Formats the jobs completed per minute. `≈` marks a rate extrapolated from less than a minute. */
function rateText({ recentlyCompleted: { by, withinMs } }: QueueRow): string {
  if (withinMs < measuredMsMin) return '…';
  return `${withinMs < 60_000 && by > 0 ? '≈ ' : ''}${countText((by * 60_000) / withinMs)}`;
}

function limitsOf({ isPaused, limits: { activeMax, startsMax, windowMs = 0 } }: QueueRow): Cell {
  const texts = [
    ...(activeMax === undefined ? [] : [`${countText(activeMax)} at a time`]),
    ...(startsMax === undefined
      ? []
      : [`${countText(startsMax)} per ${exactDurationText(windowMs)}`]),
  ];
  return isPaused ? { warning: ['paused', ...texts].join(', ') } : texts.join(', ') || '–';
}
