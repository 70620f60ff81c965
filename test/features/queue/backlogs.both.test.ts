/**
 * Tests many workers that drain one backlog in virtual time: limits, groups, contention, and full
 * stores.
 *
 * A full store has reserved space that lets workers keep draining jobs. The jobs of a group run one
 * at a time, in order. `activeMax` limits how many jobs run at a time, and `startsMax` is a rate
 * limit.
 */
import { setTimeout as sleep } from 'node:timers/promises';
import { openQueue } from '../../../src/features/queue/index.ts';
import { fill, runBacklog } from '../../generated/queue/backlog.ts';
import { simulateEach } from '../../lab/test/many-seeds.ts';
import { seedsOf } from '../../support/seeds.ts';
import { sized, soak } from '../../support/soak.ts';
import { upTo } from './cases.ts';
import { none, untilAbort } from './helpers.ts';

const plain = {
  ...{ store: 'roomy', jobs: 400, workers: 12, concurrency: 2, groups: 0, priorities: 1 },
  ...{ limits: {}, ending: 'returns', isKept: false, stepMs: 0, gapMs: 0 },
};

sized(
  "workers drain random backlogs while respecting the queue's limits and groups @slow",
  async (t) => {
    for (const seed of seedsOf('queue backlogs', { quick: 1, full: 100 })) await runBacklog(seed);
    t.pass();
  },
);

for (const limits of [{ startsMax: 10_000, windowMs: 1_000 }, { activeMax: 100 }]) {
  soak(
    `a generous ${Object.keys(limits)[0]} adds little contention among twelve workers`,
    async (t) => {
      const [free, limited] = [
        await runBacklog(1, plain),
        await runBacklog(1, { ...plain, limits }),
      ];

      t.true(limited.commits < 1.5 * free.commits, `${limited.commits}, ${free.commits}`);
      t.true(0.7 * limited.ms < free.ms, `${limited.ms}, ${free.ms}`);
    },
  );
}

soak('on etcd, twelve workers are more than six times as fast as one', async (t) => {
  const msOf = async (workers: number) =>
    (await runBacklog(1, { ...plain, jobs: 200, store: 'etcd', workers })).ms;

  const [one, twelve] = [await msOf(1), await msOf(12)];

  t.true(6 * twelve < one, `${twelve}, ${one}`);
});

for (const stepMs of [-50_000, -3_600_000]) {
  soak(`a rate limit keeps working after the wall clock jumps by ${stepMs} ms`, (t) => {
    const limits = { startsMax: 20, windowMs: 2_000 };
    return t.notThrowsAsync(runBacklog(1, { ...plain, jobs: 50, workers: 3, limits, stepMs }));
  });
}

for (const ending of ['returns', 'finishes', 'throws once', 'throws always']) {
  soak(
    `no job is discarded when the store's reserved space is partly used and every handler ${ending}`,
    (t) => {
      const plan = { ...plain, jobs: 200, workers: 2, concurrency: 8, isKept: true, ending };
      return t.notThrowsAsync(runBacklog(1, { ...plan, store: 'reserve used' }));
    },
  );
}

soak(
  "a backlog whose jobs each fail once drains even if the store's reserved space is exhausted",
  (t) => {
    const plan = { ...plain, jobs: 150, workers: 1, ending: 'throws once' };
    return t.notThrowsAsync(runBacklog(1, { ...plan, store: 'reserve exhausted' }));
  },
);

soak('a full store has enough reserved space to drain 700 groups of one job each', (t) =>
  simulateEach(
    { seeds: [1], faults: 'none', shrink: false, size: 1, sizes: { storeBytesMax: 2 ** 19 } },
    async (sim) => {
      // A long name makes each key large.
      const queue = openQueue(sim.cluster, 'q'.repeat(128));
      await Promise.all(upTo(700).map((at) => queue.add(at, { group: `${at}` })));
      await queue.pause();
      await fill(sim.cluster, 2 ** 20);
      const errors = [];
      queue.work(() => {}, { concurrency: 64 }).on('error', ({ code }) => errors.push(code));
      await sleep(500);

      await queue.resume();
      await sleep(5_000);

      t.deepEqual([await queue.counts(), errors], [none, []]);
    },
  ),
);

soak("a dead worker's jobs are taken over even if the store's reserved space is partly used", (t) =>
  simulateEach(
    { seeds: [1], faults: 'none', shrink: false, size: 1, sizes: { storeBytesMax: 2 ** 16 } },
    async (sim) => {
      const queue = openQueue(sim.cluster, 'q');
      await queue.addMany(upTo(20));
      await sim.run(
        'a',
        (store) => void openQueue(store, 'q').work(untilAbort, { concurrency: 20 }),
      );
      await sleep(500);
      await fill(sim.cluster, 2 ** 20);

      sim.crash('a');
      queue.work(() => {}).on('error', () => {});
      await sleep(5_000);

      t.deepEqual(await queue.counts(), none);
    },
  ),
);

for (const priority of [0, 1]) {
  soak(
    `in a full store, a group with priority ${priority} does not wait behind a newer backlog`,
    (t) =>
      simulateEach(
        { seeds: [1], faults: 'none', shrink: false, size: 1, sizes: { storeBytesMax: 2 ** 16 } },
        async (sim) => {
          const queue = openQueue(sim.cluster, 'q');
          await queue.addMany([...'GGG'], { group: 'g', priority });
          await queue.addMany([...'.'.repeat(100)]);
          await fill(sim.cluster, 2 ** 20);
          let ran = '';

          queue.work(({ data }) => sleep(100).then(() => (ran += data)));
          await sleep(2_000);

          t.regex(ran, priority ? /^GGG\./ : /^G\.{1,2}G\.{1,2}G\./);
        },
      ),
  );
}
