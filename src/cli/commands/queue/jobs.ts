/**
 * Implements the read-only commands that show the jobs of a job queue. `balsa queue jobs` lists one
 * page of the jobs in a given state, with a cursor for the next page. `balsa queue job` shows one
 * job in full.
 */
import {
  describe,
  flag,
  type Option,
  optional,
  optionError,
  text,
} from '../../../base/options/options.ts';
import { setting } from '../../../base/options/setting.ts';
import { printable } from '../../../base/runtime/printable.ts';
import { untilAborted } from '../../../base/time/call-deadline.ts';
import { anyStateOption, pageOptions } from '../../../features/queue/options.ts';
import { type CommandMaker, exitCode } from '../../command.ts';
import { define } from '../../define-command.ts';
import { formatKey } from '../store/key-argument.ts';
import { jsonOfJob, linesOfJob, tableOfJobs } from './job-text.ts';
import { namingFlags, parseJobId, queueWord, withQueue } from './queue-target.ts';

export const jobsCommand: CommandMaker = define({
  name: 'jobs',
  summary: 'list the jobs in a given state',
  description:
    'Lists one page of jobs, including their progress and results if they have any. Waiting jobs ' +
    'are listed in the order in which they will start, and delayed, failed and completed jobs by ' +
    'time. Completed jobs appear only if they have the ' +
    "'keepMs' option. The attempts column counts failed attempts. The table truncates long " +
    'errors and values, so use --json to see them in full. The JSON output has a "jobs" array ' +
    'and a "next" cursor for --after, which is null on the last page.',
  examples: `
Examples:
  balsa queue jobs mails --data-dir data
  balsa queue jobs mails --state failed --reverse --data-dir data
  balsa queue jobs mails --state active --data-dir data
  balsa queue jobs mails --state completed --data-dir data`,
  words: queueWord,
  options: {
    ...namingFlags,
    state: setting('list the jobs in this state', {
      ...anyStateOption,
      default: 'waiting' as const,
    }),
    limit: setting('maximum number of jobs per page', pageOptions.limit as Option<number>),
    reverse: setting('list in reverse order, such as the newest failure first', flag(false)),
    after: setting(
      'continue from an earlier page',
      optional(text('the cursor printed with the previous page')),
    ),
  },
  run: async (flags, terminal, word: string) => {
    const { state, limit, after, reverse } = flags;
    if (after !== undefined && !after.startsWith(`${state}/`)) {
      const message =
        `--after ${describe(after)} is not a cursor for ${state} jobs. Pass the cursor that was ` +
        'printed with the previous page, and use the same --state.';
      throw optionError('--after', message);
    }
    return await withQueue({ word, use: 'read', flags }, terminal, async (queue) => {
      const { stdout, stderr, signal } = terminal;
      const { jobs, next } = await untilAborted(
        queue.jobs(state, { limit, after, reverse }),
        signal,
      );
      if (flags.json) {
        const cursor = printable(JSON.stringify(next ?? null));
        // Write one job at a time, with backpressure. A small stored value can expand to a very
        // long text if it references the same object many times.
        stdout.write('{"jobs":[');
        for (const [at, job] of jobs.entries()) {
          await stdout.writeWithBackpressure(`${at === 0 ? '' : ','}${jsonOfJob(job)}`, signal);
        }
        stdout.write(`],"next":${cursor}}\n`);
        return exitCode.ok;
      }
      if (jobs.length === 0)
        stderr.write(`balsa: There are no ${after ? 'more ' : ''}${state} jobs.\n`);
      else stdout.write(`${tableOfJobs(jobs).join('\n')}\n`);
      if (next !== undefined)
        stderr.write(`balsa: To see the next page, add --after ${printable(next)}\n`);
      return exitCode.ok;
    });
  },
});

export const jobCommand: CommandMaker = define({
  name: 'job',
  summary: 'show the details of one job',
  description:
    'Prints a job with its full data, progress and result, and the stack trace if it failed. ' +
    'With --json, the output has the fields that queue.job() returns. Absent fields are null, ' +
    'and values that JSON cannot represent are tagged as in "balsa get".',
  words: { ...queueWord, '<id>': 'the job id; put -- before an id that starts with a dash' },
  examples: `
Examples:
  balsa queue job mails welcome-7 --data-dir data`,
  options: namingFlags,
  run: async (flags, terminal, word: string, idWord: string) => {
    const id = parseJobId(idWord, flags);
    return await withQueue({ word, use: 'read', flags }, terminal, async (queue) => {
      const job = await untilAborted(queue.job(id), terminal.signal);
      if (job === undefined) {
        terminal.stderr.write(`balsa: Job ${formatKey(id)} does not exist.\n`);
        return exitCode.unmet;
      }
      terminal.stdout.write(`${flags.json ? jsonOfJob(job) : linesOfJob(job).join('\n')}\n`);
      return exitCode.ok;
    });
  },
});
