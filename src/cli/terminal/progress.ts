/**
 * A progress bar for long-running CLI commands. It is drawn on standard error, and only if the
 * output is a terminal.
 */
import { SingleBar } from 'cli-progress';
import type { Output } from './terminal.ts';

export interface ProgressBar extends Disposable {
  /** Updates the bar. `done` is a fraction from 0 to 1, and `what` describes the current step. */
  update(done: number, what: string): void;
}

const steps = 1_000;

/**
 * Starts a progress bar. Disposing of it erases the bar, so that later output starts on a clean
 * line.
 */
export function createProgress(output: Output): ProgressBar {
  if (!output.isTerminal) return silent;
  const bar = new SingleBar({
    format: '{bar} {percentage} %  {what}',
    barCompleteChar: '#',
    barIncompleteChar: '.',
    barsize: 30,
    clearOnComplete: true,
    // A hidden cursor would not be restored after a second Ctrl-C, which exits immediately.
    hideCursor: false,
    stream: process.stderr,
  });
  bar.start(steps, 0, { what: '' });
  return {
    update: (done, what) =>
      bar.update(Math.round(Math.min(1, Math.max(0, done)) * steps), { what }),
    [Symbol.dispose]: () => bar.stop(),
  };
}

const silent: ProgressBar = { update: () => {}, [Symbol.dispose]: () => {} };
