/**
 * Implements `balsa queue pause` and `balsa queue resume`. While a job queue is paused, workers
 * start no new jobs. The pause is saved in the store, so it applies to all processes and survives
 * restarts.
 */
import { type CommandMaker, exitCode } from '../../command.ts';
import { define } from '../../define-command.ts';
import { targetFlags } from '../store/target.ts';
import { namingFlags, queueWord, withQueue } from './queue-target.ts';

export const pauseCommand: CommandMaker = commandOf('pause', {
  summary: 'stop workers from starting new jobs',
  description:
    'Pauses a queue until you run "balsa queue resume", even across restarts. Running jobs ' +
    'continue, and jobs can still be added.',
});

export const resumeCommand: CommandMaker = commandOf('resume', {
  summary: 'resume a paused queue',
  description: 'Lets workers start jobs again. Has no effect if the queue is not paused.',
});

function commandOf(
  name: 'pause' | 'resume',
  texts: { summary: string; description: string },
): CommandMaker {
  return define({
    name,
    ...texts,
    examples: `
Examples:
  balsa queue ${name} mails --data-dir data`,
    words: queueWord,
    options: { ...targetFlags, quoted: namingFlags.quoted },
    run: (flags, terminal, word: string) =>
      withQueue({ word, use: 'write', flags }, terminal, async (queue) => {
        await queue[name]();
        return exitCode.ok;
      }),
  });
}
