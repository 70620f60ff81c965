/**
 * The threads that check the hard parts of a history.
 *
 * It does not use Piscina, which needs files of its own and a native addon. A bundled program with
 * the dashboard has neither.
 */
import { once } from 'node:events';
import { availableParallelism } from 'node:os';
import type { Worker } from 'node:worker_threads';
import { newThread } from '../../base/runtime/new-thread.js';
import { CallDeadline } from '../../base/time/call-deadline.js';
import { systemClock } from '../../base/time/clock.js';
import { builtFile, embeddedText } from '../../built-file.js';
import type { CheckTask } from './check-task.js';
import type { PartResult } from './part.js';

/** The build of the package defines it (`build/embedded.js`). */
declare const CHECK_THREAD: string | undefined;

export interface PoolOptions {
  readonly threads: number | undefined;
  readonly signal: AbortSignal | undefined;
}

/** Each result has the `at` of its task. All threads have ended when it settles. */
export async function checkInThreads(
  tasks: readonly (CheckTask & { readonly at: number })[],
  { threads = Math.floor(1.5 * availableParallelism()), signal }: PoolOptions,
): Promise<{ readonly at: number; readonly result: PartResult }[]> {
  if (tasks.length === 0) return [];
  const results: { at: number; result: PartResult }[] = [];
  const workers: Worker[] = [];
  // All threads take their next task from this one iterator.
  const waiting = tasks.values();
  const work = async (): Promise<void> => {
    const worker = newThread(threadUrl(), { execArgv: [] });
    // A thread may fail when nobody waits for it any more.
    workers.push(worker.on('error', () => {}));
    for (const { at, ...task } of waiting) {
      worker.postMessage(task);
      const [result] = await once(worker, 'message');
      results.push({ at, result });
    }
  };
  const never = { clock: systemClock, timeoutMs: undefined, late: () => {} };
  using aborted = new CallDeadline({ ...never, signals: [signal] });
  try {
    await aborted.race(Promise.all(Array.from({ length: Math.min(threads, tasks.length) }, work)));
    return results;
  } finally {
    await Promise.all(workers.map((worker) => worker.terminate()));
  }
}

function threadUrl(): URL {
  if (typeof CHECK_THREAD === 'undefined') return builtFile('workers/check-history.js');
  return new URL(`data:text/javascript,${encodeURIComponent(embeddedText(CHECK_THREAD))}`);
}
