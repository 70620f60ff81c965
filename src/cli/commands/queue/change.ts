/** `balsa queue retry`, `remove` and `cancel`. */
import { counted } from '../../../format/figures.js';
import { flag, invalidOption } from '../../../options/options.js';
import { setting } from '../../../options/setting.js';
import { type BulkResult, changeFailedJobs, changeJobs } from '../../../queue/bulk.js';
import type { Queue } from '../../../queue/index.js';
import { printable } from '../../../runtime/printable.js';
import { type CommandMaker, exitCode } from '../../command.js';
import { define } from '../../define-command.js';
import type { Terminal } from '../../terminal/terminal.js';
import { wordOfKey } from '../store/key-word.js';
import { idOfWord, type NamingFlags, namingFlags, queueWord, withQueue } from './queue-target.js';

const participles = { retry: 'retried', remove: 'removed', cancel: 'cancelled' } as const;
type Verb = keyof typeof participles;

const idsHelp = 'the jobs; put -- before an id that begins with a dash';

export const retryCommand: CommandMaker = failedJobsCommand('retry', {
  summary: 'make failed or delayed jobs due now',
  description: 'Makes jobs due now. A failed job gets all its attempts again.',
});

export const removeCommand: CommandMaker = failedJobsCommand('remove', {
  summary: 'remove jobs',
  description: 'Removes jobs in any state, unless a living worker runs them.',
});

export const cancelCommand: CommandMaker = define({
  name: 'cancel',
  summary: 'cancel waiting, delayed or running jobs',
  description: descriptionOf(
    'cancel',
    'Removes jobs that have not ended. The signal of a running job aborts, and its finish is refused.',
  ),
  words: { ...queueWord, '<ids...>': idsHelp },
  options: namingFlags,
  run: (flags, terminal, word: string, idWords: string[]) =>
    changeNamed({ word, verb: 'cancel', flags }, idsOf(idWords, flags), terminal),
});

function descriptionOf(verb: Verb, beginning: string): string {
  return (
    `${beginning} Prints how many were ${participles[verb]}. Exits with 4 if a job that is named ` +
    'was not; the others are done all the same.'
  );
}

function failedJobsCommand(
  verb: 'retry' | 'remove',
  texts: { summary: string; description: string },
): CommandMaker {
  return define({
    name: verb,
    summary: texts.summary,
    description: descriptionOf(verb, texts.description),
    words: { ...queueWord, '[ids...]': idsHelp },
    options: {
      ...namingFlags,
      allFailed: setting(`${verb} all jobs that are failed now`, flag(false)),
    },
    run: async (flags, terminal, word: string, idWords: string[]) => {
      const ids = idsOf(idWords, flags);
      // A variable that is not set must not stand for all jobs.
      if (flags.allFailed === ids.length > 0) {
        const found = flags.allFailed ? 'are given beside --all-failed' : 'are missing';
        throw invalidOption('the ids', found, 'either ids or --all-failed');
      }
      if (!flags.allFailed) return await changeNamed({ word, verb, flags }, ids, terminal);
      return await withQueue({ word, use: 'write', flags }, terminal, async ({ name }, store) => {
        const result = await changeFailedJobs({ store, name }, verb, terminal.signal);
        // A job that somebody else has changed meanwhile is no failure.
        return tell({ verb, flags }, { ...result, refused: [] }, terminal);
      });
    },
  });
}

function idsOf(words: readonly string[], flags: NamingFlags): string[] {
  return [...new Set(words.map((word) => idOfWord(word, flags)))];
}

interface Work {
  readonly word: string;
  readonly verb: Verb;
  readonly flags: NamingFlags;
}

function changeNamed(work: Work, ids: readonly string[], terminal: Terminal): Promise<number> {
  const { word, verb, flags } = work;
  return withQueue({ word, use: 'write', flags }, terminal, async (queue) => {
    const result = await changeJobs(ids, (id) => queue[verb](id), terminal.signal);
    const refused = result.failure ? [] : result.refused.toSorted();
    for (const id of refused) terminal.stderr.write(`balsa: ${await whyNot(queue, verb, id)}\n`);
    return tell(work, { ...result, refused }, terminal);
  });
}

/** Returns the exit code. If the work was cut short, it says how far that has come, and throws. */
export function tell(
  { verb, flags }: Omit<Work, 'word'>,
  { changed, refused: skipped, failure }: BulkResult<string>,
  { stdout, stderr }: Terminal,
): number {
  if (failure) {
    const more = failure.isUnknown ? ', and perhaps some more' : '';
    stderr.write(`balsa: ${participles[verb]} ${counted(changed, 'job')}${more}\n`);
    throw failure.error;
  }
  const json = printable(JSON.stringify({ [participles[verb]]: changed, skipped }));
  stdout.write(`${flags.json ? json : changed}\n`);
  return skipped.length > 0 ? exitCode.unmet : exitCode.ok;
}

async function whyNot(queue: Queue<unknown>, verb: Verb, id: string): Promise<string> {
  const job = await queue.job(id);
  if (job === undefined) return `there is no job ${wordOfKey(id)}`;
  return `the job ${wordOfKey(id)} is ${job.state}, so it was not ${participles[verb]}`;
}
