/**
 * Implements the read-only commands that show the jobs of a job queue. `balsa queue jobs` lists one
 * page of the jobs in a given state, with a cursor for the next page. `balsa queue job` shows one
 * job in full.
 */
import { flag, invalidValue, type Option, optional, text } from '../../../base/options/options.js';
import { setting } from '../../../base/options/setting.js';
import { printable } from '../../../base/runtime/printable.js';
import { untilAborted } from '../../../base/time/call-deadline.js';
import { anyStateOption, pageOptions } from '../../../features/queue/options.js';
import { type CommandMaker, exitCode } from '../../command.js';
import { define } from '../../define-command.js';
import { formatKey } from '../store/key-argument.js';
import { jsonOfJob, linesOfJob, tableOfJobs } from './job-text.js';
import { namingFlags, parseJobId, queueWord, withQueue } from './queue-target.js';

export const jobsCommand: CommandMaker = define({
  name: 'jobs',
  summary: 'list a page of the jobs in one state',
  description:
    'Lists waiting jobs in the order of their start, and delayed, failed and completed ones by ' +
    'time. A completed job is there only if it has keepMs. The table cuts long errors and values; ' +
    '--json has all of them. Attempts are those that have failed.',
  words: queueWord,
  options: {
    ...namingFlags,
    state: setting('the state of the jobs', { ...anyStateOption, default: 'waiting' as const }),
    limit: setting('the page size', pageOptions.limit as Option<number>),
    reverse: setting('begin at the end, as with the newest failure', flag(false)),
    after: setting(
      'the cursor of the next page',
      optional(text('what the page before has printed')),
    ),
  },
  run: async (flags, terminal, word: string) => {
    const { state, limit, after, reverse } = flags;
    if (after !== undefined && !after.startsWith(`${state}/`)) {
      throw invalidValue('--after', after, `what a page of --state ${state} has printed`);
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
      if (jobs.length === 0) stderr.write(`balsa: no ${after ? 'more ' : ''}${state} jobs\n`);
      else stdout.write(`${tableOfJobs(jobs).join('\n')}\n`);
      if (next !== undefined) stderr.write(`balsa: for more, add --after ${printable(next)}\n`);
      return exitCode.ok;
    });
  },
});

export const jobCommand: CommandMaker = define({
  name: 'job',
  summary: 'show one job',
  description:
    'Prints a job with all its data, progress and result, and with the stack trace if it is failed.',
  words: { ...queueWord, '<id>': 'the id of the job; put -- before one that begins with a dash' },
  options: namingFlags,
  run: async (flags, terminal, word: string, idWord: string) => {
    const id = parseJobId(idWord, flags);
    return await withQueue({ word, use: 'read', flags }, terminal, async (queue) => {
      const job = await untilAborted(queue.job(id), terminal.signal);
      if (job === undefined) {
        terminal.stderr.write(`balsa: there is no job ${formatKey(id)}\n`);
        return exitCode.unmet;
      }
      terminal.stdout.write(`${flags.json ? jsonOfJob(job) : linesOfJob(job).join('\n')}\n`);
      return exitCode.ok;
    });
  },
});
