/**
 * The linearizability checker's thread pool. `checkHistory` splits a history into independent
 * parts, usually one per key, and sends those that need a long search here to be checked in
 * parallel. The threads exist only for the duration of one call.
 *
 * The pool does not use Piscina, which needs its own files on disk and a native addon. Neither is
 * available when an application bundles the dashboard, which includes the checker.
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

/** The worker's embedded source code. Defined by the package build (`build/embedded.js`). */
declare const CHECK_THREAD: string | undefined;

export interface PoolOptions {
  readonly threads: number | undefined;
  readonly signal: AbortSignal | undefined;
}

/**
 * Runs the tasks on worker threads. Results are in completion order, and each carries the `at`
 * (index) of its task. All threads have exited by the time the promise settles.
 */
export async function checkInThreads(
  tasks: readonly (CheckTask & { readonly at: number })[],
  { threads = Math.floor(1.5 * availableParallelism()), signal }: PoolOptions,
): Promise<{ readonly at: number; readonly result: PartResult }[]> {
  if (tasks.length === 0) return [];
  const results: { at: number; result: PartResult }[] = [];
  const workers: Worker[] = [];
  // All threads take their next task from this shared iterator.
  const waiting = tasks.values();
  const work = async (): Promise<void> => {
    const worker = newThread(threadUrl(), { execArgv: [] });
    // The no-op listener absorbs errors that a thread emits after we stop waiting for it.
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
