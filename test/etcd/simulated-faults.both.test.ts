/**
 * Tests that a store recovers from each fault of the simulated etcd, and that the same seed
 * reproduces the same run.
 */
import { setTimeout as sleep } from 'node:timers/promises';
import { simulate } from '../../src/lab/test/index.ts';
import { soak } from '../support/soak.ts';
import { type FaultName, faults } from './simulated/faults.ts';
import { etcdStage } from './simulated/stage.ts';

/** Increments and watches a counter before, during and after the fault. */
async function countThrough(seed: number, fault: FaultName) {
  const result = { calls: [] as [ms: number, total: number][], watched: [] as number[] };
  await simulate({ seed, faults: 'none', size: 1 }, async (sim) => {
    const stage = etcdStage(sim, { retry: true });
    let isOver = false;
    const counting = stage.run('a', async (store) => {
      await using watch = store.watch<number>('n', { since: 1 });
      while (!isOver) {
        const total = await store.increment('n').catch((error) => {
          if (error.code !== 'RAFT_STORAGE_CORRUPT') throw error;
        });
        if (total) result.calls.push([performance.now(), total]);
        if (total) result.watched.push((await watch.next()).value.changes[0].value);
        await sleep(100);
      }
    });
    await sleep(1_000);
    await stage.hurt('a', fault, 8_000);
    await sleep(1_000);
    isOver = true;
    await counting;
  });
  return result;
}

for (const fault of Object.keys(faults) as FaultName[]) {
  soak(
    `with retry, each increment is applied once and reported once by a watch: ${fault}`,
    async (t) => {
      for (let seed = 1; seed <= 3; seed += 1) {
        const { calls, watched } = await countThrough(seed, fault);

        const expected = calls.map((_, at) => at + 1);
        t.true(calls.length > 5);
        t.deepEqual([calls.map(([, total]) => total), watched], [expected, expected]);
        if (seed === 1) t.deepEqual((await countThrough(seed, fault)).calls, calls);
      }
    },
  );
}
