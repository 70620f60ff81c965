/**
 * Protects `balsa bench` from bugs in the user's `--workload` and `--machine` modules.
 *
 * These modules run in the benchmark's own process. An unhandled rejection or a promise that never
 * settles would normally terminate it and lose the results of the finished runs, and anything the
 * modules print would be mixed into those results.
 */

import { optionError } from '../../../../base/options/options.ts';
import { nextTurn } from '../../../../base/time/clock.ts';
import { thrownText } from '../../../../lab/load/thrown-text.ts';
import type { Terminal } from '../../../terminal/terminal.ts';

/**
 * Runs `work` while redirecting the standard output of all threads to standard error. If a
 * rejection goes unhandled, or the event loop runs empty because a promise never settles, the work
 * is aborted and this function rejects with `RAFT_INVALID_OPTION`.
 */
export async function guardModules(
  { signal, stderr }: Terminal,
  work: (signal: AbortSignal) => Promise<void>,
): Promise<void> {
  const moduleFailure = new AbortController();
  const onRejection = (cause: unknown): void => {
    if (moduleFailure.signal.aborted) return;
    const message =
      `The --workload module left a promise rejection unhandled (${thrownText(cause)}). ` +
      'The module must await each of its calls.';
    moduleFailure.abort(optionError('--workload', message, cause));
  };
  const onIdle = (): void => {
    const message =
      'The --workload or --machine module awaits a promise that never settles, so the ' +
      'benchmark cannot continue.';
    moduleFailure.abort(optionError('--workload or --machine', message));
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
    await work(AbortSignal.any([signal, moduleFailure.signal]));
  } finally {
    // Closing a cluster rejects its pending calls. Wait one event-loop iteration, so that calls
    // which nobody awaited are still reported to the listener above.
    await nextTurn();
    process.off('unhandledRejection', onRejection).off('beforeExit', onIdle);
    process.stdout.write = write;
  }
  moduleFailure.signal.throwIfAborted();
}
