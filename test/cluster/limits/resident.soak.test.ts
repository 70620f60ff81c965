/**
 * Tests that closed clusters release their memory. The test has a file to itself, so that nothing
 * else changes the process's resident memory.
 */
import { setFlagsFromString } from 'node:v8';
import { runInNewContext } from 'node:vm';
import test from 'ava';
import { createCluster } from '../../../src/index.ts';
import { hangMs } from '../../support/hang.ts';

setFlagsFromString('--expose-gc');
const collect = runInNewContext('gc') as () => void;

async function comeAndGo(clusters: number): Promise<number> {
  for (let round = 0; round < clusters; round += 1) {
    const cluster = await createCluster({ size: 5 });
    await cluster.close();
    collect();
  }
  return process.memoryUsage.rss() / 2 ** 20;
}

test('creating and closing five clusters grows the resident memory by less than 130 MiB', async (t) => {
  t.timeout(hangMs);
  const before = await comeAndGo(2);

  const grownMebibytes = (await comeAndGo(5)) - before;

  t.true(grownMebibytes < 130, `${grownMebibytes} MiB for 5 clusters with 40 MiB of rows each`);
});
