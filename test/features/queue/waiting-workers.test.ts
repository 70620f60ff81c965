/**
 * Tests that workers with nothing to do send almost no requests, and still take over promptly. The
 * tests run in virtual time, except for the one on etcd. A _refill_ is a commit that claims a job
 * for each one that it finishes.
 */
import { setTimeout as sleep } from 'node:timers/promises';
import ava from 'ava';
import { openQueue } from '../../../src/features/queue/index.ts';
import { openStore } from '../../../src/index.ts';
import { urlOf, withEtcd } from '../../etcd/members.ts';
import { until } from '../../support/until.ts';
import { settle, upTo } from './cases.ts';
import { etcdOf } from './fixtures/etcd.ts';
import { gate, noting, virtually } from './helpers.ts';

const test = ava.serial;

/** The longest delay of a worker's turn, and some time for its claim. */
const turnMs = 120;

/** Starts idle workers whose store calls are recorded together. `ran` lists the jobs' data. */
async function crewOf(store, count: number, handler = (_job) => {}) {
  const crew = Object.assign(noting(store), { ran: [] });
  for (const _ of upTo(count)) crew.queue.work((job) => crew.ran.push(job.data) && handler(job));
  await settle();
  crew.calls = [];
  return crew;
}

/** Returns the store calls per job during the next `ms`. */
async function callsPerJob(crew, ms: number): Promise<number> {
  [crew.calls, crew.ran] = [[], []];
  await sleep(ms);
  return crew.calls.length / crew.ran.length;
}

async function addEvery(queue, gapMs: number, count: number): Promise<void> {
  for (const at of upTo(count)) await Promise.all([queue.add(at), sleep(gapMs)]);
}

for (const [count, tag] of [
  [16, ''],
  [64, ' @slow'],
] as const) {
  test(`under activeMax, a backlog takes one commit per job and no reads with ${count} workers${tag}`, (t) =>
    virtually(async ({ store, queue }) => {
      await queue.setLimits({ activeMax: 4 });
      const crew = await crewOf(store, count, () => sleep(20));
      await queue.addMany(upTo(200));
      await sleep(300);

      t.is(Math.round(await callsPerJob(crew, 400)), 1);
      t.deepEqual([...new Set(crew.calls)], ['atomic']);
    }));

  test(`jobs that are added while activeMax is reached cost ${count} workers less than a read each${tag}`, (t) =>
    virtually(async ({ store, queue }) => {
      await queue.setLimits({ activeMax: 4 });
      const crew = await crewOf(store, count, () => sleep(50));
      const adding = addEvery(queue, 10, 100);
      await sleep(400);

      t.true((await callsPerJob(crew, 600)) < 2);
      await adding;
    }));

  test(`under startsMax, ${count} workers use the whole rate with at most six calls per job${tag}`, (t) =>
    virtually(async ({ store, queue }) => {
      await queue.setLimits({ startsMax: 1, windowMs: 200 });
      const crew = await crewOf(store, count);
      await queue.addMany(upTo(20));
      await sleep(300);

      t.true((await callsPerJob(crew, 2_100)) <= 6);
      t.is(crew.ran.length, 10);
    }));

  test(`a single job takes two commits and no reads with ${count} idle workers${tag}`, (t) =>
    virtually(async ({ store, queue }) => {
      const crew = await crewOf(store, count);

      await addEvery(queue, 150, 5);

      t.deepEqual(crew.calls, Array(2 * 5).fill('atomic'));
    }));

  test(`under activeMax, a single job takes six calls with ${count} idle workers${tag}`, (t) =>
    virtually(async ({ store, queue }) => {
      await queue.setLimits({ activeMax: 1 });
      const crew = await crewOf(store, count, () => sleep(10));

      await addEvery(queue, 150, 5);

      t.is(crew.calls.length, 6 * 5);
    }));
}

withEtcd('on etcd, workers that wait for activeMax make no store calls', async (t) => {
  const url = urlOf(await etcdOf(t));
  await using stack = new AsyncDisposableStack();
  const stores = await Promise.all(upTo(6).map(async () => stack.use(await openStore(url))));
  const queue = openQueue(stores[0], 'q');
  const [first, last] = [gate(), gate()];
  await queue.setLimits({ activeMax: 1 });
  await queue.addMany(upTo(100));
  const started = gate();
  stack.use(queue.work(({ data }) => (data < 99 ? started.open() || first : last.open())));
  await started;
  const spies = stores.slice(1).map((store) => noting(store));
  for (const spy of spies) stack.use(spy.queue.work(() => {}));
  await until(() => spies.every(({ calls }) => calls.filter((one) => one === 'watch').length > 1));
  for (const spy of spies) spy.calls = [];

  first.open();
  await last;

  // A worker may still be starting up, which takes fewer than 20 calls.
  for (const { calls } of spies) t.true(calls.length < 20, calls.join());
});

const stops = {
  closes: ({ worker }) => void worker.close(),
  'hangs and loses its lease': ({ sim }) => sim.pause('busy') && sim.endLeases('busy'),
};
for (const [how, stop] of Object.entries(stops)) {
  test(`waiting workers take the capacity of a worker that ${how} during a backlog`, (t) =>
    virtually(async ({ sim, on, store, queue }) => {
      await queue.setLimits({ activeMax: 1 });
      await queue.addMany(upTo(500), { backoffMs: 0 });
      const worker = await on('busy', (own) => own.work(() => sleep(20)).on('error', () => {}));
      await sleep(50);
      const crew = await crewOf(store, 8, () => sleep(20));
      t.deepEqual(crew.ran, []);

      stop({ sim, worker });
      await sleep(turnMs);

      t.not(crew.ran.length, 0);
    }));
}

test('a job starts promptly among idle workers even if most of them are paused', (t) =>
  virtually(async ({ sim, on, store, queue }) => {
    for (const at of upTo(4)) await on(`${at}`, (own) => own.work(() => {}));
    const crew = await crewOf(store, 3);
    for (const at of upTo(4)) sim.pause(`${at}`);

    for (const at of upTo(7)) {
      await queue.add(at);
      await sleep(turnMs);
      t.is(crew.ran.at(-1), at);
    }
  }));

test('a claim that stops at the size limit leaves the other jobs to the other workers', (t) =>
  virtually(async ({ sim, on, store, queue }) => {
    const crew = await crewOf(store, 2, () => sleep(2_000));
    await addEvery(queue, turnMs, 2);
    // A `move` takes 256 KiB, so a claim gets only one of these jobs.
    await queue.addMany(upTo(2).map(() => 'x'.repeat(140_000)));

    await on('greedy', (_, own) => {
      const hanging = afterEachCommit(own, ({ moved }) => moved?.length > 0 && gate());
      openQueue(hanging, 'q').work(() => {}, { concurrency: 8 });
    });
    await sleep(2_000);

    t.is(crew.ran.length, 3);
    sim.crash('greedy');
  }));

for (const [correction, waitMs] of [
  ['stores its correction', turnMs],
  // The other worker is at most the second in the list, and so counts within two steps of 200 ms.
  ['stops before its correction', 400 + turnMs],
] as const) {
  test(`capacity that a refill frees by finding no job is used if its worker ${correction}`, (t) =>
    virtually(async ({ sim, on, store, queue }) => {
      const third = gate();
      await queue.setLimits({ activeMax: 1 });
      // The first two jobs teach the worker that it has a peer, and that the limit is reached.
      await queue.addMany(upTo(4));
      let commits = -Infinity;
      const hangsAt = correction === 'stores its correction' ? 2 : 1;
      await on('busy', (_, own) => {
        const hanging = afterEachCommit(own, () => ++commits === hangsAt && gate());
        openQueue(hanging, 'q').work(({ data }) => (data < 2 ? sleep(500) : third));
      });
      await sleep(100);
      const crew = await crewOf(store, 1);
      // The last job disappears without a notification, as if another refill had taken it.
      await store.delete({ prefix: 'balsa-queue/v1/q/waiting/' });

      commits = 0;
      third.open();
      await settle();
      await queue.add('new');
      await sleep(waitMs);

      t.deepEqual(crew.ran, ['new']);
      sim.crash('busy');
    }));
}

/** Makes the store await `after` before it returns the response to an atomic write. */
function afterEachCommit(store, after: (response) => unknown) {
  const atomic = store.atomic.bind(store);
  store.atomic = () => {
    const write = atomic();
    const commit = write.commit.bind(write);
    write.commit = async (options) => {
      const response = await commit(options);
      await after(response);
      return response;
    };
    return write;
  };
  return store;
}

test('workers that refill without counting obey a lowered activeMax', (t) =>
  virtually(async ({ store, queue }) => {
    await queue.setLimits({ activeMax: 4 });
    await crewOf(store, 6, () => sleep(20));
    await queue.addMany(upTo(200));
    await sleep(200);

    await queue.setLimits({ activeMax: 2 });
    await sleep(200);

    t.like(await queue.counts(), { active: 2 });
  }));
