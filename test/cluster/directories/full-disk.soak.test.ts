/**
 * Tests that on a full disk, new data is rejected with RAFT_OVERLOADED, no node crashes, and
 * deletes free the space again. A write with the `reserveBytes` option may use space that the store
 * keeps in reserve.
 */
import { readdirSync, statSync } from 'node:fs';
import { join } from 'node:path';
import test from 'ava';
import { type Cluster, createCluster, type RaftError } from '../../../src/index.ts';
import { directoryOf } from '../../support/directory.ts';
import { hangMs } from '../../support/hang.ts';
import { until } from '../../support/until.ts';
import { quiescence } from '../quiescence.ts';

const mebi = 2 ** 20;
const value = new Uint8Array(100_000);
const full = { code: 'RAFT_OVERLOADED' };
const patient = { requestTimeoutMs: 60_000, syncPolicy: 'none' } as const;

function sizeIn(directory: string, name: string): number {
  return statSync(join(directory, name), { throwIfNoEntry: false })?.size ?? 0;
}

function bytesIn(directory: string): number {
  return readdirSync(directory).reduce((sum, name) => sum + sizeIn(directory, name), 0);
}

/** Writes until a write is rejected. Resolves to the number of keys written and the error. */
async function fill(cluster: Cluster): Promise<[count: number, error: RaftError]> {
  for (let count = 0; count < 2_000; count += 1) {
    try {
      await cluster.set(`file/${count}`, value);
    } catch (error) {
      return [count, error as RaftError];
    }
  }
  throw new Error('nothing was refused');
}

test.serial('a store with one key uses about 2 MiB of disk per node', async (t) => {
  const dataDir = directoryOf(t);
  await using cluster = await createCluster({ dataDir, threads: 0 });

  await cluster.set('key', 1);

  t.true(bytesIn(join(dataDir, 'n1')) < 2.1 * mebi);
});

// A node with a dedicated thread uses blocking disk I/O, while other nodes queue theirs.
for (const threads of [0, 1]) {
  test.serial(
    `a store that fills its disk rejects writes, and accepts them again after deletes (threads: ${threads})`,
    async (t) => {
      const dataDir = directoryOf(t);
      await using cluster = await createCluster({ ...patient, dataDir, size: 1, threads });
      await cluster.disk('n1', { freeBytes: 24 * mebi });

      const [count, error] = await fill(cluster);
      t.like(error, { ...full, details: { outcome: 'rejected', resource: 'disk' } });
      t.true(count > 70, `${count} keys`);
      t.is(await cluster.count({}), count);

      await cluster.delete({ prefix: 'file/' });
      for (let at = 0; at < 300; at += 1) await cluster.set('again', value);
      t.is((await cluster.metrics()).restarts, 0);
    },
  );
}

test.serial(
  'on a full disk, a write succeeds only if it may use reserved space through reserveBytes',
  async (t) => {
    await using cluster = await createCluster({ ...patient, dataDir: directoryOf(t), threads: 0 });
    await cluster.set('todo/1', 'a job');
    await cluster.disk(cluster.nodes, { freeBytes: 0 });
    await fill(cluster);
    const take = (options) =>
      cluster.atomic().move({ prefix: 'todo/', limit: 1 }, 'doing/').commit(options);

    await t.throwsAsync(take({}), full);
    await t.throwsAsync(take({ reserveBytes: 0 }), full);
    await cluster.lease({ reserveBytes: 128 });

    t.like(await take({ reserveBytes: 1 }), { moved: [{ key: 'doing/1' }] });
  },
);

test.serial(
  'if other programs fill the disk, the store still accepts deletes, and reclaims their space',
  async (t) => {
    const dataDir = directoryOf(t);
    await using cluster = await createCluster({ ...patient, dataDir, threads: 0 });
    for (let at = 0; at < 100; at += 1) await cluster.set(`file/${at}`, value);
    await cluster.set('order', 'paid');
    const before = bytesIn(join(dataDir, 'n1'));

    await cluster.disk(cluster.nodes, { freeBytes: 0 });
    const [, error] = await fill(cluster);
    const together = await Promise.allSettled([
      cluster.set('new', value),
      cluster.delete('file/0'),
    ]);
    await t.throwsAsync(cluster.setMany([['new', 1]]), full);
    await cluster.delete({ prefix: 'file/' });
    await cluster.set('again', value);

    t.like(error, full);
    t.like(together, [{ reason: full }, { status: 'fulfilled' }]);
    t.deepEqual(await cluster.getMany(['order', 'new', 'file/1']), ['paid', undefined, undefined]);
    await cluster.waitForConverged();
    await cluster.close();
    t.true(bytesIn(join(dataDir, 'n1')) < before / 2);
  },
);

test.serial(
  'if other programs fill the disk, a store without a snapshot can delete half of its data and write again',
  async (t) => {
    const options = { ...patient, dataDir: directoryOf(t), size: 1, threads: 0 };
    await using cluster = await createCluster(options);
    const sizeOf = (name) => sizeIn(join(options.dataDir, 'n1'), name);
    // The free space comes from the spare segment, which is written gradually. The node frees it
    // only while the newest segment has space. The first three segments' sizes depend on timing.
    for (let at = 0; at < 100 || sizeOf('0000000004.wal') === 0; at += 1)
      await cluster.set(`${at < 50 ? 'kept' : 'file'}/${at}`, value);
    await until(() => sizeOf('next.wal') === 16 * mebi);
    await cluster.disk('n1', { freeBytes: 0 });
    await fill(cluster);

    await cluster.delete({ prefix: 'file/' });
    await cluster.set('again', value);

    t.is(await cluster.count({}), 51);
  },
);

for (const megabytes of [3, 4, 5]) {
  test.serial(
    `a store of ${megabytes} MB accepts writes again after deletes on a full disk`,
    async (t) => {
      t.timeout(hangMs);
      const dataDir = directoryOf(t);
      await using cluster = await createCluster({ ...patient, dataDir, size: 1, threads: 0 });
      const count = 10 * megabytes;
      for (let at = 0; at < count; at += 1) {
        await cluster.set(`${at < count / 4 ? 'kept' : 'file'}/${at}`, value);
      }
      // The node frees its spare segment for the snapshot, and prepares that segment in the background.
      await quiescence(cluster);
      await cluster.disk('n1', { freeBytes: 0 });
      await fill(cluster);

      await cluster.delete({ prefix: 'file/' });

      await t.notThrowsAsync(cluster.set('again', value));
    },
  );
}

test.serial('rejected writes use no disk space, however many there are', async (t) => {
  await using cluster = await createCluster({ ...patient, dataDir: directoryOf(t), threads: 0 });
  await cluster.disk(cluster.nodes, { freeBytes: 0 });
  await fill(cluster);
  const { lastApplied } = await cluster.waitForConverged();

  for (let at = 0; at < 100; at += 1) await t.throwsAsync(cluster.set('new', value), full);

  t.like(await cluster.waitForConverged(), { lastApplied });
});

test.serial('writes resume automatically when the disk has space again', async (t) => {
  const options = { ...patient, dataDir: directoryOf(t), size: 1, threads: 0 };
  await using cluster = await createCluster(options);
  const warned = cluster.once('store-nearly-full');
  await cluster.disk('n1', { freeBytes: 0 });
  await fill(cluster);

  await cluster.disk('n1', {});
  while (cluster.status().nodes.some(({ usedRatio }) => usedRatio >= 1)) {
    await cluster.inspect('n1');
  }

  t.like(await warned, { nodeId: 'n1', resource: 'disk' });
  await t.notThrowsAsync(cluster.set('new', value));
});

test.serial(
  "if only the leader's disk is full, it hands over leadership and catches up once it has space",
  async (t) => {
    await using cluster = await createCluster({ ...patient, dataDir: directoryOf(t), threads: 0 });
    const leader = await cluster.waitForLeader();
    await cluster.set('before', 1);

    await cluster.disk(leader, { freeBytes: 0 });
    for (let at = 0; at < 100; at += 1) await cluster.set(`file/${at}`, value);
    t.not(cluster.leaderId, leader);

    await cluster.disk(leader, {});
    t.like(await cluster.waitForConverged({ timeoutMs: 60_000 }), { keys: 101 });
    t.true(cluster.status().nodes.every(({ state }) => state === 'running'));
  },
);
