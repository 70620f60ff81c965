/**
 * Tests jobs that fail, retry or snooze in a full store, in virtual time.
 *
 * A full store has reserved space (the reserve), which is divided into parts so that recording
 * failures can't use up the space that leases and pausing need. A failure or snooze that finds no
 * space is "parked": the job stays active until its worker can record the outcome. `activeMax`
 * limits how many jobs run at a time across all workers.
 */
import { setTimeout as sleep } from 'node:timers/promises';
import test from 'ava';
import { openQueue } from '../../../src/features/queue/index.ts';
import { fill } from '../../generated/queue/backlog.ts';
import { simulateEach } from '../../lab/test/many-seeds.ts';
import { kept, upTo } from './cases.ts';

const sizes = { storeBytesMax: 2 ** 19 };
const name = '/'.repeat(128);
const count = 260;
const fail = () => Promise.reject(new Error('no mail server '.repeat(20)));
const failOnce = (job) => job.attempt === 1 && fail();

/** Leaves about 30 kB of the first part of the reserve. A long queue name makes each key large. */
function inFullStore(options, run) {
  return simulateEach(
    { seeds: [1], faults: 'none', shrink: false, size: 1, sizes },
    async (sim) => {
      const { cluster } = sim;
      const queue = openQueue(cluster, name);
      await queue.addMany(
        upTo(20).map(() => 'kept'),
        kept,
      );
      await queue.addMany(upTo(count), options);
      await cluster.set('room', 'x'.repeat(30_000));
      await fill(cluster, 2 ** 20);
      await cluster.delete('room');
      await run(queue, cluster, sim);
    },
  );
}

const snoozed = new Set();
const mixes = {
  'fail permanently': [fail, { attemptsMax: 1 }, { runs: count, failedTotal: count }],
  'fail twice': [fail, { attemptsMax: 2 }, { runs: 2 * count, failedTotal: count }],

  'fail once under activeMax': [
    failOnce,
    {},
    { runs: 2 * count, failedTotal: 0 },
    { activeMax: 16 },
  ],
  'snooze, and then fail': [
    (job) => (snoozed.has(job.id) ? fail() : snoozed.add(job.id) && job.snooze(3_000)),
    { attemptsMax: 1 },
    { runs: 2 * count, failedTotal: count },
  ],
};

for (const [title, [handler, options, expected, limits = {}]] of Object.entries(mixes)) {
  test.serial(`a full store loses no job, and keeps space for leases, if all jobs ${title}`, (t) =>
    inFullStore({ backoffMs: 3_000, ...options }, async (queue, store) => {
      let runs = 0;
      await queue.setLimits(limits);

      const worker = queue.work(
        (job) => (job.data === 'kept' ? undefined : ++runs && handler(job)),
        { concurrency: 32 },
      );
      worker.on('error', () => {});
      for (const _ of upTo(7)) {
        await sleep(3_000);
        await queue.pause();
        await (await store.lease({ reserveBytes: 128 })).close();
        await queue.resume();
      }
      // Jobs that fail permanently free no space, so the backlog waits for the user.
      if (expected.failedTotal > 0) {
        await store.delete({ prefix: '~' });
        await sleep(10_000);
      }

      t.like(
        { ...(await queue.metrics()), runs },
        { waiting: 0, delayed: 0, active: 0, failed: expected.failedTotal, ...expected },
      );
      t.is((await queue.jobs('completed')).jobs.length, 20);
    }),
  );
}

test.serial(
  'after other commits use up two parts of the reserve, the queue can still be paused, and a worker can drain it',
  (t) =>
    inFullStore({}, async (queue, store) => {
      const keep = (at: number) =>
        store
          .atomic()
          .set(`old/${at}`, 'x'.repeat(at < 300 ? 900 : 0))
          .commit({ reserveBytes: 2 ** 20 });
      await Promise.allSettled(upTo(340).map(keep));

      await queue.pause();
      await queue.resume();
      queue.work(() => {}, { concurrency: 32 }).on('error', () => {});
      await sleep(5_000);

      t.like(await queue.metrics(), { completedTotal: count + 20 });
    }),
);

for (const [title, options] of Object.entries({
  'in a group': { group: 'g' },
  'with keepMs': kept,
})) {
  test.serial(
    `in a full store, finish() writes for jobs ${title} leave space for leases, and no job is lost`,
    (t) =>
      inFullStore({ ...options, attemptsMax: 1 }, async (queue, store) => {
        const report = (job) =>
          job.finish((tx) => tx.set(job.id, 'x'.repeat('group' in options ? 1_450 : 1_950)));

        queue.work(report, { concurrency: 4 }).on('error', () => {});
        await sleep(15_000);

        await queue.pause();
        for (const _ of upTo(16)) await store.lease({ reserveBytes: 128 });
        t.true((await queue.counts()).waiting > 0);
        await store.delete({ prefix: '~' });
        await queue.resume();
        await sleep(15_000);
        const { failed, completedTotal } = await queue.metrics();
        t.is(failed + completedTotal, count + 20);
      }),
  );
}

const snooze = (job) => job.snooze(3_000);
const departures = {
  'failures is closed': [fail, (worker) => worker.close(), {}],
  'failures is killed': [fail, (_, sim) => sim.crash('old'), {}],
  'snoozes is closed': [snooze, (worker) => worker.close(), { attemptsMax: 1 }],
};

for (const [title, [handler, end, options]] of Object.entries(departures)) {
  test.serial(
    `a full store still drains after a worker that has parked ${title} (sidekiq 5558)`,
    (t) =>
      inFullStore({ backoffMs: 3_000, ...options }, async (queue, store, sim) => {
        const attempts = [];
        const work = (process: string, run) =>
          sim.run(process, (own) =>
            openQueue(own, name)
              .work(
                (job) =>
                  job.data !== 'kept' && attempts.push(`${job.id} ${job.attempt}`) && run(job),
                { concurrency: 150, leaseTtlMs: 2_000 },
              )
              .on('error', () => {}),
          );
        const take = (at: number) =>
          store
            .atomic()
            .set(`other/${at}`, 'x'.repeat(900))
            .commit({ reserveBytes: 2 ** 20 });
        await Promise.all(upTo(75).map(take));
        const worker = await work('old', handler);
        await sleep(2_000);
        t.true((await queue.counts()).active > 100);
        await queue.setLimits({ activeMax: 32 });

        await end(worker, sim);
        await work('new', () => {});
        await sleep(4_000);

        await Promise.all(upTo(20).map(() => store.lease({ reserveBytes: 128 })));
        await sleep(5_000);
        t.like(await queue.metrics(), { completedTotal: count + 20, failedTotal: 0 });
        if (handler === fail) t.is(new Set(attempts).size, attempts.length);
      }),
  );
}

test.serial(
  "if a worker is killed during its jobs' last attempts, they are marked as failed once there is space, and none is lost",
  (t) =>
    inFullStore({ attemptsMax: 1 }, async (queue, store, sim) => {
      const options = { concurrency: count + 20, leaseTtlMs: 2_000 };
      await sim.run('old', (own) =>
        openQueue(own, name)
          .work(({ data }) => data === 'kept' || sleep(60_000), options)
          .on('error', () => {}),
      );
      await sleep(1_000);

      sim.crash('old');
      queue.work(() => {}).on('error', () => {});
      await sleep(6_000);

      t.true((await queue.counts()).active > 0);
      await Promise.all(upTo(20).map(() => store.lease({ reserveBytes: 128 })));
      await store.delete({ prefix: '~' });
      await sleep(2_000);
      t.like(await queue.metrics(), { active: 0, failed: count, failedTotal: count });
    }),
);

test.serial('a high-priority job that a full store rejects uses none of the reserved space', (t) =>
  inFullStore({}, async (_, store) => {
    const added = openQueue(store, 'other').add(0, { group: 'g', priority: 1 });

    await t.throwsAsync(added, { code: 'RAFT_OVERLOADED' });
    t.is(await store.count({ prefix: 'balsa-queue/v1/other/' }), 0);
  }),
);

test.serial(
  'a worker backs off, and can still close, if other calls have used the whole reserve',
  (t) =>
    inFullStore({}, async (_, store) => {
      const queue = openQueue(store, 'other');
      await store.transaction((tx) => queue.add(0, { tx, attemptsMax: 1 }), {
        reserveBytes: 2_000,
      });
      let [runs, errors] = [0, 0];
      const worker = queue.work((job) => (++runs === 1 ? job.snooze(1) : sleep(2_000).then(fail)));
      worker.on('error', () => errors++);
      await sleep(1_000);
      const take = (at: number) =>
        store
          .atomic()
          .set(`${at}`, 'x'.repeat(at < 200 ? 900 : 0))
          .commit({ reserveBytes: 1_024 });
      await Promise.allSettled(upTo(250).map(take));
      await sleep(4_000);

      const errorsBefore = errors;
      const isClosed = await Promise.race([worker.close().then(() => true), sleep(16_000, false)]);

      t.true(isClosed && errorsBefore > 0 && errorsBefore < 12, `${[isClosed, errorsBefore]}`);
    }),
);

/** 50 jobs wait, and other data has taken the first part of the reserve. */
function withoutReserve(activeMax, run) {
  return simulateEach(
    { seeds: [1, 2], faults: 'none', shrink: false, sizes },
    async ({ cluster }) => {
      const queue = openQueue(cluster, 'q');
      await queue.setLimits({ activeMax });
      await queue.addMany(upTo(50), { backoffMs: 500 });
      await fill(cluster, 2 ** 20);
      const rest = upTo(200).map((at) =>
        cluster.atomic().set(`o/${at}`, 'x'.repeat(at < 150 ? 900 : 0)),
      );
      await Promise.allSettled(rest.map((write) => write.commit({ reserveBytes: 2 ** 20 })));
      await run(queue);
    },
  );
}

function failingFirst(failures) {
  const seen = { running: 0, most: 0 };
  async function handler(job) {
    if (job.data < failures) await failOnce(job);
    seen.most = Math.max(seen.most, ++seen.running);
    await sleep(500);
    seen.running -= 1;
  }
  return { handler, seen };
}

/** `change` runs when each worker has two parked failures. */
const underLimit = [
  { title: 'one worker', workers: 1 },
  { title: 'two workers', workers: 2 },
  { title: 'a worker joins', workers: 2, change: (_, work) => work() },
  { title: 'a pause', workers: 3, change: (queue) => queue.pause().then(() => queue.resume()) },
  { title: 'a lower limit', workers: 3, to: 1, change: (q) => q.setLimits({ activeMax: 1 }) },
];

for (const { title, workers, change, to = workers } of underLimit) {
  test.serial(`parked failures do not stall the backlog under activeMax: ${title}`, (t) =>
    withoutReserve(workers, async (queue) => {
      const { handler, seen } = failingFirst(2 * workers);
      const work = () => queue.work(handler).on('error', () => {});

      upTo(workers).forEach(work);
      await sleep(400);
      await change?.(queue, work);
      seen.most = 0;
      await sleep(40_000);

      t.deepEqual([(await queue.metrics()).completedTotal, seen.most], [50, to]);
    }),
  );
}

/** The first `failures` jobs fail once. With `isLong`, the very first one never ends. */
const manyFailures = [
  { workers: 1, concurrency: 2, activeMax: 1, failures: 12 },
  { workers: 2, concurrency: 2, activeMax: 4, failures: 12, isLong: true },
  { workers: 4, concurrency: 1, activeMax: 1, failures: 32 },
];

for (const shape of manyFailures) {
  const { workers, concurrency, activeMax, failures, isLong = false } = shape;
  test.serial(
    `the backlog drains even if there are more parked failures than activeMax: ${JSON.stringify(shape)}`,
    (t) =>
      withoutReserve(activeMax, async (queue) => {
        const { handler, seen } = failingFirst(failures);
        const run = (job) => (isLong && job.data === 0 ? sleep(600_000) : handler(job));

        for (const _ of upTo(workers)) queue.work(run, { concurrency }).on('error', () => {});
        await sleep(400);
        await queue.pause();
        await queue.resume();
        await sleep(40_000);

        t.is((await queue.metrics()).completedTotal, 50 - Number(isLong));
        t.is(seen.most, activeMax - Number(isLong));
      }),
  );
}

test.serial(
  'a parked failure does not count toward activeMax for a new worker, even if its own worker is busy',
  (t) =>
    withoutReserve(2, async (queue) => {
      const { handler, seen } = failingFirst(1);
      const run = (job) => (job.data === 1 ? sleep(600_000) : handler(job));

      queue.work(run).on('error', () => {});
      await sleep(400);
      queue.work(run, { concurrency: 2 }).on('error', () => {});
      await sleep(40_000);

      t.deepEqual([(await queue.metrics()).completedTotal, seen.most], [49, 1]);
    }),
);

test.serial(
  "a handler that keeps running after finish() does not let its worker's parked failure block the queue",
  (t) =>
    withoutReserve(1, async (queue) => {
      const { handler, seen } = failingFirst(1);
      const linger = (job) => job.finish(() => {}).then(() => sleep(600_000));
      const run = (job) => (job.data === 1 ? linger(job) : handler(job));

      queue.work(run).on('error', () => {});
      await sleep(400);
      queue.work(run).on('error', () => {});
      await sleep(40_000);

      t.deepEqual([(await queue.metrics()).completedTotal, seen.most], [50, 1]);
    }),
);
