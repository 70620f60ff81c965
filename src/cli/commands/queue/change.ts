/**
 * Implements `balsa queue retry`, `remove` and `cancel`, which let an operator change the jobs of a
 * job queue.
 *
 * Jobs are selected by id, or in bulk with `--all-failed` or `--all-completed`. Each command prints
 * how many jobs it changed. If a job named by id is missing or in the wrong state, the other jobs
 * are still processed and the exit code is 4.
 */
import { counted } from '../../../base/format/figures.ts';
import { flag, optionError } from '../../../base/options/options.ts';
import { setting } from '../../../base/options/setting.ts';
import { printable } from '../../../base/runtime/printable.ts';
import {
  type BulkResult,
  changeFailedJobs,
  changeJobs,
  removeCompletedJobs,
} from '../../../features/queue/bulk.ts';
import type { Queue } from '../../../features/queue/index.ts';
import { type CommandMaker, exitCode } from '../../command.ts';
import { define } from '../../define-command.ts';
import type { Terminal } from '../../terminal/terminal.ts';
import { formatKey } from '../store/key-argument.ts';
import { type NamingFlags, namingFlags, parseJobId, queueWord, withQueue } from './queue-target.ts';

const participles = { retry: 'retried', remove: 'removed', cancel: 'cancelled' } as const;
type Verb = keyof typeof participles;

const idsHelp = 'the job ids; put -- before an id that starts with a dash';

const jobWords = { ...queueWord, '[ids...]': idsHelp };

export const retryCommand: CommandMaker = define({
  name: 'retry',
  summary: 'retry failed jobs, or run delayed jobs now',
  description: descriptionOf(
    'retry',
    "Makes failed or delayed jobs ready to run immediately. A failed job's attempt count is reset.",
  ),
  examples: `
Examples:
  balsa queue retry mails welcome-7 --data-dir data
  balsa queue retry mails --all-failed --data-dir data`,
  words: jobWords,
  options: {
    ...namingFlags,
    allFailed: setting('retry all jobs that are currently in the failed state', flag(false)),
  },
  run: (flags, terminal, word: string, idWords: string[]) =>
    changeChosen({ word, verb: 'retry', flags }, idWords, terminal),
});

export const removeCommand: CommandMaker = define({
  name: 'remove',
  summary: 'remove jobs that are not running',
  description: descriptionOf(
    'remove',
    'Removes jobs in any state, except those that a live worker is running.',
  ),
  examples: `
Examples:
  balsa queue remove mails welcome-7 --data-dir data
  balsa queue remove mails --all-completed --data-dir data`,
  words: jobWords,
  options: {
    ...namingFlags,
    allFailed: setting('remove all jobs that are currently in the failed state', flag(false)),
    allCompleted: setting('remove all completed jobs that are currently kept', flag(false)),
  },
  run: (flags, terminal, word: string, idWords: string[]) =>
    changeChosen({ word, verb: 'remove', flags }, idWords, terminal),
});

export const cancelCommand: CommandMaker = define({
  name: 'cancel',
  summary: 'cancel waiting, delayed or running jobs',
  description: descriptionOf(
    'cancel',
    'Removes jobs that have not finished. For a running job, ' +
      "the handler's signal is aborted and its result is discarded.",
  ),
  examples: `
Examples:
  balsa queue cancel mails welcome-7 welcome-8 --data-dir data`,
  words: { ...queueWord, '<ids...>': idsHelp },
  options: namingFlags,
  run: (flags, terminal, word: string, idWords: string[]) =>
    changeNamed({ word, verb: 'cancel', flags }, idsOf(idWords, flags), terminal),
});

function descriptionOf(verb: Verb, beginning: string): string {
  return (
    `${beginning} Prints the number of jobs ${participles[verb]}. If a job given by id cannot be ` +
    `${participles[verb]}, the others are still processed and the exit code is 4. With --json, ` +
    `the output has the number as "${participles[verb]}", and the ids of the jobs that could not ` +
    `be ${participles[verb]} as "skipped".`
  );
}

interface Choice extends JobOperation {
  readonly verb: 'retry' | 'remove';
  readonly flags: NamingFlags & { readonly allFailed: boolean; readonly allCompleted?: boolean };
}

/** Retries or removes the jobs that are selected either by ids or by one `--all-…` flag. */
async function changeChosen(work: Choice, idWords: string[], terminal: Terminal): Promise<number> {
  const { word, verb, flags } = work;
  const { allFailed, allCompleted = false } = flags;
  const ids = idsOf(idWords, flags);
  if (allFailed && allCompleted) {
    throw optionError('--all-completed', 'Pass either --all-failed or --all-completed, not both.');
  }
  // Require exactly one form of selection. An unset shell variable in place of the ids must not
  // select all jobs.
  if ((allFailed || allCompleted) === ids.length > 0) {
    const bulkFlags = verb === 'remove' ? '--all-failed or --all-completed' : '--all-failed';
    const message =
      ids.length > 0
        ? `Pass either job ids or --all-${allFailed ? 'failed' : 'completed'}, not both.`
        : `No jobs were selected. Pass one or more job ids, or use ${bulkFlags}.`;
    throw optionError('the ids', message);
  }
  if (ids.length > 0) return await changeNamed(work, ids, terminal);
  return await withQueue({ word, use: 'write', flags }, terminal, async ({ name }, store) => {
    const result = await (allFailed
      ? changeFailedJobs({ store, name }, verb, terminal.signal)
      : removeCompletedJobs({ store, name }, terminal.signal));
    // A job that was changed concurrently by someone else does not count as a failure.
    return reportResult(work, { ...result, skipped: [] }, terminal);
  });
}

function idsOf(words: readonly string[], flags: NamingFlags): string[] {
  return [...new Set(words.map((word) => parseJobId(word, flags)))];
}

/** An operation to perform. `word` is the command-line argument that names the queue. */
interface JobOperation {
  readonly word: string;
  readonly verb: Verb;
  readonly flags: NamingFlags;
}

function changeNamed(
  work: JobOperation,
  ids: readonly string[],
  terminal: Terminal,
): Promise<number> {
  const { word, verb, flags } = work;
  return withQueue({ word, use: 'write', flags }, terminal, async (queue) => {
    const result = await changeJobs(ids, (id) => queue[verb](id), terminal.signal);
    const refused = result.failure ? [] : result.skipped.toSorted();
    for (const id of refused)
      terminal.stderr.write(`balsa: ${await skipReason(queue, verb, id)}\n`);
    return reportResult(work, { ...result, skipped: refused }, terminal);
  });
}

/**
 * Prints the result of a bulk change and returns the exit code. If an error interrupted the change,
 * prints how many jobs were changed so far and rethrows the error.
 */
export function reportResult(
  { verb, flags }: Omit<JobOperation, 'word'>,
  { changed, skipped, failure }: BulkResult<string>,
  { stdout, stderr }: Terminal,
): number {
  if (failure) {
    const more = failure.isUnknown ? 'at least ' : '';
    stderr.write(
      `balsa: The command ${participles[verb]} ${more}${counted(changed, 'job')} before it ` +
        'stopped.\n',
    );
    throw failure.error;
  }
  const json = printable(JSON.stringify({ [participles[verb]]: changed, skipped }));
  stdout.write(`${flags.json ? json : changed}\n`);
  return skipped.length > 0 ? exitCode.unmet : exitCode.ok;
}

async function skipReason(queue: Queue<unknown>, verb: Verb, id: string): Promise<string> {
  const job = await queue.job(id);
  if (job === undefined) return `Job ${formatKey(id)} does not exist.`;
  return (
    `Job ${formatKey(id)} was not ${participles[verb]}, ` +
    `because it is in the ${job.state} state.`
  );
}
