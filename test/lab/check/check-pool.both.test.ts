/**
 * Tests the pool of worker threads in which the linearizability checker checks independent parts of
 * a history, such as the calls on different keys. The threads share a memory budget.
 */
import type { Worker } from 'node:worker_threads';
import type { ExecutionContext } from 'ava';
import { checkInThreads } from '../../../src/lab/check/check-pool.ts';
import { operationsOf } from '../../../src/lab/check/operation.ts';
import { problemOf } from '../../../src/lab/check/part.ts';
import { soak, test } from '../../support/soak.ts';

/** A read of a key that nobody has written. It is legal if it finds nothing. */
const tasks = [null, 7, null, null, 7].map((value, at) => {
  const call = { process: 0, op: 'get', key: 'k' } as const;
  const operations = operationsOf([
    { ...call, type: 'invoke', time: 1 },
    { ...call, type: 'ok', time: 2, value },
  ]);
  return { at, problem: problemOf({ key: 'k', operations }), deadlineMs: Infinity, cacheMax: 99 };
});

function startedThreads(t: ExecutionContext): Worker[] {
  const threads: Worker[] = [];
  const note = (thread: Worker): number => threads.push(thread);
  process.on('worker', note);
  t.teardown(() => void process.off('worker', note));
  return threads;
}

test.serial('two threads return the verdicts for five parts, and then exit', async (t) => {
  const threads = startedThreads(t);

  const results = await checkInThreads(tasks, { threads: 2, signal: undefined });

  t.deepEqual(Array.from(results, ([at, result]) => `${at} ${result.verdict}`).sort(), [
    ...['0 linearizable', '1 illegal', '2 linearizable', '3 linearizable', '4 illegal'],
  ]);
  t.deepEqual(
    threads.map(({ threadId }) => threadId),
    [-1, -1],
  );
});

soak('an abort signal terminates the threads, and the check rejects with its reason', async (t) => {
  const threads = startedThreads(t);
  const controller = new AbortController();
  const reason = new Error('enough');

  const checking = checkInThreads(tasks, { threads: 9, signal: controller.signal });
  controller.abort(reason);

  await t.throwsAsync(checking, { is: reason });
  t.deepEqual(
    threads.map(({ threadId }) => threadId),
    [-1, -1, -1, -1, -1],
  );
});

soak('parts that run out of their share of memory are retried one at a time', async (t) => {
  const threads = startedThreads(t);
  const hard = [tasks[0], tasks[2]].map((task) => ({ ...task, cacheMax: 0 }));

  const results = await checkInThreads(hard, { threads: 2, signal: undefined });

  t.deepEqual(
    Array.from(results.values(), ({ exhausted }) => exhausted),
    ['memory', 'memory'],
  );
  // Each attempt gets a new thread, and each part has two attempts.
  t.deepEqual(
    threads.map(({ threadId }) => threadId),
    [-1, -1, -1, -1],
  );
});
