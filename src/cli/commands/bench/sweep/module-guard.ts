/** A user's modules run in this process. Their mistakes must not cost the finished runs. */

import { invalidOption } from '../../../../base/options/options.js';
import { nextTurn } from '../../../../base/time/clock.js';
import { thrownText } from '../../../../lab/load/thrown-text.js';
import type { Terminal } from '../../../terminal/terminal.js';

/**
 * Meanwhile, all that any thread prints goes to standard error. A promise that nobody handles or
 * that never settles aborts the work, and this rejects with `RAFT_INVALID_OPTION`.
 */
export async function guardModules(
  { signal, stderr }: Terminal,
  work: (signal: AbortSignal) => Promise<void>,
): Promise<void> {
  const mistake = new AbortController();
  const onRejection = (cause: unknown): void => {
    if (mistake.signal.aborted) return;
    const found = `has left a rejection unhandled: ${thrownText(cause)}`;
    mistake.abort(invalidOption('--workload', found, 'an await for each of its calls', cause));
  };
  const onIdle = (): void => {
    const found = 'awaits a promise that never settles';
    mistake.abort(invalidOption('--workload or --machine', found, 'one that does'));
  };
  const { write } = process.stdout;
  process.stdout.write = (text: string | Uint8Array, ...more: unknown[]): boolean => {
    stderr.write(text);
    const written = more.at(-1);
    if (typeof written === 'function') process.nextTick(written, null);
    return true;
  };
  process.on('unhandledRejection', onRejection).on('beforeExit', onIdle);
  try {
    await work(AbortSignal.any([signal, mistake.signal]));
  } finally {
    // A cluster that closes rejects the calls that nobody has awaited.
    await nextTurn();
    process.off('unhandledRejection', onRejection).off('beforeExit', onIdle);
    process.stdout.write = write;
  }
  mistake.signal.throwIfAborted();
}
