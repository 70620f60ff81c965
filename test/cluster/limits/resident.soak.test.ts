/** A file of its own: ava gives it a process of its own, whose memory nothing else moves. */
import { setFlagsFromString } from 'node:v8';
import { runInNewContext } from 'node:vm';
import test from 'ava';
import { createCluster } from '../../../src/index.js';
import { hangMs } from '../../support/hang.js';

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

test('clusters that come and go leave no memory behind', async (t) => {
  t.timeout(hangMs);
  const before = await comeAndGo(2);

  const grownMebibytes = (await comeAndGo(5)) - before;

  t.true(grownMebibytes < 130, `${grownMebibytes} MiB for 5 clusters with 40 MiB of rows each`);
});
