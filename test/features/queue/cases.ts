/**
 * The stage of the files `cases-*`. Their cases come from the tests and the bug reports of other
 * queues, which their titles name. They use only what the guide promises.
 */
import { setTimeout as sleep } from 'node:timers/promises';
import type { ExecutionContext } from 'ava';
import { drainedSoon, virtually } from './helpers.js';

export const hourMs = 3_600_000;
export const kept = { keepMs: hourMs };

/** Under virtual time, whatever can happen at once has happened after this. */
export const settle = (): Promise<void> => sleep(2_000);

export const upTo = (length: number): number[] => Array.from({ length }, (_, at) => at);

/** How a promise has ended: its value, or the code or message of its error. */
export function endOf(promise: Promise<unknown>): Promise<unknown> {
  return promise.catch(({ code, message }) => code ?? message);
}

/** The most runs that have overlapped. */
export function peakOf(runs): number {
  const during = ({ began }) => runs.filter((run) => run.began <= began && began < run.ended);
  return Math.max(...runs.map((run) => during(run).length));
}

/** The most runs that have begun within one span of this length. */
export function densestOf(runs, spanMs: number): number {
  const after = ({ at }) => runs.filter((run) => at <= run.at && run.at < at + spanMs);
  return Math.max(...runs.map((run) => after(run).length));
}

/**
 * Makes the body of a test. `work(name, handler, options)` starts a worker in that process. `runs`
 * has each call of a handler, and `ran()` their data. A case must take out the `errors` of workers
 * that it expects. In the end, the counts must agree with the lists.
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
