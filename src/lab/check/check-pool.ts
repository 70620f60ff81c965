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
import { withoutPreloads } from '../../actor/supervisor/preloads.ts';
import { newThread } from '../../base/runtime/new-thread.ts';
import { CallDeadline } from '../../base/time/call-deadline.ts';
import { systemClock } from '../../base/time/clock.ts';
import { embeddedText, moduleFile } from '../../built-file.ts';
import type { CheckTask } from './check-task.ts';
import { searchBytesMax } from './memory-limit.ts';
import type { PartResult } from './part.ts';

/** The worker's embedded source code. Defined by the package build (`build/embedded.ts`). */
declare const CHECK_THREAD: string | undefined;

export interface PoolOptions {
  readonly threads: number | undefined;
  readonly signal: AbortSignal | undefined;
}

/** A task with its index, which identifies its result. */
type NumberedTask = CheckTask & { readonly at: number };

/**
 * Runs the tasks on worker threads, and returns their results by `at`. All threads have exited by
 * the time the promise settles.
 *
 * The memory limit is divided equally among the threads. A task that exceeds its share is retried
 * with fewer threads, until it has run with the full limit or the time is up.
 */
export async function checkInThreads(
  tasks: readonly NumberedTask[],
  { threads = Math.floor(1.5 * availableParallelism()), signal }: PoolOptions,
): Promise<Map<number, PartResult>> {
  const results = new Map<number, PartResult>();
  let left = tasks;
  for (let count = threads; left.length > 0; count = Math.ceil(count / 4)) {
    count = Math.min(count, left.length);
    await runRound(left, results, { threads: count, signal });
    if (count === 1) break;
    left = left.filter(({ at, deadlineMs }) => {
      return results.get(at)?.exhausted === 'memory' && systemClock.nowMs() < deadlineMs;
    });
  }
  return results;
}

async function runRound(
  tasks: readonly NumberedTask[],
  results: Map<number, PartResult>,
  { threads, signal }: PoolOptions & { readonly threads: number },
): Promise<void> {
  const workers: Worker[] = [];
  const bytesMax = searchBytesMax() / threads;
  let isOver = false;
  // All threads take their next task from this shared iterator.
  const waiting = tasks.values();
  const work = async (): Promise<void> => {
    let worker: Worker | undefined;
    for (const { at, ...task } of waiting) {
      if (isOver) return;
      if (worker === undefined) {
        worker = newThread(threadUrl(), { execArgv: [], ...withoutPreloads() });
        // The no-op listener absorbs errors that a thread emits after we stop waiting for it.
        workers.push(worker.on('error', () => {}));
      }
      worker.postMessage({ ...task, bytesMax });
      const result = await resultOf(worker);
      // If a retry times out, keep the earlier result, which reports the real problem: memory.
      if (result.exhausted !== 'time' || !results.has(at)) results.set(at, result);
      if (result.exhausted !== 'memory') continue;
      // Replace the thread, so that the next task starts with an empty heap.
      await worker.terminate();
      worker = undefined;
    }
  };
  const never = { clock: systemClock, timeoutMs: undefined, late: () => {} };
  using aborted = new CallDeadline({ ...never, signals: [signal] });
  try {
    await aborted.race(Promise.all(Array.from({ length: threads }, work)));
  } finally {
    isOver = true;
    await Promise.all(workers.map((worker) => worker.terminate()));
  }
}

/**
 * Waits for a thread's result. A thread that runs out of memory gives the verdict `unknown`. With a
 * very long history, that can happen before the search has started.
 */
async function resultOf(worker: Worker): Promise<PartResult> {
  try {
    return (await once(worker, 'message'))[0];
  } catch (error) {
    if (Object(error).code !== 'ERR_WORKER_OUT_OF_MEMORY') throw error;
    return { verdict: 'unknown', exhausted: 'memory', order: [], stuck: [] };
  }
}

function threadUrl(): URL {
  if (typeof CHECK_THREAD === 'undefined') return moduleFile('workers/check-history');
  return new URL(`data:text/javascript,${encodeURIComponent(embeddedText(CHECK_THREAD))}`);
}
