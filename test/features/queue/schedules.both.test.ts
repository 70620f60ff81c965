/**
 * Tests schedules, delayed jobs, clock skew and idle workers in virtual time. The wall clock starts
 * in January 2027. A schedule adds a job at each due time of a cron pattern. The metric
 * `oldestDueMs` is how long the oldest due job has been waiting.
 */
import { setTimeout as sleep } from 'node:timers/promises';
import { openQueue } from '../../../src/features/queue/index.ts';
import { soak, test } from '../../support/soak.ts';
import { drainedSoon, none, virtually } from './helpers.ts';

const iso = (ms: number) => new Date(ms).toISOString().slice(5, 16);

/** Sleeps until just after a multiple of ten seconds. */
const aligned = () => sleep(10_100 - (Date.now() % 10_000));

test('after downtime, one job covers all missed times, even if the schedule is declared again', (t) =>
  virtually(async ({ queue }) => {
    await aligned();
    const startMs = Date.now() - 100;
    await queue.schedule('tick', '*/10 * * * * *', { data: 'old' });
    await sleep(35_000);
    await queue.schedule('tick', '*/10 * * * * *', { data: 'new', priority: 3 });
    t.deepEqual(await queue.counts(), none);

    const jobs = [];
    const handler = (job) => jobs.push([job.schedule, job.data, job.addedAt - startMs]);
    const workers = [queue.work(handler), queue.work(handler)];
    await sleep(16_000);
    await Promise.all(workers.map((worker) => worker.close()));
    t.deepEqual(
      jobs,
      [10_000, 40_000, 50_000].map((ms) => ['tick', 'new', ms]),
    );
  }));

test('a worker that is suspended for a while adds a job for every due time that it missed', (t) =>
  virtually(async ({ sim, on, queue }) => {
    const seconds = [];
    const handler = (job) => seconds.push(job.addedAt / 1_000);
    await on('a', (own) => void own.work(handler, { leaseTtlMs: 60_000 }));
    await queue.schedule('tick', '* * * * * *');
    await sleep(1_500);
    sim.pause('a', { forMs: 4_000 });
    await sleep(5_000);

    t.true(seconds.length >= 6);
    t.deepEqual(
      seconds,
      seconds.map((_, at) => seconds[0] + at),
    );
  }));

test('schedule() with a new cron pattern replaces the old one, and unschedule() removes it', (t) =>
  virtually(async ({ queue }) => {
    await aligned();
    const seconds = [];
    const worker = queue.work((job) => seconds.push((job.addedAt / 1_000) % 10));
    await queue.schedule('tick', '*/2 * * * * *');
    await sleep(4_500);
    await queue.schedule('tick', '*/5 * * * * *');
    await sleep(6_000);
    await queue.unschedule('tick');
    await sleep(6_000);
    await worker.close();

    t.deepEqual([seconds, await queue.schedules()], [[2, 4, 5, 0], []]);
  }));

soak('daylight saving time changes neither skip nor duplicate a scheduled job', async (t) => {
  const cases = [
    ['2027-03-27T00:00Z', '30 2 * * *', ['03-27T01:30', '03-28T01:00', '03-29T00:30']],
    ['2027-10-30T00:00Z', '30 2 * * *', ['10-30T00:30', '10-31T00:30', '11-01T01:30']],
    ['2027-10-31T00:00Z', '30 2,14 * * *', ['10-31T00:30', '10-31T13:30', '11-01T01:30']],
    ['2027-10-31T00:10Z', '*/30 * * * *', ['10-31T00:30', '10-31T01:00', '10-31T01:30']],
    ['2027-03-28T00:10Z', '*/30 * * * *', ['03-28T00:30', '03-28T01:00', '03-28T01:30']],
  ] as const;
  for (const [start, cron, expected] of cases) {
    await virtually(async ({ queue }) => {
      while (Date.now() < Date.parse(start))
        await sleep(Math.min(2 ** 31 - 1, Date.parse(start) - Date.now()));
      await queue.schedule('s', cron, { timeZone: 'Europe/Berlin' });
      const times = [];
      while (times.length < 3) {
        const [{ nextAt }] = await queue.schedules();
        await sleep(nextAt - Date.now() - 1_000);
        const worker = queue.work((job) => times.push(iso(job.addedAt)));
        await sleep(2_000);
        await worker.close();
      }
      t.deepEqual(times, [...expected], `${cron} from ${start}`);
    });
  }
});

test('idle workers make no store calls, and additional workers cause no extra commits', (t) =>
  virtually(async ({ store }) => {
    const calls = [];
    const counting = new Proxy(store, {
      get:
        (_, method) =>
        (...args) => {
          calls.push(method);
          return store[method](...args);
        },
    });
    const queue = openQueue(store, 'q');
    await queue.add('far', { delayMs: 86_400_000 });
    await queue.schedule('far', '0 0 1 6 *');
    const workers = Array.from({ length: 6 }, () => openQueue(counting, 'q').work(() => {}));
    await sleep(1_000);
    calls.length = 0;
    await sleep(130_000);
    t.deepEqual(calls, []);

    for (let job = 0; job < 6; job += 1) await queue.add(job).then(() => sleep(500));
    t.is((await queue.counts()).waiting, 0);
    t.is(calls.filter((method) => method === 'atomic').length, 2 * 6);
    await Promise.all(workers.map((worker) => worker.close()));
  }));

test("job order does not depend on the producers' clocks, and a delayed job keeps its position when it is due", (t) =>
  virtually(async ({ sim, on, queue }) => {
    await on('slow', () => {});
    sim.skewClock('slow', -300_000);
    await queue.add('delayed', { delayMs: 50 });
    await on('a', (own) => own.add(1));
    await on('slow', (own, store) => store.transaction((tx) => own.add(2, { tx })));
    await on('a', (own) => own.add(3));
    await queue.add('urgent', { delayMs: 50, priority: 1 });
    await sleep(100);
    const started = [];
    const worker = queue.work((job) => started.push(job.data));
    await drainedSoon(queue);
    await worker.close();

    t.deepEqual(started, ['urgent', 'delayed', 1, 2, 3]);
  }));

test('oldestDueMs covers jobs of any priority, and due jobs that are still listed as delayed', (t) =>
  virtually(async ({ queue }) => {
    const age = async () => Math.round((await queue.metrics()).oldestDueMs / 1_000);
    const { id } = await queue.add('delayed', { delayMs: 2_000 });
    t.is(await age(), 0);
    await sleep(5_000);
    t.is(await age(), 3);
    await queue.remove(id);
    await queue.add('low', { priority: -5 });
    await sleep(4_000);
    await queue.addMany([1, 2], { priority: 9 });
    t.is(await age(), 4);
  }));

test('a new worker adds a job for each due time that a suspended worker has missed', (t) =>
  virtually(async ({ sim, on, queue }) => {
    await on('a', (own) => void own.work(() => {}, { leaseTtlMs: 60_000 }));
    await aligned();
    sim.pause('a');
    for (const name of ['x', 'y']) await queue.schedule(name, '* * * * * *');
    await sleep(3_000);
    const jobs = [];
    const worker = queue.work((job) => jobs.push(job.schedule + ((job.addedAt / 1_000) % 10)));
    await sleep(600);
    await worker.close();

    t.deepEqual(jobs.sort(), ['x1', 'x2', 'x3', 'y1', 'y2', 'y3']);
  }));

test('declaring a schedule again corrects a next run time that a worker with a wrong clock has pushed into the future', (t) =>
  virtually(async ({ sim, on, queue }) => {
    const aheadMs = async () => (await queue.schedules())[0].nextAt - Date.now();
    await queue.schedule('tick', '* * * * *');
    await on('wrong', () => {});
    sim.skewClock('wrong', 86_400_000);
    await on('wrong', async (own) => {
      await using _ = own.work(() => {});
      await sleep(500);
    });
    t.true((await aheadMs()) > 86_000_000);

    await queue.schedule('tick', '* * * * *');
    t.true((await aheadMs()) <= 60_000);
  }));
