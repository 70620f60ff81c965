/**
 * Provides the setup for the `cases-*` test files. Their cases come from the tests and bug reports
 * of other queues, and rely only on behavior that the queue guide documents.
 */
import { setTimeout as sleep } from 'node:timers/promises';
import type { ExecutionContext } from 'ava';
import { drainedSoon, virtually } from './helpers.ts';

export const hourMs = 3_600_000;
export const kept = { keepMs: hourMs };

/** Waits long enough in virtual time for all immediate work to finish. */
export const settle = (): Promise<void> => sleep(2_000);

export const upTo = (length: number): number[] => Array.from({ length }, (_, at) => at);

/** Resolves to a promise's value, or to the code or message of its error. */
export function endOf(promise: Promise<unknown>): Promise<unknown> {
  return promise.catch(({ code, message }) => code ?? message);
}

/** Returns the highest number of runs that overlapped. */
export function peakOf(runs): number {
  const during = ({ began }) => runs.filter((run) => run.began <= began && began < run.ended);
  return Math.max(...runs.map((run) => during(run).length));
}

/** Returns the highest number of runs that started within any window of `spanMs`. */
export function densestOf(runs, spanMs: number): number {
  const after = ({ at }) => runs.filter((run) => at <= run.at && run.at < at + spanMs);
  return Math.max(...runs.map((run) => after(run).length));
}

/**
 * Creates a test body. `work(name, handler, options)` starts a worker in the named process. `runs`
 * records each handler call, and `ran()` returns their job data. A test must remove the worker
 * errors that it expects from `errors`. Afterwards, the queue's counts must match its job lists.
 */
export function staged(run, options = {}): (t: ExecutionContext) => Promise<void> {
  return (t) =>
    virtually(async (world) => {
      const { on, queue } = world;
      const [runs, errors] = [[], []];
      let step = 0;
      const noting = (by: string, handler, own) => async (job) => {
        const { data, attempt } = job;
        const one = { data, attempt, by, at: Date.now(), began: step++, ended: Infinity };
        runs.push(one);
        try {
          return await handler(job, own);
        } finally {
          one.ended = step++;
        }
      };
      const work = (name: string, handler = () => {}, how = {}) =>
        on(name, (own) =>
          own.work(noting(name, handler, own), how).on('error', ({ code }) => errors.push(code)),
        );
      const ran = () => runs.map(({ data }) => data);

      await run(t, { ...world, work, runs, ran, errors, drained: () => drainedSoon(queue) });

      await settle();
      t.deepEqual(errors, []);
      for (const [state, count] of Object.entries(await queue.counts())) {
        t.is((await queue.jobs(state, { limit: 1_000 })).jobs.length, count, state);
      }
    }, options);
}
