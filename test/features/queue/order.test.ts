/** Tests that jobs keep their insertion order when one producer's responses are slow. */
import { setTimeout as sleep } from 'node:timers/promises';
import test from 'ava';
import { openQueue } from '../../../src/features/queue/index.ts';
import { simulate } from '../../../src/lab/test/index.ts';

test.serial(
  'a job from a slow producer is ordered after the jobs that others added while it was reading',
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
