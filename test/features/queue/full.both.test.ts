/**
 * Tests that workers can drain a queue when the store is full, or after a restart has lowered the
 * store's limits. `job.finish()` commits a handler's writes together with the job's completion.
 */

import { openQueue } from '../../../src/features/queue/index.ts';
import { openStore } from '../../../src/index.ts';
import { directoryOf } from '../../support/directory.ts';
import { soak, test } from '../../support/soak.ts';
import { until } from '../../support/until.ts';
import { drained, gate, none } from './helpers.ts';

const storeBytesMax = 64 * 1_024;
const overloaded = { code: 'RAFT_OVERLOADED' };
const hourMs = 3_600_000;

async function open(t, options = {}) {
  const store = await openStore({ size: 1, threads: 0, requestTimeoutMs: 60_000, ...options });
  t.teardown(() => store.close());
  return { store, queue: openQueue(store, 'q') };
}

/** Writes unrelated keys until the store rejects even the smallest one. */
async function fill(store, encode = (text: string): unknown => text): Promise<void> {
  let at = await store.count({ prefix: '~' });
  for (const bytes of [8_000, 400, 0]) {
    try {
      for (;;) await store.set(`~${at++}`, encode('x'.repeat(bytes)));
    } catch (error) {
      if (error.code !== overloaded.code) throw error;
    }
  }
}

/**
 * Drains the queue. Rejects with the worker's first error, which it would otherwise retry forever.
 */
async function workOff(queue, handler, options = {}): Promise<void> {
  const worker = queue.work(handler, options);
  const failed = new Promise((_, reject) => worker.on('error', reject));
  await Promise.race([failed, drained(queue)]).finally(() => worker.close());
}

/** A third of the jobs return, a third finish with an effect, and a third throw in each attempt. */
function mixed(job) {
  if (job.data % 3 === 1) return job.finish((tx) => tx.increment('sent'));
  if (job.data % 3 === 2) throw new Error('no mail server '.repeat(100));
}

function addMixed(queue, count: number) {
  const numbers = Array.from({ length: count }, (_, at) => at);
  return queue.addMany(numbers, { attemptsMax: 2, backoffMs: 1 });
}

const ways = {
  return: [() => {}, { failed: 0, sent: undefined }],
  finish: [(job) => job.finish((tx) => tx.increment('sent')), { failed: 0, sent: 30 }],
  throw: [() => Promise.reject(new Error('x'.repeat(1_000))), { failed: 30, sent: undefined }],
} as const;

for (const [way, [handler, { failed, sent }]] of Object.entries(ways)) {
  const register = way === 'finish' ? test.serial : soak;
  register(
    `a worker that starts in a full store drains it with handlers that ${way}`,
    async (t) => {
      const { store, queue } = await open(t, { storeBytesMax });
      await addMixed(queue, 30);
      await fill(store);

      await workOff(queue, handler, { concurrency: 4 });

      t.deepEqual(await queue.counts(), { ...none, failed });
      t.is(await store.get('sent'), sent);
    },
  );
}

soak('a worker keeps going while other writers take all the space that it frees', async (t) => {
  const { store, queue } = await open(t, { storeBytesMax });
  await addMixed(queue, 30);
  const attempts = [];

  await workOff(queue, async (job) => {
    attempts.push(job.attempt);
    await fill(store);
    await mixed(job);
  });

  t.deepEqual(await queue.counts(), { ...none, failed: 10 });
  t.deepEqual([await store.get('sent'), attempts.length], [10, 40]);
});

soak(
  'a full store rejects a finish() that writes more bytes than completing the job frees',
  async (t) => {
    const { store, queue } = await open(t, { storeBytesMax });
    const { id } = await queue.add(1, { attemptsMax: 1 });
    await fill(store);

    await workOff(queue, (job) => job.finish((tx) => tx.set('report', 'x'.repeat(2_000))));

    t.like(await queue.job(id), { state: 'failed', error: overloaded });
    t.false(await store.has('report'));
  },
);

soak(
  'a full store accepts a finish() that adds a job if the job itself fits, even if its optional bookkeeping keys do not',
  async (t) => {
    const { store, queue } = await open(t, { storeBytesMax });
    const next = openQueue(store, 'next');
    await next.add(0, { group: 'g' });
    await queue.add(0);
    await workOff(queue, () => {});
    // This job frees enough space for the new one, but not for its optional hint and fence keys.
    await queue.add('x'.repeat(200), { attemptsMax: 1 });
    await fill(store);

    await workOff(queue, (job) => job.finish((tx) => next.add(1, { tx, group: 'g', priority: 5 })));

    t.deepEqual([await queue.counts(), (await next.counts()).waiting], [none, 2]);
  },
);

soak('workers drain a store that was restarted with a limit far below its size', async (t) => {
  const dataDir = directoryOf(t);
  const before = await open(t, { dataDir });
  await addMixed(before.queue, 300);
  await before.queue.add(0, { delayMs: 1 });
  // Write more data than any reserved space could cover.
  for (let at = 0; at < 10; at += 1) await before.store.set(`~${at}`, 'x'.repeat(400_000));
  await before.store.close();
  const { store } = await open(t, { dataDir, storeBytesMax });
  const queue = openQueue(store, 'q', { failedMax: 5 });
  await t.throwsAsync(queue.add(0), overloaded);

  await workOff(queue, mixed, { concurrency: 16 });

  t.is(await store.get('sent'), 100);
  const worker = queue.work(mixed);
  await until(async () => (await queue.counts()).failed === 5);
  await worker.close();
  t.deepEqual(await queue.counts(), { ...none, failed: 5 });
});

/** A queue whose jobs are larger than the `valueBytesMax` of its store. */
async function withLargeJobs(t, add) {
  const dataDir = directoryOf(t);
  const before = await open(t, { dataDir });
  const padding = 'x'.repeat(20_000);
  await add((number, options) => before.queue.add({ number, padding }, options));
  await before.store.close();
  return await open(t, { dataDir, valueBytesMax: 4_096 });
}

soak(
  'jobs that exceed a lowered valueBytesMax still run, and fail permanently after one failed attempt',
  async (t) => {
    const { store, queue } = await withLargeJobs(t, async (add) => {
      for (const number of [0, 1, 2]) await add(number);
      for (const number of [3, 4, 5]) await add(number, { delayMs: 1, id: `job ${number}` });
    });
    const started = [];

    await workOff(queue, ({ data, finish }) => {
      started.push([data.number, data.padding.length]);
      return mixed({ data: data.number, finish });
    });

    t.deepEqual(
      started.sort(),
      [0, 1, 2, 3, 4, 5].map((number) => [number, 20_000]),
    );
    t.is(await store.get('sent'), 2);
    const { jobs } = await queue.jobs('failed');
    t.deepEqual(jobs.map(({ data }) => data.number).sort(), [2, 5]);
    for (const { id } of jobs) t.true(await queue.retry(id));
    await workOff(queue, () => {});
    t.deepEqual(await queue.counts(), none);
    t.is(await store.count({ prefix: 'balsa-queue/v1/q/id/' }), 0);
  },
);

soak(
  'a job that exceeds a lowered valueBytesMax is not retried even with backoffMs: 0',
  async (t) => {
    const { queue } = await withLargeJobs(t, (add) => add(0, { backoffMs: 0, attemptsMax: 2 }));
    let starts = 0;

    // The job is too large to store its attempt count. The tenth run succeeds, so the test always
    // ends.
    await workOff(queue, () => ++starts < 10 && Promise.reject(new Error('no mail server')));

    t.deepEqual([starts, await queue.counts()], [1, { ...none, failed: 1 }]);
  },
);

soak('retry(), remove() and clear() work in a full store', async (t) => {
  const { store, queue } = await open(t, { storeBytesMax });
  const [failed, removed] = await queue.addMany([2, 2], { attemptsMax: 1 });
  await workOff(queue, mixed);
  const { id: delayed } = await queue.add(0, { delayMs: hourMs });
  const { id: waiting } = await queue.add(0);

  for (const [method, id] of [
    ['retry', delayed],
    ['retry', failed],
    ['remove', removed],
    ['remove', waiting],
  ]) {
    await fill(store);
    t.true(await queue[method](id));
  }
  t.deepEqual(await queue.counts(), { ...none, waiting: 2 });
  await fill(store);
  await queue.clear();

  t.is(await store.count({ prefix: 'balsa-queue/' }), 0);
});

for (const codec of ['balsa', 'json', 'bytes']) {
  soak(
    `a full store accepts an unchanged schedule again, but rejects a new one (${codec})`,
    async (t) => {
      const { store, queue } = await open(t, { storeBytesMax, codec });
      const options = { timeZone: 'Europe/Berlin', data: { to: ['ann'] }, timeoutMs: 1_000 };
      await queue.schedule('digest', '0 3 * * *', options);
      const declared = await queue.schedules();
      await fill(store, codec === 'bytes' ? Buffer.from : undefined);

      await queue.schedule('digest', '0 3 * * *', options);
      await t.throwsAsync(queue.schedule('other', '0 4 * * *'), overloaded);

      t.deepEqual(await queue.schedules(), declared);
      t.true(await queue.unschedule('digest'));
    },
  );
}

soak('a schedule that is due in a full store adds its job once there is space', async (t) => {
  const { store, queue } = await open(t, { storeBytesMax });
  await queue.schedule('tick', '* * * * * *');
  const [{ nextAt }] = await queue.schedules();
  await fill(store);
  const [refused, started] = [gate(), gate()];
  const worker = queue.work(started.open).on('error', refused.open);

  t.like(await refused, overloaded);
  await store.delete({ prefix: '~' });

  t.like(await started, { schedule: 'tick', addedAt: nextAt });
  await worker.close();
});

test.serial(
  'a full store rejects every way of adding a job, and stores no part of the job',
  async (t) => {
    const { store, queue } = await open(t, { storeBytesMax });
    await queue.add('first');
    await fill(store);
    const { revision } = await store.atomic().commit();
    const refused = { ...overloaded, details: { outcome: 'rejected' } };

    for (const options of [{}, { id: 'a' }, { delayMs: hourMs }]) {
      t.like(await t.throwsAsync(queue.add(1, options)), refused);
      const adding = store.transaction((tx) => queue.add(1, { ...options, tx }));
      t.like(await t.throwsAsync(adding), refused);
    }
    const { details } = await t.throwsAsync(queue.addMany([1, 2]), overloaded);

    t.like(details, { outcome: 'rejected', addedCount: 0 });
    t.is((await store.atomic().commit()).revision, revision);
    t.deepEqual(await queue.counts(), { ...none, waiting: 1 });
  },
);

soak(
  'when addMany() fills the store, details.addedCount reports how many jobs were added',
  async (t) => {
    const { queue } = await open(t, { storeBytesMax: 2 ** 20 });
    const list = Array.from({ length: 2_000 }, (_, at) => [at, 'x'.repeat(1_000)]);

    const { details } = await t.throwsAsync(queue.addMany(list), overloaded);

    const { addedCount, outcome } = details;
    t.true(addedCount > 0 && addedCount < list.length, `${addedCount}`);
    t.deepEqual([outcome, await queue.counts()], ['unknown', { ...none, waiting: addedCount }]);
    const started = [];
    await workOff(queue, ({ data: [at] }) => started.push(at), { concurrency: 100 });
    t.deepEqual(started, [...list.keys()].slice(0, addedCount));
  },
);

soak(
  'a full store completes jobs without storing their results, and runs none of them twice',
  async (t) => {
    const { store, queue } = await open(t, { storeBytesMax });
    const ids = await queue.addMany([0, 1], { keepMs: hourMs, group: 'a' });
    await fill(store);
    const [runs, reported] = [[], []];
    await queue.pause();
    await queue.resume();
    await using worker = queue.work(async (job) => {
      await job.progress(runs.push(job.data));
      if (job.data === 1) await job.finish(() => {});
      return 'x'.repeat(20_000);
    });
    worker.on('error', ({ code }) => reported.push(code));

    for (const id of ids) await t.throwsAsync(queue.result(id), overloaded);
    await worker.close();
    t.deepEqual([runs, await queue.counts()], [[0, 1], none]);
    t.deepEqual(reported, [overloaded.code, overloaded.code]);
  },
);
