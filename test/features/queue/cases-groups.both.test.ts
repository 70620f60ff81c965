/**
 * Tests groups, whose jobs run one at a time and in order, with cases from bug reports of other
 * queues. Titles name the source of a case.
 */
import { setTimeout as sleep } from 'node:timers/promises';
import { PermanentError } from '../../../src/features/queue/index.ts';
import { soak } from '../../support/soak.ts';
import { hourMs, peakOf, settle, staged, upTo } from './cases.ts';
import { gate, none, untilAbort } from './helpers.ts';

const wide = { concurrency: 8 };
const group = 'g';

soak(
  'workers that take several jobs at a time take only one from each group (graphile-worker 621)',
  staged(async (t, { queue, work, runs, drained }) => {
    // None of these names must be mistaken for a prefix of another.
    const groups = ['g', 'g/', 'g/1', 'g%2F', 'g0', 'ü'.repeat(128)];
    for (const group of groups)
      await queue.addMany(
        upTo(6).map((at) => [group, at]),
        { group },
      );

    for (const name of ['a', 'b']) await work(name, () => sleep(500), wide);
    await drained();

    for (const group of groups) {
      const own = runs.filter(({ data }) => data[0] === group);
      t.deepEqual([own.map(({ data }) => data[1]), peakOf(own)], [upTo(6), 1], group);
    }
    t.is(peakOf(runs), groups.length);
  }),
);

soak(
  'a job that is in backoff blocks its own group but no other job (pg-boss 535)',
  staged(async (t, { queue, work, ran }) => {
    await queue.addMany(['flaky', 'second'], { group, backoffMs: hourMs });
    await queue.add('urgent', { group, priority: 9 });
    await queue.add('other group', { group: 'h' });
    await queue.add('plain');

    await work('a', (job) => job.data === 'flaky' && job.attempt === 1 && Promise.reject(1));
    await settle();
    t.deepEqual(ran().splice(0), ['flaky', 'other group', 'plain']);
    t.deepEqual(await queue.counts(), { ...none, delayed: 1, waiting: 2 });
    await sleep(2 * hourMs);

    t.deepEqual(ran().slice(3), ['flaky', 'second', 'urgent']);
  }),
);

const ends = {
  'crashes its worker on the last attempt': ({ sim }) => sim.crash('a'),
  'times out': () => sleep(60_000),
  'fails permanently': ({ end }) => end.open(() => Promise.reject(new PermanentError('no'))),
  'is cancelled': ({ queue }) => queue.cancel('first'),
  'finishes, and its worker dies': ({ sim, end }) =>
    end.open((job) => job.finish(() => {}).then(() => sim.crash('a'))),
  'snoozes, and is removed': async ({ end, queue }) => {
    end.open((job) => job.snooze(hourMs));
    await settle();
    await queue.remove('first');
  },
};

for (const [how, cause] of Object.entries(ends)) {
  soak(
    `a group continues if its first job ${how} (graphile-worker 254, 449)`,
    staged(async (t, { sim, queue, work, ran, drained }) => {
      const end = gate();
      const handler = (job) => job.id === 'first' && end.then((code) => code(job));
      await queue.add('first', { id: 'first', group, attemptsMax: 1, timeoutMs: 60_000 });
      await queue.addMany(['second', 'third'], { group });
      await work('a', handler, { ...wide, leaseTtlMs: 1_000 });
      await settle();
      await work('b', handler, wide);

      await cause({ sim, queue, end });
      await drained();

      t.deepEqual(ran(), ['first', 'second', 'third']);
    }),
  );
}

soak(
  "a retried job runs after its group's running job and before the group's waiting jobs",
  staged(async (t, { queue, work, ran, runs, drained }) => {
    const [id] = await queue.addMany(['fails', 'slow', 'last'], { group, attemptsMax: 1 });
    await work('a', () => (runs.length === 1 ? Promise.reject(1) : sleep(5_000)), wide);
    await settle();

    t.true(await queue.retry(id));
    await drained();

    t.deepEqual([ran(), peakOf(runs)], [['fails', 'slow', 'fails', 'last'], 1]);
  }),
);

soak(
  'jobs can be removed from any position in a group, including several in one transaction',
  staged(async (t, { queue, store, work, ran, drained }) => {
    const ids = await queue.addMany(upTo(8), { group });

    await store.transaction(async (tx) => {
      for (const at of [0, 1, 4]) t.true(await queue.cancel(ids[at], { tx }));
    });
    t.deepEqual(await Promise.all([2, 3, 7].map((at) => queue.remove(ids[at]))), [
      true,
      true,
      true,
    ]);
    await queue.add(8, { group });
    await work('a', undefined, wide);
    await drained();

    t.deepEqual(ran(), [5, 6, 8]);
  }),
);

soak(
  'a job that is added just as its group becomes empty still runs',
  staged(async (t, { on, queue, work, ran, runs, drained }) => {
    for (const name of ['a', 'b']) await work(name, () => sleep(2), wide);

    await on('c', async (own, store) => {
      for (const at of upTo(60)) {
        if (at % 2) await own.add(at, { group });
        else await store.transaction((tx) => own.add(at, { group, tx }));
        await sleep(at / 2);
      }
    });
    await drained();

    t.deepEqual([ran(), peakOf(runs), await queue.counts()], [upTo(60), 1, none]);
  }),
);

soak(
  "a delayed job joins its group when it is due, and waits for the group's running job",
  staged(async (t, { queue, work, ran, runs, drained }) => {
    await queue.add('delayed', { group, delayMs: 3_000 });
    await queue.add('passes', { group });

    await work('a', () => sleep(5_000), wide);
    await drained();

    t.deepEqual([ran(), peakOf(runs)], [['passes', 'delayed'], 1]);
  }),
);

soak(
  "the waiting jobs of a busy group don't count toward the limits, and clear() unblocks the group",
  staged(async (t, { queue, work, ran, errors }) => {
    await queue.setLimits({ activeMax: 2, startsMax: 4, windowMs: hourMs });
    await queue.addMany(upTo(600), { group, priority: 1 });
    await queue.addMany(['a', 'b']);
    await work('a', (job) => job.data === 0 && untilAbort(job), wide);
    await settle();
    t.deepEqual(ran(), [0, 'a', 'b']);

    await queue.clear();
    await queue.add('anew', { group });
    await sleep(10_000);

    t.deepEqual([ran().slice(3), errors.splice(0)], [['anew'], ['RAFT_LEASE_ENDED']]);
  }),
);
