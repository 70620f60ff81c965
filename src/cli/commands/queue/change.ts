/** `balsa queue retry` and `remove`. */
import { isRaftError } from '../../../errors.js';
import { counted } from '../../../format/figures.js';
import { flag, invalidOption } from '../../../options/options.js';
import { setting } from '../../../options/setting.js';
import type { Queue } from '../../../queue/index.js';
import { type CommandMaker, exitCode } from '../../command.js';
import { define } from '../../define-command.js';
import { printable } from '../../terminal/printable.js';
import type { Terminal } from '../../terminal/terminal.js';
import { wordOfKey } from '../store/key-word.js';
import { idOfWord, namingFlags, queueWord, withQueue } from './queue-target.js';

/** So many jobs are changed at the same time. */
const batchMax = 32;

const participles = { retry: 'retried', remove: 'removed' } as const;
type Verb = keyof typeof participles;

export const retryCommand: CommandMaker = changeCommand('retry', {
  summary: 'make failed or delayed jobs due now',
  description: 'Makes jobs due now. A failed job gets all its attempts again.',
});

export const removeCommand: CommandMaker = changeCommand('remove', {
  summary: 'remove jobs',
  description: 'Removes jobs in any state, unless a living worker runs them.',
});

function changeCommand(verb: Verb, texts: { summary: string; description: string }): CommandMaker {
  return define({
    name: verb,
    summary: texts.summary,
    description:
      `${texts.description} Prints how many were ${participles[verb]}. Exits with 4 if a job ` +
      'that is named was not; the others are done all the same.',
    words: { ...queueWord, '[ids...]': 'the jobs; put -- before an id that begins with a dash' },
    options: {
      ...namingFlags,
      allFailed: setting(`${verb} all jobs that are failed now`, flag(false)),
    },
    run: async (flags, terminal, word: string, idWords: string[]) => {
      const ids = [...new Set(idWords.map((one) => idOfWord(one, flags)))];
      // A variable that is not set must not stand for all jobs.
      if (flags.allFailed === ids.length > 0) {
        const found = flags.allFailed ? 'are given beside --all-failed' : 'are missing';
        throw invalidOption('the ids', found, 'either ids or --all-failed');
      }
      return await withQueue({ word, use: 'write', flags }, terminal, async (queue) => {
        const batches = flags.allFailed ? failedIds(queue) : inBatches(ids);
        const { changed, refused } = await changeAll(
          { queue, verb, batches, ...(flags.allFailed && { state: 'failed' }) },
          terminal,
        );
        // Without ids, a job that somebody else has changed meanwhile is no failure.
        const skipped = flags.allFailed ? [] : refused;
        for (const id of skipped)
          terminal.stderr.write(`balsa: ${await whyNot(queue, verb, id)}\n`);
        const json = printable(JSON.stringify({ [participles[verb]]: changed, skipped }));
        terminal.stdout.write(`${flags.json ? json : changed}\n`);
        return skipped.length > 0 ? exitCode.unmet : exitCode.ok;
      });
    },
  });
}

interface Work {
  readonly queue: Queue<unknown>;
  readonly verb: Verb;
  /** Somebody may have retried a job since it was listed. */
  readonly state?: 'failed';
  readonly batches: Iterable<string[]> | AsyncIterable<string[]>;
}

/** If it fails or is interrupted, it says how far it has come. */
export async function changeAll(
  { queue, verb, batches, state }: Work,
  { stderr, signal }: Terminal,
): Promise<{ changed: number; refused: string[] }> {
  const refused: string[] = [];
  const errors: unknown[] = [];
  let changed = 0;
  const change = async (id: string): Promise<void> => {
    const isDone = verb === 'remove' ? queue.remove(id, state && { state }) : queue.retry(id);
    if (await isDone) changed += 1;
    else refused.push(id);
  };
  try {
    for await (const ids of batches) {
      signal.throwIfAborted();
      await Promise.all(ids.map((id) => change(id).catch((error) => errors.push(error))));
      if (errors.length > 0) throw errors[0];
    }
  } catch (error) {
    const isUnknown = errors.some((one) => isRaftError(one) && one.details.outcome === 'unknown');
    const more = isUnknown ? ', and perhaps some more' : '';
    stderr.write(`balsa: ${participles[verb]} ${counted(changed, 'job')}${more}\n`);
    throw error;
  }
  return { changed, refused: refused.sort() };
}

function* inBatches(ids: readonly string[]): Generator<string[]> {
  for (let at = 0; at < ids.length; at += batchMax) yield ids.slice(at, at + batchMax);
}

/** A job that fails again goes to the end of the list. So the count at the start is the limit. */
async function* failedIds(queue: Queue<unknown>): AsyncGenerator<string[]> {
  let after: string | undefined;
  for (let left = (await queue.counts()).failed; left > 0; left -= batchMax) {
    const { jobs, next } = await queue.jobs('failed', { limit: Math.min(left, batchMax), after });
    yield jobs.map(({ id }) => id);
    if (next === undefined) return;
    after = next;
  }
}

async function whyNot(queue: Queue<unknown>, verb: Verb, id: string): Promise<string> {
  const job = await queue.job(id);
  if (job === undefined) return `there is no job ${wordOfKey(id)}`;
  return `the job ${wordOfKey(id)} is ${job.state}, so it was not ${participles[verb]}`;
}
