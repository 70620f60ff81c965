/** Tests the basic behavior of a queue on each kind of store and with each codec. */

import { once } from 'node:events';
import { listQueues, openQueue, queuePrometheus } from '../../../src/features/queue/index.ts';
import { until } from '../../support/until.ts';
import { allKeys } from '../../support/whole-store.ts';
import { hourMs, listOf, onEachStore } from '../adapters/stores.ts';
import { drained, gate, none } from './helpers.ts';

const fail = () =>
  Promise.reject(Object.assign(new TypeError('no mail server'), { code: 'EDOWN' }));

onEachStore(
  'jobs start by priority and then in insertion order, and a drained queue keeps only its statistics in the store',
  async (t, store) => {
    const queue = openQueue(store, 'q');
    const numbers = Array.from({ length: 150 }, (_, at) => at);
    await queue.add('low', { priority: -1 });
    await queue.addMany(numbers.slice(0, 140));
    await Promise.all(numbers.slice(140, 149).map((number) => queue.add(number)));
    await openQueue(store, 'q').add(149);
    await queue.add('high', { priority: 7 });
    t.deepEqual(await queue.counts(), { ...none, waiting: 152 });

    const started = [];
    const worker = queue.work((job) => started.push(job.data), { concurrency: 100 });
    await drained(queue);
    await worker.close();

    t.deepEqual(started, ['high', ...numbers, 'low']);
    t.deepEqual(await queue.counts(), none);
    const keys = await listOf(allKeys(store));
    t.deepEqual(
      keys.filter((key) => !/meta\/(entered|completed)/.test(key)),
      [],
    );
  },
);

onEachStore(
  "add() with tx commits with its transaction, and the writes in finish() commit with the job's completion",
  async (t, store) => {
    const queue = openQueue(store, 'q');
    const order = (id, isWrong = false) =>
      store.transaction(async (tx) => {
        tx.increment('orders');
        const { added } = await queue.add({ id }, { tx, id });
        if (isWrong) throw new Error('no stock');
        return added;
      });
    await t.throwsAsync(order('a', true), { message: 'no stock' });
    t.deepEqual(await queue.counts(), none);
    t.deepEqual((await Promise.all([order('b'), order('b')])).sort(), [false, true]);

    const done = gate<unknown[]>();
    const worker = queue.work(async ({ data, finish, attempt }) => {
      const result = await finish((tx) => {
        tx.increment('sent');
        return 'sent';
      });
      done.open([data, attempt, result, await queue.counts()]);
    });
    t.deepEqual(await done, [{ id: 'b' }, 1, 'sent', none]);
    await worker.close();
    t.is((await store.entry('sent')).version, 1);
  },
);

onEachStore('a failed job keeps its error, and can be retried or removed', async (t, store) => {
  const queue = openQueue(store, 'q');
  const [first, second] = await queue.addMany(['a', 'b'], { attemptsMax: 2, backoffMs: 1 });
  const attempts = [];
  const failing = queue.work(fail).on('failed', (job) => attempts.push(job.attempt));
  await drained(queue);
  await failing.close();

  t.deepEqual(attempts.sort(), [1, 1, 2, 2]);
  const job = await queue.job(first);
  t.like(job, { id: first, state: 'failed', data: 'a', attempts: 2, attemptsMax: 2, priority: 0 });
  t.like(job.error, { name: 'TypeError', message: 'no mail server', code: 'EDOWN' });
  t.regex(job.error.stack, /engines\.both/);
  t.true(job.failedAt >= job.addedAt);

  t.deepEqual([await queue.remove(second), await queue.remove(second)], [true, false]);
  t.deepEqual([await queue.retry(first), await queue.retry(first)], [true, false]);
  t.false(await queue.remove(first, { state: 'failed' }));
  t.deepEqual(await queue.counts(), { ...none, waiting: 1 });
  const again = gate();
  const worker = queue.work(({ id, attempt }) => again.open([id, attempt]));
  t.deepEqual(await again, [first, 1]);
  await worker.close();
  t.is(await queue.job(first), undefined);
  t.is(await store.count({ prefix: 'balsa-queue/v1/q/id/' }), 0);
});

onEachStore(
  'adding a job with an existing id does nothing until that job has completed or failed',
  async (t, store) => {
    const queue = openQueue(store, 'q');
    const add = async (id, options = {}) => (await queue.add(0, { id, ...options })).added;
    const burst = await Promise.all(
      ['a', 'a', 'b/c', 'a'].map((id) => add(id, { attemptsMax: 1 })),
    );
    t.deepEqual(burst, [true, false, true, false]);
    t.deepEqual(await Promise.all([add('a'), add('later', { delayMs: hourMs })]), [false, true]);
    const { id: generated } = await queue.add(0);

    const seen = [];
    const worker = queue.work(async ({ id }) => {
      seen.push([await add(id), (await queue.job(id)).state, await queue.remove(id)]);
      if (id === 'a') await fail();
    });
    await until(async () => seen.length === 3);
    await worker.close();

    t.deepEqual(seen, Array(3).fill([false, 'active', false]));
    t.deepEqual(await queue.counts(), { ...none, delayed: 1, failed: 1 });
    const ids = ['a', 'later', 'b/c', generated];
    t.deepEqual(await Promise.all(ids.map((id) => add(id))), [true, false, true, true]);
  },
);

onEachStore('an idle worker starts new, delayed and scheduled jobs', async (t, store, kind) => {
  const queue = openQueue(store, 'q');
  const started = new Map();
  const worker = queue.work((job) => started.set(job.data, { ...job, at: Date.now() }));
  await queue.add('now');
  await until(() => started.has('now'));
  const { id } = await queue.add('later', { delayMs: hourMs });
  t.false((await queue.add('again', { id })).added);
  const soon = await queue.add('soon', { delayMs: 30 });
  await until(() => started.has('soon'));
  t.is(started.get('soon').id, soon.id);
  t.true(started.get('soon').at >= started.get('soon').addedAt + 30);
  t.like((await queue.jobs('delayed')).jobs, [{ id }]);
  t.true(await queue.retry(id));
  await until(() => started.has('later'));
  t.is(started.get('later').id, id);

  await queue.schedule('tick', '* * * * * *', { data: 'tick' });
  t.like(await queue.schedules(), [{ name: 'tick', cron: '* * * * * *', timeZone: 'UTC' }]);
  // A real second is too long for `npm test`.
  if (kind !== 'cluster') await until(() => started.has('tick'));
  t.deepEqual([await queue.unschedule('tick'), await queue.unschedule('tick')], [true, false]);
  await worker.close();
});

onEachStore(
  'listing, paging, metrics and clear() treat queues with similar names separately',
  async (t, store) => {
    const names = ['a', 'a%2Fb', 'a/b', 'a0', 'quote"\n'];
    for (const name of names) await openQueue(store, name).addMany([1, 2, 3, 4]);
    t.deepEqual(await listQueues(store), names);
    t.regex(
      await queuePrometheus(store),
      /^balsa_queue_jobs{queue="quote\\"\\n",state="waiting"} 4$/m,
    );

    const queue = openQueue(store, 'a');
    const first = await queue.jobs('waiting', { limit: 3 });
    const second = await queue.jobs('waiting', { limit: 1, after: first.next });
    t.deepEqual([first.jobs.map(({ data }) => data), second.jobs[0].data], [[1, 2, 3], 4]);
    t.is(second.next, undefined);

    const worker = queue.work((job) => once(job.signal, 'abort'));
    await until(async () => (await queue.counts()).active === 1);
    const [[error]] = await Promise.all([once(worker, 'error'), queue.clear()]);
    t.is(error.code, 'RAFT_LEASE_ENDED');
    t.deepEqual(await queue.metrics(), {
      ...none,
      oldestDueMs: 0,
      completedTotal: 0,
      failedTotal: 0,
    });
    await queue.add(5);
    await until(async () => (await queue.counts()).active === 1);
    await worker.close({ signal: AbortSignal.abort() });
    t.deepEqual(await queue.counts(), { ...none, waiting: 1 });
    t.is((await openQueue(store, 'a/b').counts()).waiting, 4);
  },
);

onEachStore(
  'a job with the largest allowed data and a long error message passes through all states @slow',
  async (t, store) => {
    const queue = openQueue(store, 'q');
    const refusal = await t.throwsAsync(queue.addMany([1, 'x'.repeat(2 ** 24)]));
    t.is(refusal.code, 'RAFT_VALUE_TOO_LARGE');
    t.deepEqual(await queue.counts(), none);

    const data = 'x'.repeat(refusal.details.valueBytesMax - 8);
    await queue.addMany([data, data], { delayMs: 1, attemptsMax: 2, backoffMs: 1 });
    const worker = queue.work(() => Promise.reject(new Error('é'.repeat(9_000))), {
      concurrency: 2,
    });
    const errors = [];
    worker.on('error', (error) => errors.push(error));
    await drained(queue);
    await worker.close();

    t.deepEqual(errors, []);
    const { jobs } = await queue.jobs('failed');
    const kept = jobs.map((job) => [job.data === data, job.attempts, job.error.message[0]]);
    t.deepEqual(kept, Array(2).fill([true, 2, 'é']));
  },
);

onEachStore('results, progress, groups, replace and limits work together', async (t, store) => {
  const queue = openQueue(store, 'q');
  const options = { group: 'é/ann', keepMs: hourMs };
  await queue.setLimits({ activeMax: 2, startsMax: 100, windowMs: 1_000 });
  const ids = await store.transaction((tx) => queue.addMany([1, 2], { ...options, tx }));
  for (const data of [0, 3]) await queue.add(data, { ...options, id: 'last', replace: true });
  const results = Promise.all([...ids, 'last'].map((id) => queue.result(id)));
  const started = [];
  const handler = async (job) => {
    await job.progress({ step: started.push(job.data) });
    if (job.data === 2) await job.finish(() => {});
    return [job.data];
  };
  await using _ = queue.work(handler, { concurrency: 4 });

  t.deepEqual(await results, [[1], [2], [3]]);
  const { jobs } = await queue.jobs('completed');
  t.deepEqual(jobs.map(({ data, progress }) => [data, progress.step]).sort(), [
    [1, 1],
    [2, 2],
    [3, 3],
  ]);
  t.like(await queue.metrics(), { ...none, completedTotal: 3 });
});
