/**
 * Tests the concurrency limit `activeMax` and the rate limit `startsMax`, with cases from the tests
 * and bug reports of other queues. Titles name the source of a case. At most `activeMax` jobs run
 * at a time across all workers, and at most `startsMax` start in any window of `windowMs`.
 */

import { setTimeout as sleep } from 'node:timers/promises';
import { listQueues } from '../../../src/features/queue/index.ts';
import { soak } from '../../support/soak.ts';
import { densestOf, hourMs, peakOf, settle, staged, upTo } from './cases.ts';
import { none, untilAbort } from './helpers.ts';

const wide = { concurrency: 8 };
/** A start is counted when the job is claimed, which is up to this long before its handler runs. */
const claimMs = 50;

soak(
  "three workers reach activeMax and never exceed it, however their jobs end (BullMQ's tests)",
  staged(async (t, { queue, work, runs, drained }) => {
    await queue.setLimits({ activeMax: 3 });
    await queue.addMany(upTo(30), { backoffMs: 0, attemptsMax: 2 });
    const snoozed = new Set();
    const handler = async (job) => {
      await sleep(300 + 7 * job.data);
      if (job.data % 4 === 0) throw new Error('always');
      if (job.data % 4 === 1) return await job.finish(() => {});
      if (job.data % 4 === 2 && !snoozed.has(job.id)) return snoozed.add(job.id) && job.snooze(10);
    };

    for (const name of ['a', 'b', 'c']) await work(name, handler, wide);
    await drained();

    t.deepEqual([peakOf(runs), runs.length], [3, 30 + 8 + 7]);
  }),
);

const losses = {
  'its worker dies': ({ sim }) => sim.crash('a'),
  'it is cancelled': ({ queue }) => queue.cancel('held'),
  'it times out': () => sleep(hourMs),
  'its worker stops waiting for it': ({ worker }) => worker.close({ timeoutMs: 1 }),
  'it is removed after its worker has died': async ({ sim, queue }) => {
    sim.crash('a');
    await sleep(1_100);
    await queue.remove('held');
  },
};

for (const [how, lose] of Object.entries(losses)) {
  soak(
    `with activeMax: 1, the job after a hung one starts when ${how} (BullMQ's tests)`,
    staged(async (t, { sim, queue, work, ran, drained }) => {
      await queue.setLimits({ activeMax: 1 });
      await queue.add('held', { id: 'held', attemptsMax: 1, timeoutMs: hourMs });
      const handler = ({ id }) => id === 'held' && new Promise(() => {});
      const worker = await work('a', handler, { leaseTtlMs: 1_000 });
      await settle();
      await work('b', handler);
      await queue.add('next');
      await settle();
      t.deepEqual(ran(), ['held']);

      await lose({ sim, queue, worker });
      await drained();

      t.deepEqual(ran(), ['held', 'next']);
    }),
  );
}

soak(
  'activeMax counts jobs that are already running, and changing it takes effect immediately',
  staged(async (t, { queue, work, runs }) => {
    const ids = await queue.addMany(upTo(10));
    await work('a', untilAbort, { concurrency: 3 });
    await settle();
    const startsWith = async (limits): Promise<number> => {
      await queue.setLimits(limits);
      await settle();
      return runs.length;
    };

    await queue.setLimits({ activeMax: 2 });
    await work('b', untilAbort, wide);
    await queue.cancel(ids[0]);

    t.is(await startsWith({ activeMax: 2 }), 3);
    t.is(await startsWith({ activeMax: 5 }), 6);
    t.is(await startsWith({}), 10);
  }),
);

for (const startsMax of [1, 7, 150]) {
  soak(
    `with startsMax: ${startsMax}, that many jobs start immediately, and no more in any sliding window (BullMQ's tests, Bull 1110)`,
    staged(async (t, { queue, work, runs, drained }) => {
      await queue.setLimits({ startsMax, windowMs: 10_000 });
      for (const name of ['a', 'b', 'c']) await work(name, () => {}, wide);
      await queue.add('early');
      // A fixed window would now allow twice the limit within a moment.
      await sleep(9_000);

      await queue.addMany(upTo(4 * startsMax));
      await sleep(500);
      t.like(await queue.counts(), { waiting: 3 * startsMax + 1, delayed: 0, active: 0 });
      await drained();

      t.is(densestOf(runs, 10_000 - claimMs), startsMax);
      t.true(runs.at(-1).at - runs[0].at < 43_000, 'the limit is used');
    }),
  );
}

soak(
  'rate-limited jobs keep their priorities and their order (BullMQ 214, 1915, 1929)',
  staged(async (t, { queue, work, ran, drained }) => {
    await queue.setLimits({ startsMax: 1, windowMs: 10_000 });
    await Promise.all([work('a', undefined, wide), work('b', undefined, wide)]);
    await queue.addMany(['low 1', 'low 2', 'low 3']);
    await settle();

    await queue.addMany(['high 1', 'high 2'], { priority: 5 });
    const listed = (await queue.jobs('waiting')).jobs.map(({ data }) => data);
    await drained();

    t.deepEqual(listed, ['high 1', 'high 2', 'low 2', 'low 3']);
    t.deepEqual(ran(), ['low 1', ...listed]);
  }),
);

soak(
  'a hung job does not stall the rate limit, and retries and snoozes count as starts (BullMQ 3289)',
  staged(async (t, { queue, work, runs, ran }) => {
    await queue.setLimits({ startsMax: 1, windowMs: 1_000 });
    await queue.addMany(['endless', 'throws', 'snoozes'], { backoffMs: 0 });
    const handler = (job) => {
      if (job.data === 'throws') throw new Error('again');
      return job.data === 'endless' ? untilAbort(job) : runs.length < 7 && job.snooze(0);
    };

    await work('a', handler, wide);
    await sleep(10_000);

    t.deepEqual(ran(), ['endless', ...Array(3).fill('throws'), ...Array(3).fill('snoozes')]);
    t.is(densestOf(runs, 1_000 - claimMs), 1);
  }),
);

soak(
  "a rate limit window is not reset by new workers, a pause or a repeated setLimits() (BullMQ's tests)",
  staged(async (t, { queue, work, runs }) => {
    const limits = { startsMax: 2, windowMs: 24 * hourMs };
    await queue.setLimits(limits);
    await queue.addMany(upTo(5));
    const first = await work('a');
    await settle();

    const beganMs = Date.now();
    await first.close();
    t.true(Date.now() - beganMs < 500, 'it closes at once');
    // Each deployment declares its limits anew.
    await queue.pause();
    await queue.setLimits(limits);
    await queue.resume();
    await work('b');
    await settle();
    t.is(runs.length, 2);
    await queue.setLimits({});
    await settle();

    t.deepEqual([runs.length, await queue.counts()], [5, none]);
  }),
);

soak(
  'the next rate limit window opens even if the worker that used up the current one has crashed',
  staged(async (t, { sim, queue, work, runs, drained }) => {
    await queue.setLimits({ startsMax: 2, windowMs: 10_000, activeMax: 1 });
    await queue.addMany(upTo(4), { timeoutMs: 100, attemptsMax: 1 });
    await work('a');
    await settle();
    await work('b');

    sim.crash('a');
    await drained();

    t.like(runs, [{ by: 'a' }, { by: 'a' }, { by: 'b' }, { by: 'b' }]);
    t.deepEqual([densestOf(runs, 10_000 - claimMs), await queue.counts()], [2, none]);
  }),
);

soak(
  'raising startsMax or shortening windowMs wakes the workers that are waiting for the old limit',
  staged(async (t, { queue, work, runs }) => {
    await queue.setLimits({ startsMax: 1, windowMs: hourMs });
    await queue.addMany(upTo(6));
    await work('a');
    await settle();

    await queue.setLimits({ startsMax: 3, windowMs: hourMs });
    await settle();
    t.is(runs.length, 3);
    await queue.setLimits({ startsMax: 3, windowMs: 500 });
    await settle();

    t.is(runs.length, 6);
  }),
);

soak(
  'clear() does not reset the rate limit window',
  staged(async (t, { queue, store, work, ran }) => {
    await queue.setLimits({ startsMax: 2, windowMs: 20_000 });
    await queue.addMany([1, 2]);
    const worker = queue.work(() => {});
    await settle();
    await worker.close();

    await queue.clear();

    t.deepEqual(await listQueues(store), []);
    await queue.addMany([3, 4]);
    await work('a');
    await settle();
    t.deepEqual(ran(), []);
    await sleep(20_000);
    t.deepEqual(ran(), [3, 4]);
  }),
);

soak(
  'a rate limit that is removed while jobs run leaves no key behind',
  staged(async (t, { queue, store }) => {
    for (const last of upTo(6)) {
      await queue.setLimits({ startsMax: 1_000, windowMs: 1_000 });
      await queue.addMany(upTo(12));

      const worker = queue.work(({ data }) => void (data === last && queue.setLimits({})));
      await settle();
      await worker.close();
      await queue.clear();

      t.is(await store.count({ prefix: 'balsa-queue/' }), 0);
    }
  }),
);
