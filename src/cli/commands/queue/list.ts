/**
 * Implements the read-only overviews of a store's job queues:
 *
 * - `balsa queue list` shows each queue's job counts, workers and limits.
 * - `balsa queue metrics` prints the counts in the Prometheus text format.
 * - `balsa queue workers` lists the live workers of one queue.
 * - `balsa queue schedules` lists the cron schedules of one queue.
 */
import type { Store } from '../../../api/store.ts';
import { count } from '../../../base/format/figures.ts';
import { alignedLines } from '../../../base/format/table.ts';
import { integer, optional } from '../../../base/options/options.ts';
import { type Setting, setting, type ValuesOf } from '../../../base/options/setting.ts';
import { printable } from '../../../base/runtime/printable.ts';
import { untilAborted } from '../../../base/time/call-deadline.ts';
import { sleep, systemClock } from '../../../base/time/clock.ts';
import { queuePrometheus, type WorkLimits } from '../../../features/queue/index.ts';
import { readEach } from '../../../features/queue/metrics.ts';
import {
  type QueueOverview,
  queueOverviewOf,
  schedulesOf,
  workersOf,
} from '../../../features/queue/overview.ts';
import { type CommandMaker, exitCode } from '../../command.ts';
import { define } from '../../define-command.ts';
import type { Terminal } from '../../terminal/terminal.ts';
import { formatKey } from '../store/key-argument.ts';
import { targetFlags } from '../store/target.ts';
import { ageText, timeText } from './job-text.ts';
import { namingFlags, queueFlags, queueWord, readQueues, withQueue } from './queue-target.ts';

const states = ['waiting', 'delayed', 'active', 'failed'] as const;

export const listFlags: typeof queueFlags & { readonly measureMs: Setting<number | undefined> } = {
  ...queueFlags,
  measureMs: setting(
    'measure for this many milliseconds, and show the jobs completed per minute',
    optional(integer({ min: 1, max: 3_600_000 })),
  ),
};

export const listCommand: CommandMaker = define({
  name: 'list',
  summary: 'list queues with their job counts, workers and limits',
  description:
    'Lists the queues by name. For each queue, it shows the number of jobs in each state, how ' +
    'long the oldest due job has been waiting, how many completed jobs are kept, the total ' +
    'number completed, the number of live workers, any limits, and whether it is paused. The ' +
    '"kept" column appears only if a queue has kept jobs. The store records only the total ' +
    'number of completed jobs, so --measure-ms reads it twice and waits in between. With ' +
    '--json, the output has a "queues" array. Each entry has the fields of queue.metrics(), ' +
    'plus "name", "kept", "workers", "isPaused" and "limits", and with --measure-ms also ' +
    '"completedPerMinute".',
  examples: `
Examples:
  balsa queue list --data-dir data
  balsa queue list --measure-ms 5000 --data-dir data`,
  options: listFlags,
  run: runList,
});

type Listed = QueueOverview & { readonly completedPerMinute?: number };

export async function runList(
  flags: ValuesOf<typeof listFlags>,
  { stdout, signal }: Terminal,
): Promise<undefined> {
  const queues = await readQueues(flags, signal, (store) =>
    measure(store, flags.measureMs, signal),
  );
  const kept = queues.some((queue) => queue.kept > 0) ? ['kept'] : [];
  const rows = queues.map((queue) => [
    formatKey(queue.name),
    ...states.map((state) => count(queue[state])),
    queue.oldestDueMs > 0 ? ageText(queue.oldestDueMs) : '',
    ...kept.map(() => count(queue.kept)),
    count(queue.completedTotal),
    ...(queue.completedPerMinute === undefined ? [] : [count(queue.completedPerMinute)]),
    count(queue.workers),
    [...(queue.isPaused ? ['paused'] : []), ...limitTexts(queue.limits)].join(', '),
  ]);
  const rate = flags.measureMs === undefined ? [] : ['per minute'];
  const head = [
    'queue',
    ...states,
    'oldest due',
    ...kept,
    'completed',
    ...rate,
    'workers',
    'limits',
  ];
  const lines = flags.json ? [printable(JSON.stringify({ queues }))] : alignedLines({ head, rows });
  stdout.write(`${lines.join('\n')}\n`);
}

/**
 * Reads an overview of every queue. With `measureMs`, it also computes the completion rate from two
 * readings that far apart, because the store keeps only a running total of completed jobs.
 */
async function measure(
  store: Store,
  measureMs: number | undefined,
  signal: AbortSignal,
): Promise<Listed[]> {
  const readOverviews = (): Promise<QueueOverview[]> =>
    readEach(store, (name) => queueOverviewOf(store, name));
  const beganMs = systemClock.nowMs();
  const before = await readOverviews();
  if (measureMs === undefined) return before;
  await sleep(systemClock, measureMs, { signal });
  signal.throwIfAborted();
  const minutes = (systemClock.nowMs() - beganMs) / 60_000;
  const totals = new Map(before.map(({ name, completedTotal }) => [name, completedTotal]));
  return (await readOverviews()).map((queue) => {
    const grown = queue.completedTotal - (totals.get(queue.name) ?? 0);
    // The total can decrease, because `clear` resets it to 0.
    return { ...queue, completedPerMinute: (grown < 0 ? queue.completedTotal : grown) / minutes };
  });
}

function limitTexts({ activeMax, startsMax, windowMs = 0 }: WorkLimits): string[] {
  return [
    ...(activeMax === undefined ? [] : [`at most ${count(activeMax)} at a time`]),
    ...(startsMax === undefined
      ? []
      : [`at most ${count(startsMax)} started per ${count(windowMs)} ms`]),
  ];
}

export const workersCommand: CommandMaker = define({
  name: 'workers',
  summary: 'list the workers of a queue',
  description:
    "Lists a queue's live workers, oldest first, " +
    'with their process ids and numbers of active jobs. With --json, the output has a "workers" ' +
    'array whose entries have the fields "pid", "startedAt" and "active".',
  examples: `
Examples:
  balsa queue workers mails --data-dir data`,
  words: queueWord,
  options: namingFlags,
  run: (flags, terminal, word: string) =>
    withQueue({ word, use: 'read', flags }, terminal, async ({ name }, store) => {
      const workers = await untilAborted(workersOf(store, name), terminal.signal);
      const rows = workers.map(({ pid, startedAt, active }) => {
        return [`${pid}`, timeText(startedAt), count(active)];
      });
      const lines = flags.json
        ? [JSON.stringify({ workers })]
        : alignedLines({ head: ['process', 'started', 'active'], rows });
      terminal.stdout.write(`${lines.map(printable).join('\n')}\n`);
      return exitCode.ok;
    }),
});

export const metricsCommand: CommandMaker = define({
  name: 'metrics',
  summary: 'print Prometheus metrics for all queues',
  description: 'Prints the counts from "balsa queue list" in the Prometheus text format.',
  examples: `
Examples:
  balsa queue metrics --data-dir data`,
  options: targetFlags,
  run: async (flags, { stdout, signal }) => {
    const text = await readQueues(flags, signal, queuePrometheus);
    // Escape unprintable characters, which can occur only in labels. Prometheus has no \u escape,
    // so the backslash is doubled.
    const escaped = text.replace(/[^\n -~]/gu, (one) => printable(one).replace('\\', '\\\\'));
    return void stdout.write(escaped);
  },
});

export const schedulesCommand: CommandMaker = define({
  name: 'schedules',
  summary: 'list the cron schedules of a queue',
  description:
    "Lists a queue's schedules by name, with the last time that each added a job and the next " +
    'time that it will. A next time in the past means that no worker has run since then, or ' +
    'that the store is full. With --json, the output has a "schedules" array. Each entry has ' +
    'the fields that queue.schedules() returns, plus "lastAt", which is null until the schedule ' +
    'has added its first job.',
  examples: `
Examples:
  balsa queue schedules mails --data-dir data`,
  words: queueWord,
  options: namingFlags,
  run: (flags, terminal, word: string) =>
    withQueue({ word, use: 'read', flags }, terminal, async (queue, store) => {
      const schedules = await untilAborted(schedulesOf(store, queue.name), terminal.signal);
      const rows = schedules.map(({ name, cron, timeZone, lastAt, nextAt }) => {
        const times = [timeText(lastAt), timeText(nextAt)];
        return [formatKey(name), printable(timeZone), ...times, printable(cron)];
      });
      const lines = flags.json
        ? [printable(JSON.stringify({ schedules }, (_, value) => value ?? null))]
        : alignedLines({ head: ['schedule', 'time zone', 'last', 'next', 'pattern'], rows });
      terminal.stdout.write(`${lines.join('\n')}\n`);
      return exitCode.ok;
    }),
});
