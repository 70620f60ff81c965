/**
 * Tests that a membership change removes a node's copy of the data only if the remaining nodes'
 * files can be read and written.
 */
import { readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import test, { type ExecutionContext } from 'ava';
import { type Cluster, createCluster } from '../../../src/index.ts';
import { directoryOf } from '../../support/directory.ts';

const options = { threads: 0, requestTimeoutMs: 60_000 };
const marker = 'a value to be found';

async function filledCluster(t: ExecutionContext, size = 3) {
  const dataDir = directoryOf(t);
  const cluster = await createCluster({ ...options, dataDir, size });
  t.teardown(() => cluster.close());
  await cluster.set('marker', marker);
  await cluster.set('later', 1);
  // The check writes, so every node has the entries on its disk afterwards.
  await cluster.waitForConverged({ timeoutMs: 60_000 });
  await cluster.removeNode(await cluster.addNode('spare', { learner: true }));
  return { cluster, dataDir };
}

function flipBit(dataDir: string, id: string): void {
  const file = join(dataDir, id, '0000000001.wal');
  const bytes = readFileSync(file);
  const at = bytes.indexOf(marker);
  bytes[at] ^= 1;
  writeFileSync(file, bytes.subarray(0, at + 1), { flag: 'r+' });
}

async function markerAfterReopening(cluster: Cluster, dataDir: string): Promise<unknown> {
  await cluster.close();
  await using again = await createCluster({ ...options, dataDir });
  return await again.get('marker');
}

test.serial(
  'resize() keeps a healthy node instead of a leader whose log is corrupt @slow',
  async (t) => {
    const { cluster, dataDir } = await filledCluster(t);
    const leader = await cluster.waitForLeader();
    flipBit(dataDir, leader);

    t.notDeepEqual(await cluster.resize(1), [leader]);

    t.is(await markerAfterReopening(cluster, dataDir), marker);
  },
);

test.serial('resize() removes the node whose directory was deleted @slow', async (t) => {
  const { cluster, dataDir } = await filledCluster(t);
  const leader = await cluster.waitForLeader();
  const lost = cluster.nodes.find((id) => id !== leader) ?? '';
  rmSync(join(dataDir, lost), { recursive: true });

  t.false((await cluster.resize(2)).includes(lost));

  t.is(await cluster.increment('later'), 2);
});

test.serial(
  'removing a healthy node is rejected until a corrupt one has been replaced @slow',
  async (t) => {
    const { cluster, dataDir } = await filledCluster(t, 4);
    flipBit(dataDir, 'n2');

    const error = await t.throwsAsync(cluster.removeNode('n1'), { message: /Replace n2 first/ });

    t.like(error, { code: 'RAFT_STORAGE_CORRUPT', details: { outcome: 'rejected', nodeId: 'n2' } });
    t.deepEqual(cluster.nodes, ['n1', 'n2', 'n3', 'n4']);
    await cluster.replaceNode('n2');
    t.deepEqual(await cluster.removeNode('n1'), ['n1']);
  },
);

test.serial(
  "if every node's log is corrupt, a new node can still get the state from memory @slow",
  async (t) => {
    const { cluster, dataDir } = await filledCluster(t, 2);
    for (const id of ['n1', 'n2']) flipBit(dataDir, id);

    await t.throwsAsync(cluster.replaceNode('n1'), { message: /add a node and then remove all/ });
    await cluster.addNode();
    await cluster.removeNode(['n1', 'n2']);

    t.is(await markerAfterReopening(cluster, dataDir), marker);
  },
);

test.serial('resize() removes the node whose disk cannot be written @slow', async (t) => {
  const { cluster } = await filledCluster(t);
  const leader = await cluster.waitForLeader();
  const failing = cluster.nodes.find((id) => id !== leader) ?? '';
  await cluster.disk(failing, { fullChance: 1 });

  t.false((await cluster.resize(2)).includes(failing));
});
