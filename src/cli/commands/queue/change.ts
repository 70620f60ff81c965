/** `balsa queue retry`, `remove` and `cancel`. */
import { counted } from '../../../format/figures.js';
import { flag, invalidOption } from '../../../options/options.js';
import { setting } from '../../../options/setting.js';
import { type BulkChange, changeJobs } from '../../../queue/bulk.js';
import { type CommandMaker, exitCode } from '../../command.js';
import { define } from '../../define-command.js';
import { printable } from '../../terminal/printable.js';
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
    change({ word, verb: 'cancel', ids: idsOf(idWords, flags), flags }, terminal),
});

function descriptionOf(verb: Verb, beginning: string): string {
  return (
    `${beginning} Prints how many were ${participles[verb]}. Exits with 4 if a job that is named ` +
    'was not; the others are done all the same.'
  );
}

function failedJobsCommand(
  verb: Verb,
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
      return await change({ word, verb, ids: flags.allFailed ? 'failed' : ids, flags }, terminal);
    },
  });
}

function idsOf(words: readonly string[], flags: NamingFlags): string[] {
  return [...new Set(words.map((word) => idOfWord(word, flags)))];
}

type Work = Omit<BulkChange, 'signal'>;

function change(
  { word, verb, ids, flags }: Omit<Work, 'queue'> & { word: string; flags: NamingFlags },
  terminal: Terminal,
): Promise<number> {
  return withQueue({ word, use: 'write', flags }, terminal, async (queue) => {
    const { changed, refused } = await changeAll({ queue, verb, ids }, terminal);
    // Without ids, a job that somebody else has changed meanwhile is no failure.
    const skipped = ids === 'failed' ? [] : refused;
    for (const id of skipped) terminal.stderr.write(`balsa: ${await whyNot(queue, verb, id)}\n`);
    const json = printable(JSON.stringify({ [participles[verb]]: changed, skipped }));
    terminal.stdout.write(`${flags.json ? json : changed}\n`);
    return skipped.length > 0 ? exitCode.unmet : exitCode.ok;
  });
}

/** If it fails or is interrupted, it says how far it has come. */
export async function changeAll(
  work: Work,
  { stderr, signal }: Terminal,
): Promise<{ changed: number; refused: readonly string[] }> {
  const { changed, refused, failure } = await changeJobs({ ...work, signal });
  if (failure === undefined) return { changed, refused };
  const more = failure.isUnknown ? ', and perhaps some more' : '';
  stderr.write(`balsa: ${participles[work.verb]} ${counted(changed, 'job')}${more}\n`);
  throw failure.error;
}

async function whyNot(queue: Work['queue'], verb: Verb, id: string): Promise<string> {
  const job = await queue.job(id);
  if (job === undefined) return `there is no job ${wordOfKey(id)}`;
  return `the job ${wordOfKey(id)} is ${job.state}, so it was not ${participles[verb]}`;
}
