/**
 * Tests jobs that wait for other jobs: groups, `replace`, and schedules with `overlap: 'skip'`. The
 * tests run in virtual time.
 *
 * The jobs of a group run one at a time, in order. A job added with `replace` supersedes the job
 * with the same id. A handler snoozes a job to run it again later.
 */
import { setTimeout as sleep } from 'node:timers/promises';
import { PermanentError } from '../../../src/features/queue/index.ts';
import { soak, test } from '../../support/soak.ts';
import { drainedSoon, gate, none, noting, otherKeysOf, virtually } from './helpers.ts';

test('a group keeps its order across retries and snoozes, and continues after a failed job', (t) =>
  virtually(async ({ queue, store }) => {
    const group = 'ann';
    await queue.addMany(['throws', 'snoozes', 'fails'], { group, backoffMs: 200 });
    await queue.add('urgent', { group, priority: 9 });
    await queue.add('late', { group: 'bob', delayMs: 100 });
    await queue.add('passes', { group: 'bob' });
    t.deepEqual(await queue.counts(), { ...none, waiting: 5, delayed: 1 });
    const runs = [];
    const handler = async (job) => {
      const isFirst = !runs.includes(job.data);
      runs.push(job.data);
      await sleep(20);
      if (isFirst && job.data === 'throws') throw new Error('once');
      if (isFirst && job.data === 'snoozes') job.snooze(200);
      if (isFirst && job.data === 'fails') throw new PermanentError('for good');
    };
    for (const concurrency of [1, 4]) queue.work(handler, { concurrency });
    await drainedSoon(queue);
    await queue.retry((await queue.jobs('failed')).jobs[0].id);
    await drainedSoon(queue);

    t.deepEqual(runs.slice(0, 3).sort(), ['late', 'passes', 'throws']);
    t.true(runs.indexOf('passes') < runs.indexOf('late'));
    t.deepEqual(runs.slice(3), ['throws', 'snoozes', 'snoozes', 'fails', 'urgent', 'fails']);
    t.deepEqual(await otherKeysOf(store), []);
  }));

soak(
  'the waiting jobs of a busy group can be listed and removed, and an idle worker does not read through them',
  (t) =>
    virtually(async ({ queue, store }) => {
      const ids = await queue.addMany([...Array(600).keys()], { group: 'busy' });
      const spy = noting(store);
      const [runs, held] = [[], gate()];
      spy.queue.work(({ data }) => runs.push(data) && data === 0 && held, { concurrency: 2 });
      await sleep(1_000);
      spy.calls = [];
      await queue.add('other', { group: 'idle' });
      await sleep(1_000);
      t.deepEqual(runs, [0, 'other']);
      t.true(spy.calls.length < 12, `${spy.calls}`);

      await queue.pause();
      await queue.add('plain');
      const first = await queue.jobs('waiting', { limit: 2 });
      const second = await queue.jobs('waiting', { limit: 2, after: first.next });
      t.deepEqual(
        [...first.jobs, ...second.jobs].map(({ data }) => data),
        ['plain', 1, 2, 3],
      );
      t.like(await queue.job(ids[5]), { state: 'waiting', group: 'busy' });
      t.deepEqual([await queue.remove(ids[1]), await queue.cancel(ids[0])], [true, true]);
      held.open();
      await sleep(200);
      await queue.resume();
      await sleep(200);
      t.deepEqual(runs.slice(2, 5), ['plain', 2, 3]);
    }),
);

test('a new worker unblocks a group that a 0.4.0 worker left marked as busy', (t) =>
  virtually(async ({ queue, store }) => {
    const prefix = 'balsa-queue/v1/q/';
    await queue.addMany([1, 2, 3], { group: 'ann' });
    // In a paused queue, a worker admits the group's first job without running it.
    await queue.pause();
    const admitting = queue.work(() => {});
    await sleep(1_000);
    await admitting.close();
    const { value: key } = await store.keys({ prefix: `${prefix}waiting/` }).next();
    await store.atomic().delete(key).increment(`${prefix}meta/departed/waiting-0`).commit();

    await queue.resume();
    const runs = [];
    queue.work(({ data }) => void runs.push(data));
    await drainedSoon(queue);
    t.deepEqual([runs, await otherKeysOf(store)], [[2, 3], []]);
  }));

test('add() with replace overwrites a waiting job, or runs after a running one', (t) =>
  virtually(async ({ queue, store }) => {
    const replace = (data, more) =>
      queue.add(data, { id: 'page', replace: true, keepMs: 900, ...more });
    await queue.add('never', { id: 'page', delayMs: 60_000 });
    const results = await Promise.all([1, 2, 3].map((data) => replace(data, { delayMs: 100 })));
    t.deepEqual(results, Array(3).fill({ id: 'page', added: true }));
    const [runs, started, held] = [[], gate(), gate()];
    const handler = async ({ data }) => {
      runs.push(data);
      if (data !== 3) return data;
      started.open();
      await held;
      throw new Error('is not retried');
    };
    queue.work(handler, { concurrency: 2 });
    await started;

    await replace(4);
    await store.transaction((tx) => replace(5, { tx }));
    const result = queue.result('page');
    await sleep(200);
    t.deepEqual([runs, await queue.counts()], [[3], { ...none, waiting: 1, active: 1 }]);
    t.false((await queue.add('plain', { id: 'page' })).added);
    held.open();

    t.is(await result, 5);
    await sleep(2_000);
    t.deepEqual([runs, await otherKeysOf(store)], [[3, 5], []]);
  }));

soak(
  "a replacement runs after the old job's worker crashes, and is deleted if the job is canceled",
  (t) =>
    virtually(async ({ sim, on, queue, store }) => {
      for (const id of ['dies', 'cancelled']) await queue.add('old', { id });
      await on('a', (own) => void own.work(() => sleep(1e6), { concurrency: 2 }));
      await sleep(500);
      for (const id of ['dies', 'cancelled']) await queue.add(`new ${id}`, { id, replace: true });
      t.true(await queue.cancel('cancelled'));
      await sleep(100);
      sim.crash('a');
      const runs = [];
      await queue.pause();
      queue.work(({ data }) => void runs.push(data));
      await sleep(3_000);
      await queue.resume();
      await drainedSoon(queue);

      t.deepEqual([runs, await otherKeysOf(store)], [['new dies'], []]);
    }),
);

soak("a schedule with overlap: 'skip' adds no job while its previous job is unfinished", (t) =>
  virtually(async ({ queue }) => {
    const declare = () =>
      queue.schedule('sync', '* * * * * *', { overlap: 'skip', backoffMs: 2_000 });
    await declare();
    const runs = [];
    const handler = async ({ addedAt, attempt }) => {
      if (attempt === 1) runs.push([addedAt, Date.now()]);
      if (runs.length > 1) return;
      await declare();
      await sleep(2_000);
      if (attempt === 1) throw new Error('once');
    };
    queue.work(handler, { concurrency: 5 });
    await sleep(12_000);

    const gaps = runs.slice(1).map(([dueAt], at) => dueAt - runs[at][0]);
    t.true(
      gaps[0] >= 6_000 && gaps.length > 2 && gaps.slice(1).every((ms) => ms === 1_000),
      `${gaps}`,
    );
  }),
);

soak('a long backlog in one group does not delay a newer group', (t) =>
  virtually(async ({ queue, store }) => {
    const add = (group) => store.transaction((tx) => queue.add(group, { group, tx }));
    await Promise.all(Array.from({ length: 2_000 }, () => add('busy')));
    await sleep(10);
    await add('other');
    const started = gate();
    const notices = { prefix: 'balsa-queue/v1/q/meta/notice/' };
    const handler = ({ data }) => (data === 'other' ? started.open(store.count(notices)) : gate());
    queue.work(handler, { concurrency: 2 });

    t.true((await started) > 1_000);
  }),
);
