/**
 * Tests the snapshots of an in-memory cluster when its threads are killed in the middle of a write.
 */

import { createCluster } from '../../../src/index.ts';
import { trials } from '../../support/seeds.ts';
import { soak } from '../../support/soak.ts';

soak(
  'an in-memory store trims its log, and keeps its keys when all node threads are killed under load',
  async (t) => {
    await using cluster = await createCluster({ historyBytes: 2 ** 16, requestTimeoutMs: 120_000 });
    const expected = new Map<string, string>();
    const write = (round: number): Promise<unknown>[] =>
      Array.from({ length: 4_000 }, (_, at) => {
        const key = `key ${(round * 2_500 + at) % 20_000}`;
        if (at % 5 === 0) {
          expected.delete(key);
          return cluster.delete(key);
        }
        expected.set(key, `${round}`.padEnd(100));
        return cluster.set(key, expected.get(key));
      });

    for (let round = 0; round < trials(6, 30); round += 1) {
      await Promise.all(write(2 * round));
      const writes = write(2 * round + 1);
      await writes[0];
      await Promise.all([cluster.crash('all'), ...writes]);
    }

    // Nodes that have just started can agree on an old state. A read waits for the present one.
    t.deepEqual(await cluster.getMany([...expected.keys()]), [...expected.values()]);
    await cluster.waitForConverged();
    const { nodes } = await cluster.status();
    t.true(nodes.every(({ firstLogIndex }) => firstLogIndex > 1));
    t.is((await cluster.inspect('n1')).keys, expected.size);
  },
);
