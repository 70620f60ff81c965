/**
 * Tests that a queue's jobs wait, and none is discarded, when the store is full and its reserved
 * space (headroom that ordinary writes cannot use) has run out too. A worker needs space to record
 * that a job failed, and to complete a job with `keepMs`, the option that retains a job and its
 * result after completion.
 *
 * The tests run in virtual time. Several simulate an outage of a mail server, during which every
 * handler fails.
 */
import { setTimeout as sleep } from 'node:timers/promises';
import { changeFailedJobs } from '../../../src/features/queue/bulk.ts';
import { openQueue } from '../../../src/features/queue/index.ts';
import { exhaustReserve, fill } from '../../generated/queue/backlog.ts';
import { simulateEach } from '../../lab/test/many-seeds.ts';
import { sized, soak } from '../../support/soak.ts';
import { endOf, kept, settle, upTo } from './cases.ts';
import { drainedSoon, none, untilAbort, virtually } from './helpers.ts';

const once = { attemptsMax: 1 };
const fail = () => Promise.reject(new Error('no mail server'));
/** A worker retries every 500 ms, and then needs a few commits. */
const resumeMs = 1_000;
/** Long enough for a backoff to reach its maximum of 5 s. */
const outageMs = 12_000;
/** A worker is throttled when 32 jobs wait for space. In `outageMs`, it starts 3 more: at 1, 3 and 7 s. */
const parkedJobs = 32 + 3;
/** After `outageMs`, a throttled worker starts its next job within this time. */
const nextStartMs = 4_000;

function inSmallStore(run) {
  const sizes = { storeBytesMax: 2 ** 17 };
  return simulateEach({ seeds: [1], faults: 'none', shrink: false, size: 1, sizes }, (sim) => {
    const store = sim.cluster;
    const queue = openQueue(store, 'q');
    const [runs, errors] = [[], []];
    const work = (handler, options = {}) =>
      queue
        .work((job) => runs.push(job.id) && handler(job), options)
        .on('error', (error) => errors.push(error));
    const useUpSpace = () => fill(store, 2 ** 20).then(() => exhaustReserve(store));
    const freeSpace = () => store.delete({ prefix: '~' });
    return run({ sim, store, queue, work, runs, errors, useUpSpace, freeSpace });
  });
}

/** Leaves 10 large failed jobs, a completed job, and a backlog of jobs that are about to fail. */
async function prepareOutage(
  { queue, work, runs, useUpSpace },
  { count = 40, priority = 0 } = {},
): Promise<string[]> {
  const failed = await queue.addMany(Array(10).fill('x'.repeat(4_000)), once);
  await queue.add('kept', { ...kept, id: 'kept' });
  const worker = work(({ id }) => id === 'kept' || fail());
  await settle();
  await worker.close();
  runs.length = 0;
  await queue.addMany(upTo(count), { ...once, priority });
  await useUpSpace();
  return failed;
}

sized(
  "a full store keeps its failed and completed jobs, and the worker's error explains why it is waiting @slow",
  (t) =>
    inSmallStore(async (world) => {
      const { queue, work, runs, errors, freeSpace } = world;
      await prepareOutage(world);

      work(fail, { concurrency: 40 });
      await settle();

      t.deepEqual(await queue.counts(), { ...none, active: 40, failed: 10 });
      t.like(await queue.job('kept'), { state: 'completed' });
      t.is(errors.length, 1);
      t.like(errors[0], { code: 'RAFT_OVERLOADED', details: { resource: 'store' } });
      t.regex(errors[0].message, /^[^()]*"q"[^()]* until there is space\. Delete keys[^()]*$/);
      t.regex(errors[0].cause.message, /storeBytesMax/);
      await freeSpace();
      await sleep(resumeMs);
      t.deepEqual([await queue.counts(), runs.length], [{ ...none, failed: 50 }, 40]);
    }),
);

/**
 * Starts and closes five workers in sequence. None runs for the 1 s after which a throttled worker
 * would start a job.
 */
async function restartOften(start): Promise<void> {
  for (const _ of upTo(5)) {
    const worker = start();
    await sleep(600);
    await worker.close({ timeoutMs: 5_000 });
  }
}

const inBulk = (store, verb) =>
  changeFailedJobs({ store, name: 'q' }, verb, new AbortController().signal);
const remedies = {
  'deleting other keys': [({ freeSpace }) => freeSpace(), 50],
  'queue.remove()': [({ queue }, ids) => Promise.all(ids.map((id) => queue.remove(id))), 40],
  'the command "queue remove --all-failed"': [({ store }) => inBulk(store, 'remove'), 40],
  'queue.clear()': [({ queue }) => queue.clear(), 0],
};

for (const [title, [remedy, failed]] of Object.entries(remedies)) {
  soak(`a queue that is waiting for space resumes promptly once space is freed by ${title}`, (t) =>
    inSmallStore(async (world) => {
      const { queue, work, runs } = world;
      const ids = await prepareOutage(world);
      work(fail);
      await sleep(outageMs);
      t.is(runs.length, parkedJobs);

      await remedy(world, ids);
      await sleep(resumeMs);

      t.deepEqual(await queue.counts(), { ...none, failed });
      t.is(new Set(runs).size, runs.length);
    }),
  );
}

soak('retrying the failed jobs after an outage frees space for a waiting queue', (t) =>
  inSmallStore(async (world) => {
    const { store, queue, work } = world;
    await prepareOutage(world);
    let isDown = true;
    work(() => isDown && fail());
    await sleep(outageMs);

    isDown = false;
    await inBulk(store, 'retry');
    await sleep(nextStartMs + resumeMs);

    t.deepEqual(await queue.counts(), { ...none, failed: parkedJobs });
  }),
);

for (const [way, complete] of Object.entries({
  'return normally': () => {},
  'call finish()': (job) => job.finish(() => {}),
})) {
  soak(`after an outage, a full store's backlog drains once the handlers ${way}`, (t) =>
    inSmallStore(async ({ queue, work, useUpSpace }) => {
      await queue.addMany(Array(100).fill('x'.repeat(400)), { backoffMs: 0 });
      await useUpSpace();
      let isDown = true;
      work((job) => (isDown ? fail() : complete(job)));
      await sleep(outageMs);

      isDown = false;
      await sleep(nextStartMs + 2 * resumeMs);

      t.like(await queue.metrics(), { ...none, completedTotal: 100 });
    }),
  );
}

soak('retried jobs run after an outage, even behind a backlog of higher priority', (t) =>
  inSmallStore(async (world) => {
    const { store, queue, work } = world;
    // The backlog is longer than one page of 250 jobs.
    await prepareOutage(world, { count: 300, priority: 1 });
    let isDown = true;
    work(() => isDown && fail());
    await sleep(outageMs);

    isDown = false;
    await inBulk(store, 'retry');
    await sleep(nextStartMs + 5 * resumeMs);

    t.deepEqual(await queue.counts(), { ...none, failed: parkedJobs });
  }),
);

soak(
  'a worker that is waiting for space makes only a few commits per second, and reports one error',
  (t) =>
    inSmallStore(async (world) => {
      const { store, work, errors } = world;
      await prepareOutage(world);
      work(fail, { concurrency: 40 });
      await settle();
      const atomic = store.atomic.bind(store);
      let commits = 0;
      store.atomic = () => ++commits && atomic();

      await sleep(10_000);

      // Twice per second, one job is tried in each of its three forms.
      t.true(commits > 0 && commits <= 10 * 2 * 3, `${commits}`);
      t.is(errors.length, 1);
    }),
);

for (const moment of ['starts', 'claims']) {
  soak(
    `if all space is used up before a worker ${moment} its first job, the job completes promptly once space is freed`,
    (t) =>
      inSmallStore(async ({ store, queue, work, errors, useUpSpace, freeSpace }) => {
        await queue.add(0, { delayMs: 5_000, group: 'g' });
        if (moment === 'claims') work(() => {});
        await useUpSpace();
        await exhaustReserve(store, 1_024);
        if (moment === 'starts') work(() => {});
        await sleep(5_000 + outageMs);
        t.is((await queue.metrics()).completedTotal, 0);

        await freeSpace();
        await sleep(resumeMs);

        t.is((await queue.metrics()).completedTotal, 1);
        t.is(errors.length, 1);
      }),
  );
}

const completions = {
  returns: () => {},
  'calls finish': (job) => job.finish((tx) => tx.increment('sent')),
};

for (const [way, handler] of Object.entries(completions)) {
  soak(`a job with keepMs runs once and waits for space to complete (its handler ${way})`, (t) =>
    inSmallStore(async ({ queue, work, runs, errors, useUpSpace, freeSpace }) => {
      await queue.addMany(upTo(40), { ...kept, ...once });
      await useUpSpace();
      work(handler, { concurrency: 8 });
      await sleep(outageMs);
      t.is(errors.length, 1);

      await freeSpace();
      await sleep(resumeMs);

      t.deepEqual([await queue.counts(), runs.length], [none, 40]);
      t.is((await queue.jobs('completed')).jobs.length, 40);
    }),
  );

  soak(
    `restarting workers in a full store loses no job with keepMs and uses little reserved space (the handler ${way})`,
    (t) =>
      inSmallStore(async ({ store, queue, work, runs, useUpSpace, freeSpace }) => {
        await queue.addMany(upTo(400), { ...kept, backoffMs: 0 });
        await useUpSpace();

        await restartOften(() => work(handler, { concurrency: 50 }));

        // The reserved space is divided into parts, so that failed jobs cannot use all of it.
        // These writes need 60 of the 64 KiB in the third part, which must still be free.
        for (const at of upTo(60)) {
          await store.atomic().set(`~${at}`, 'x'.repeat(980)).commit({ reserveBytes: 1_024 });
        }
        await freeSpace();
        const attempts = [];
        work((job) => attempts.push(job.attempt) && handler(job), { concurrency: 50 });
        await sleep(3 * resumeMs);
        t.like(await queue.metrics(), { ...none, completedTotal: 400 });
        t.is((await queue.jobs('completed', { limit: 1_000 })).jobs.length, 400);
        // Only the jobs whose completion the first worker could not store lose an attempt.
        t.is(attempts.filter((attempt) => attempt > 1).length, way === 'returns' ? 50 : 0);
        if (way === 'returns') t.is(runs.length, 450);
        else t.is(await store.get('sent'), 400);
      }),
  );
}

soak(
  'worker.close() rejects a finish() that is waiting for space, and waits for its handler',
  (t) =>
    inSmallStore(async ({ queue, work, useUpSpace }) => {
      await queue.add(0, { ...kept, id: 'a' });
      await useUpSpace();
      const codes = [];
      const cleanUp = ({ code }) => sleep(100).then(() => codes.push(code));
      const worker = work((job) => completions['calls finish'](job).catch(cleanUp));
      await settle();

      await worker.close();

      t.deepEqual(codes, ['RAFT_STOPPED']);
      t.like(await queue.job('a'), { state: 'waiting', attempts: 0 });
    }),
);

soak(
  'repeated worker restarts in a full store do not increase the number of jobs stuck as active',
  (t) =>
    inSmallStore(async ({ queue, work, useUpSpace }) => {
      await queue.addMany(upTo(400), { backoffMs: 0 });
      await useUpSpace();

      await restartOften(() => work(fail, { concurrency: 50 }));

      t.like(await queue.counts(), { active: 50 });
    }),
);

for (const [title, [jobOptions, queueOptions]] of Object.entries({
  "the job's timeoutMs": [{ timeoutMs: 2_000 }, {}],
  "the queue's callTimeoutMs": [{}, { callTimeoutMs: 2_000 }],
})) {
  soak(`${title} does not expire while finish() waits for space`, (t) =>
    inSmallStore(async ({ store, queue, useUpSpace, freeSpace }) => {
      const { id } = await queue.add(0, { ...kept, ...once, ...jobOptions });
      await useUpSpace();
      openQueue(store, 'q', queueOptions)
        .work(completions['calls finish'])
        .on('error', () => {});
      await sleep(outageMs);

      await freeSpace();
      await sleep(resumeMs);

      t.like(await queue.job(id), { state: 'completed', attempts: 0 });
      t.is(await store.get('sent'), 1);
    }),
  );
}

soak("the job's timeoutMs applies again after finish() has waited for space", (t) =>
  inSmallStore(async ({ queue, work, useUpSpace, freeSpace }) => {
    const { id } = await queue.add(0, { ...kept, ...once, timeoutMs: 2_000 });
    await useUpSpace();
    work((job) => endOf(job.finish(() => {}, { timeoutMs: 100 })).then(() => untilAbort(job)));
    await sleep(3_000);

    await freeSpace();
    await sleep(resumeMs);

    t.like(await queue.job(id), { state: 'failed', error: { code: 'RAFT_TIMEOUT' } });
  }),
);

soak('a finish() that is waiting for space respects its timeoutMs, its signal and cancel()', (t) =>
  inSmallStore(async ({ queue, work, useUpSpace }) => {
    const ids = await queue.addMany(upTo(3), { ...kept, ...once });
    await useUpSpace();
    const controller = new AbortController();
    const options = [{ timeoutMs: 100 }, { signal: controller.signal }, {}];
    const ends = [];
    const finish = async (job) => {
      ends[job.data] = await endOf(job.finish(() => {}, options[job.data]));
    };
    work(finish, { concurrency: 3 });
    await settle();

    controller.abort(new Error('aborted'));
    await queue.cancel(ids[2]);
    await sleep(100);

    t.deepEqual(ends, ['RAFT_OVERLOADED', 'aborted', 'RAFT_JOB_CANCELLED']);
  }),
);

soak('snoozed jobs that then fail wait for space instead of using up all the reserved space', (t) =>
  inSmallStore(async ({ queue, work, runs, useUpSpace, freeSpace }) => {
    await queue.addMany(upTo(50), once);
    let isDown = false;
    work((job) => (isDown ? fail() : job.snooze(outageMs)));
    await settle();
    await useUpSpace();
    isDown = true;
    await sleep(outageMs);
    const { active, failed } = await queue.counts();
    t.true(active > 0 && active <= parkedJobs, `${active}`);
    t.is(runs.length, 50 + failed + active);

    await freeSpace();
    await sleep(resumeMs);

    t.deepEqual(await queue.counts(), { ...none, failed: 50 });
  }),
);

soak(
  'failures that are not yet written keep their concurrency slots, so active jobs never exceed the concurrency',
  (t) =>
    virtually(
      async ({ store, queue }) => {
        // One commit can claim 200 jobs of this size, but holds only about 130 of their failures.
        const concurrency = 200;
        await queue.addMany(Array(800).fill('x'.repeat(800)), once);
        const activeCounts = [];
        let runs = 0;

        queue.work(
          () => {
            if (++runs % 50 === 0)
              activeCounts.push(store.count({ prefix: 'balsa-queue/v1/q/active/' }));
            throw 'no mail server';
          },
          { concurrency },
        );
        await drainedSoon(queue);

        t.is(Math.max(...(await Promise.all(activeCounts))), concurrency);
      },
      { size: 1 },
    ),
);
