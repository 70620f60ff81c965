/**
 * Tests paging through jobs in both directions, and retrying all failed jobs. The tests run in
 * virtual time.
 */
import { setTimeout as sleep } from 'node:timers/promises';
import test from 'ava';
import { changeFailedJobs } from '../../../src/features/queue/bulk.ts';
import { gate, virtually } from './helpers.ts';

const { signal } = new AbortController();

async function listAll(queue, state: string, options: object) {
  const all = [];
  let after: string | undefined;
  do {
    const { jobs, next } = await queue.jobs(state, { ...options, after });
    all.push(...jobs);
    after = next;
  } while (after !== undefined);
  return all;
}

test('jobs() with reverse lists the same jobs backwards, for every state and page size @slow', (t) =>
  virtually(async ({ queue }) => {
    const held = gate();
    const five = (data: string, options = {}) => queue.addMany(Array(5).fill(data), options);
    await five('fails', { attemptsMax: 1 });
    await five('ends', { keepMs: 3_600_000 });
    await five('runs');
    const handler = async (job) => {
      if (job.data === 'fails') throw new Error('no');
      if (job.data === 'runs') await job.progress(job.id).then(() => held);
    };
    queue.work(handler, { concurrency: 5 });
    await sleep(1_000);
    await five('later', { delayMs: 3_600_000 });
    for (const group of [null, 'a', 'b']) await five('waits', { group });
    // Meanwhile the worker admits the first job of each group.
    t.is((await queue.jobs('waiting')).jobs.length, 15);
    await sleep(1_000);

    for (const state of ['waiting', 'delayed', 'active', 'failed', 'completed']) {
      const { jobs } = await queue.jobs(state);
      t.is(jobs.length, state === 'waiting' ? 15 : 5);
      for (const limit of [1, 2, 4, 5, 7, 8, 15]) {
        t.deepEqual(await listAll(queue, state, { limit }), jobs);
        t.deepEqual(await listAll(queue, state, { limit, reverse: true }), jobs.toReversed());
      }
    }
    held.open();
  }));

test('if all failed jobs are retried twice concurrently, each job runs only once more, even if it fails again @slow', (t) =>
  virtually(async ({ queue, store }) => {
    const ids = await queue.addMany(Array(70).fill(0), { attemptsMax: 1 });
    const runs = [];
    queue.work(({ id }) => Promise.reject(runs.push(id)), { concurrency: 32 });
    await sleep(1_000);
    // A slow store, so that each job is read long after it was listed.
    const slow = new Proxy(store, {
      get: (_, name) => {
        if (name === 'entry') return (key: string) => sleep(1_000).then(() => store.entry(key));
        return store[name]?.bind(store);
      },
    });

    const results = await Promise.all(
      [slow, store].map((one) => changeFailedJobs({ store: one, name: 'q' }, 'retry', signal)),
    );
    await sleep(1_000);

    t.like(results, [{ changed: 0, failure: undefined }, { changed: 70 }]);
    t.deepEqual(runs.slice(70).sort(), ids.toSorted());
  }));
