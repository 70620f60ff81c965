/**
 * Implements `balsa queue pause` and `balsa queue resume`. While a job queue is paused, workers
 * start no new jobs. The pause is saved in the store, so it applies to all processes and survives
 * restarts.
 */
import { type CommandMaker, exitCode } from '../../command.js';
import { define } from '../../define-command.js';
import { targetFlags } from '../store/target.js';
import { namingFlags, queueWord, withQueue } from './queue-target.js';

export const pauseCommand: CommandMaker = commandOf('pause', {
  summary: 'let no worker start a job of a queue',
  description:
    'Pauses a queue until balsa queue resume, also across restarts. Running jobs go on, and jobs ' +
    'can still be added.',
});

export const resumeCommand: CommandMaker = commandOf('resume', {
  summary: 'end the pause of a queue',
  description: 'Lets the workers start jobs again. It does nothing to a queue that is not paused.',
});

function commandOf(
  name: 'pause' | 'resume',
  texts: { summary: string; description: string },
): CommandMaker {
  return define({
    name,
    ...texts,
    words: queueWord,
    options: { ...targetFlags, quoted: namingFlags.quoted },
    run: (flags, terminal, word: string) =>
      withQueue({ word, use: 'write', flags }, terminal, async (queue) => {
        await queue[name]();
        return exitCode.ok;
      }),
  });
}
