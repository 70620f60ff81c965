/**
 * The schedules panel in the web dashboard's store view. It lists the cron schedules of the job
 * queues currently displayed, with their last and next due times, and warns if one is overdue. The
 * panel is hidden if those queues have no schedules.
 */
import type { ScheduleRow } from '../../../src/lab/recording/store-view.ts';
import { clockText, durationText } from '../../../src/lab/recording/times.ts';
import { element } from '../elements.ts';
import { escapeInvisible } from './figures.ts';
import { Panel, type StoreContext } from './panel.ts';
import { type Cell, Table } from './table.ts';

/**
 * A worker normally adds a scheduled job within this long of its due time. Later counts as overdue.
 */
const lateMs = 5_000;

export class SchedulePanel {
  readonly panel: Panel<'schedules'>;
  #queues: readonly string[] = [];

  readonly #table = new Table<ScheduleRow>('schedules', [
    { head: 'Schedule', kind: 'code', of: ({ name }) => escapeInvisible(name) },
    { head: 'Queue', kind: 'wide', of: ({ queue }) => escapeInvisible(queue) },
    {
      head: 'Pattern',
      kind: 'wide',
      of: (row) => escapeInvisible(`${row.cron} (${row.timeZone})`),
    },
    {
      head: 'Last run',
      kind: 'number',
      of: ({ lastAt }) => (lastAt ? clockText(lastAt) : 'never'),
    },
    { head: 'Next run', kind: 'number', of: ({ nextAt }) => clockText(nextAt) },
    { head: 'Due', kind: 'number', of: dueOf },
  ]);

  constructor({ sendQuery, isShown }: StoreContext) {
    this.panel = new Panel(sendQuery, {
      part: 'schedules',
      question: () => (isShown() ? { queues: this.#queues } : undefined),
      show: ({ rows }, { isFirst }) => {
        this.#table.show(rows, ({ queue, name }) => JSON.stringify([queue, name]));
        element('store-schedules').hidden = isFirst && rows.length === 0;
        return `Times are in your browser's time zone (${Intl.DateTimeFormat().resolvedOptions().timeZone}).`;
      },
    });
  }

  /** Sets the queues whose schedules are shown. */
  follow(queues: readonly string[]): void {
    if (JSON.stringify(queues) === JSON.stringify(this.#queues)) return;
    this.#queues = queues;
    this.panel.reset();
  }
}

function dueOf({ nextAt }: ScheduleRow): Cell {
  const leftMs = nextAt - Date.now();
  if (leftMs < -lateMs) return { warning: `overdue by ${durationText(-leftMs)}` };
  return leftMs < 1_000 ? 'now' : `in ${durationText(leftMs)}`;
}
