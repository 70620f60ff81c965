import { setTimeout as sleep } from 'node:timers/promises';
import test from 'ava';
import { simulate } from '../../src/lab/test/index.js';
import { openQueue } from '../../src/queue/index.js';
import { virtually } from './helpers.js';

test.serial(
  'a job stays behind those that others have added while its handle was reading',
  async (t) => {
    let order: string[];

    await simulate({ seed: 1, faults: 'none', checkRepeat: false, shrink: false }, async (sim) => {
      const other = openQueue(sim.cluster, 'q');
      await sim.run('slow', async (store) => {
        const queue = openQueue(store, 'q');
        const leader = await sim.cluster.waitForLeader();
        await store.get('connected');
        sim.cluster.link({ between: { from: leader, to: 'slow' }, delayMs: 150 });
        const early = queue.add('early');
        await sleep(20);
        await other.add('one');
        await other.add('two');
        await Promise.all([early, queue.add('late')]);
      });
      order = (await other.jobs('waiting')).jobs.map(({ data }) => data);
    });

    t.deepEqual(
      order.filter((data) => data !== 'early'),
      ['one', 'two', 'late'],
    );
  },
);

test.serial('a job stays behind those that were counted in the shards of etcd', (t) =>
  virtually(async ({ store, queue }) => {
    const entered = 'balsa-queue/v1/q/meta/entered/';
    for (const counter of ['waiting-7', 'delayed-3', 'failed-1']) {
      await store.set(`${entered}waiting-0`, 100);
      await openQueue(store, 'q').add('migrated');
      await store
        .atomic()
        .delete(`${entered}waiting-0`)
        .set(entered + counter, 101)
        .commit();

      await queue.add('new');

      const { jobs } = await queue.jobs('waiting');
      t.deepEqual(
        jobs.map(({ data }) => data),
        ['migrated', 'new'],
      );
      await queue.clear();
    }
  }),
);
