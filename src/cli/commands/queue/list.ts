/** `balsa queue list`, `metrics` and `schedules`. */
import { count } from '../../../format/figures.js';
import { alignedLines } from '../../../format/table.js';
import type { ValuesOf } from '../../../options/setting.js';
import { queuePrometheus } from '../../../queue/index.js';
import { allMetrics } from '../../../queue/metrics.js';
import { untilAborted } from '../../../time/call-deadline.js';
import { type CommandMaker, exitCode } from '../../command.js';
import { define } from '../../define-command.js';
import { printable } from '../../terminal/printable.js';
import type { Terminal } from '../../terminal/terminal.js';
import { wordOfKey } from '../store/key-word.js';
import { targetFlags } from '../store/target.js';
import { ageText, timeText } from './job-text.js';
import { namingFlags, queueFlags, queueWord, readQueues, withQueue } from './queue-target.js';

const states = ['waiting', 'delayed', 'active', 'failed'] as const;

export const listCommand: CommandMaker = define({
  name: 'list',
  summary: 'list the queues, with their counts',
  description:
    'Lists the queues by name: how many jobs are in each state, and for how long the oldest due ' +
    'job has waited.',
  options: queueFlags,
  run: listQueuesOf,
});

export async function listQueuesOf(
  flags: ValuesOf<typeof queueFlags>,
  { stdout, signal }: Terminal,
): Promise<undefined> {
  const queues = await readQueues(flags, signal, allMetrics);
  const rows = queues.map((queue) => [
    wordOfKey(queue.name),
    ...states.map((state) => count(queue[state])),
    queue.oldestDueMs > 0 ? ageText(queue.oldestDueMs) : '',
  ]);
  const lines = flags.json
    ? [printable(JSON.stringify({ queues }))]
    : alignedLines({ head: ['queue', ...states, 'oldest due'], rows });
  stdout.write(`${lines.join('\n')}\n`);
}

export const metricsCommand: CommandMaker = define({
  name: 'metrics',
  summary: 'print the metrics of all queues for Prometheus',
  description: 'Prints the figures of balsa queue list in the text format of Prometheus.',
  options: targetFlags,
  run: async (flags, { stdout, signal }) => {
    const text = await readQueues(flags, signal, queuePrometheus);
    // Only a label can have such a character. Prometheus knows no \u, so the backslash is doubled.
    const escaped = text.replace(/[^\n -~]/gu, (one) => printable(one).replace('\\', '\\\\'));
    return void stdout.write(escaped);
  },
});

export const schedulesCommand: CommandMaker = define({
  name: 'schedules',
  summary: 'list the schedules of a queue',
  description:
    'Lists the schedules by name. A next time in the past means that no worker has run since.',
  words: queueWord,
  options: namingFlags,
  run: (flags, terminal, word: string) =>
    withQueue({ word, use: 'read', flags }, terminal, async (queue) => {
      const schedules = await untilAborted(queue.schedules(), terminal.signal);
      const rows = schedules.map(({ name, cron, timeZone, nextAt }) => {
        return [wordOfKey(name), printable(timeZone), timeText(nextAt), printable(cron)];
      });
      const lines = flags.json
        ? [printable(JSON.stringify({ schedules }))]
        : alignedLines({ head: ['schedule', 'time zone', 'next', 'pattern'], rows });
      terminal.stdout.write(`${lines.join('\n')}\n`);
      return exitCode.ok;
    }),
});
