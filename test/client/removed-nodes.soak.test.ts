/**
 * Tests that clients release the shared memory of removed nodes. The test has a file to itself, so
 * that nothing else changes the size of the process's address space.
 */
import { readFileSync } from 'node:fs';
import { setFlagsFromString } from 'node:v8';
import { runInNewContext } from 'node:vm';
import test from 'ava';
import { connect, createCluster } from '../../src/index.ts';
import { hangMs } from '../support/hang.ts';
import { until } from '../support/until.ts';

setFlagsFromString('--expose-gc');
const collect = runInNewContext('gc') as () => void;
const onLinux = process.platform === 'linux' ? test : test.skip;
const patient = { timeoutMs: 600_000 };

/** Returns the process's virtual memory in GiB, of which each node's store reserves several. */
function reservedGibibytes(): number {
  collect();
  return Number(/VmSize:\s*(\d+)/.exec(readFileSync('/proc/self/status', 'utf8'))?.[1]) / 2 ** 20;
}

onLinux('neither a busy nor an idle client retains the memory of 40 removed nodes', async (t) => {
  t.timeout(hangMs);
  const empty = reservedGibibytes();
  await using cluster = await createCluster({ threads: 0, requestTimeoutMs: patient.timeoutMs });
  await using idle = await connect(await cluster.port());
  await idle.set('k', 0);
  const changes = cluster.watch('k');
  const before = reservedGibibytes();

  const ids = ['n1', 'n2', 'n3'];
  for (let round = 1; round <= 40; round += 1) {
    const node = await cluster.replaceNode(ids.shift() as string, patient);
    ids.push(node);
    const pinned = cluster.watch('k', { node });
    await cluster.set('k', round, { node });
    await Promise.all([changes.next(), pinned.next()]);
  }

  // The growth must drop below what two more nodes would reserve.
  await until(() => reservedGibibytes() - before < (before - empty) / 2);
  t.is(await idle.get('k'), 40);
});
