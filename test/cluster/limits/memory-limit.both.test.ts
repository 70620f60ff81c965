/**
 * Tests how the default size limits are derived from the memory limit of a container. The memory
 * limit is mocked, so nothing enforces it. When memory is scarce, each key's bookkeeping overhead
 * also counts toward the store's size limit, `storeBytesMax`.
 */
import { syncBuiltinESMExports } from 'node:module';
import os from 'node:os';
import { join } from 'node:path';
import type { ExecutionContext } from 'ava';
import { storedClusterIn } from '../../../src/cluster/directories/stored-cluster.ts';
import { limitsBySize } from '../../../src/cluster/memory-limit.ts';
import { resolveOptions } from '../../../src/cluster/options.ts';
import { type Cluster, createCluster, openStore, type Store } from '../../../src/index.ts';
import { keyMemoryBytes } from '../../../src/state-machine/capacity.ts';
import { directoryOf } from '../../support/directory.ts';
import { soak, test } from '../../support/soak.ts';

const mebi = 2 ** 20;
const quick = { threads: 0, requestTimeoutMs: 60_000, syncPolicy: 'none' } as const;
const full = { code: 'RAFT_OVERLOADED', message: /memory limit/ };
/** Eight of them, with their keys, are just below 1 MiB. */
const value = new Uint8Array(131_000);
const { constrainedMemory } = process;
const { rss } = process.memoryUsage;

const { totalmem } = os;

/** Mocks the container's limit and the computer's memory, which is ample by default. */
function limitTo(t: ExecutionContext, mebibytes: number | undefined, physical = 2 ** 17): void {
  os.totalmem = () => physical * mebi;
  syncBuiltinESMExports();
  process.constrainedMemory = () => mebibytes && mebibytes * mebi;
  t.teardown(() => {
    process.constrainedMemory = constrainedMemory;
    process.memoryUsage.rss = rss;
    os.totalmem = totalmem;
    syncBuiltinESMExports();
  });
}

async function write(store: Store, prefix: string, mebibytes: number): Promise<void> {
  for (let at = 0; at < 8 * mebibytes; at += 1) await store.set(`${prefix}/${at}`, value);
}

function limitsOf(options: object): number[] {
  const { storeBytesMax, logBytesMax, historyBytesMax, outstandingBytesMax } =
    resolveOptions(options);
  return [storeBytesMax, logBytesMax, historyBytesMax, outstandingBytesMax].map((n) => n / mebi);
}

test.serial(
  'without a memory limit, or with a huge one, the default limits are not lowered',
  (t) => {
    for (const mebibytes of [undefined, 0, 2 ** 43, 2 ** 44, 65_536]) {
      limitTo(t, mebibytes);
      t.deepEqual(limitsOf({}), [1_792, 256, 256, 512]);
    }
  },
);

test.serial("the computer's memory lowers the defaults as a container's limit does", (t) => {
  for (const container of [undefined, 512, 4_096]) {
    limitTo(t, container, 512);
    t.deepEqual(limitsOf({}), [26, 16, 8, 9]);
  }
});

test.serial('with ample memory, the overhead of keys does not count toward the limit', (t) => {
  limitTo(t, undefined, 24_576);
  const { storeBytesBySize = [], leastBytesBySize = [] } = limitsBySize(resolveOptions({}));

  t.deepEqual([storeBytesBySize[2], leastBytesBySize[2]], [1_792 * mebi, 1_792 * mebi]);
  t.true(storeBytesBySize[8] < 1_792 * mebi, 'the limit still follows a resize to nine nodes');
});

test.serial(
  'a store that is too large for a smaller computer opens with all of its data, and rejects new data @slow',
  async (t) => {
    const options = { ...quick, dataDir: directoryOf(t) };
    {
      await using large = await createCluster(options);
      await write(large, 'a', 6);
    }
    limitTo(t, undefined, 64);

    await using small = await createCluster(options);

    t.deepEqual([await small.count(), await small.get('a/47')], [48, value]);
    await t.throwsAsync(small.set('b', value), full);
  },
);

test.serial(
  'the default limits depend on the memory limit, the number of nodes and whether there is a dataDir',
  (t) => {
    const cases = [
      [64, {}, [4, 16, 4, 4]],
      [512, {}, [26, 16, 8, 9]],
      [512, { dataDir: 'd' }, [46, 256, 8, 17]],
      [512, { dataDir: 'd', size: 1 }, [189, 256, 24, 64]],
      [4_096, {}, [448, 64, 64, 141]],
    ] as const;

    for (const [mebibytes, options, limits] of cases) {
      limitTo(t, mebibytes);
      t.deepEqual(limitsOf(options), limits);
    }
  },
);

test.serial('explicit limits override those derived from the memory limit', (t) => {
  limitTo(t, 512);
  const stated = 300 * mebi;
  const others = { logBytesMax: stated, historyBytesMax: stated, outstandingBytesMax: stated };

  t.deepEqual(limitsOf({ storeBytesMax: stated, ...others }), [300, 300, 300, 300]);
  t.deepEqual(limitsOf({ storeBytesMax: 8 * mebi }), [8, 16, 8, 64]);
  t.deepEqual(limitsOf({ storeBytesMax: 22 * mebi }), [22, 16, 8, 36]);
  t.deepEqual(limitsOf({ outstandingBytesMax: stated }), [26, 16, 8, 300]);
  t.deepEqual(limitsOf({ checkpointBytes: 20 * mebi, historyBytes: 9 * mebi }), [21, 40, 9, 5]);
});

test.serial(
  'whatever the size of its keys, a store can hold at least as many bytes as in 0.3.0',
  (t) => {
    const cases = [
      [128, { dataDir: 'd', size: 1 }, 9],
      [512, {}, 9],
      [512, { dataDir: 'd' }, 17],
      [512, { dataDir: 'd', size: 1 }, 77],
      [2_048, {}, 66],
      [4_096, { dataDir: 'd' }, 227],
    ] as const;

    for (const [mebibytes, given, least] of cases) {
      limitTo(t, mebibytes);
      const options = resolveOptions(given);
      t.is(limitsBySize(options).leastBytesBySize[options.nodes.length - 1], least * mebi);
    }
  },
);

soak(
  'the memory overhead of tiny keys counts toward the limit, even within one burst',
  async (t) => {
    limitTo(t, 128);
    const options = { ...quick, size: 1, dataDir: directoryOf(t) };
    await using cluster = await createCluster(options);
    const warned = new Promise((resolve) => cluster.on('store-nearly-full', resolve));
    const batch = (name: number) => Array.from({ length: 10_000 }, (_, at) => [`${name}/${at}`, 1]);
    const fill = async (): Promise<number> => {
      await Promise.allSettled(Array.from({ length: 40 }, (_, at) => cluster.setMany(batch(at))));
      return cluster.count();
    };

    const keys = await fill();

    const [{ storeBytes }] = cluster.status().nodes;
    const share = (storeBytes + keyMemoryBytes * keys) / cluster.options.storeBytesMax;
    t.true(share > 0.95 && share < 1.05, `${keys} keys take ${share} of the limit`);
    t.like(await warned, { resource: 'bytes' });
    await t.throwsAsync(cluster.setMany(batch(40)), full);
    await cluster.restart('n1');
    t.is(await cluster.count(), keys);
    await cluster.delete({ prefix: '' });
    t.is(await fill(), keys);
  },
);

test.serial('under a memory limit, the store first warns and then rejects writes', async (t) => {
  limitTo(t, 64);
  await using cluster = await createCluster({ ...quick, size: 1 });
  const warned = new Promise((resolve) => cluster.on('store-nearly-full', resolve));

  await write(cluster, 'a', 4);

  await t.throwsAsync(cluster.set('more', value), full);
  t.like(await warned, { resource: 'bytes' });
});

test.serial(
  'under a memory limit, a burst is rejected once it exceeds the derived outstandingBytesMax',
  async (t) => {
    limitTo(t, 512);
    await using cluster = await createCluster(quick);

    const burst = await Promise.allSettled(
      Array.from({ length: 160 }, () => cluster.set('k', value)),
    );

    const refusals = burst.flatMap((call) => (call.status === 'rejected' ? [call.reason] : []));
    // The batch that reaches the limit is still filled.
    const mebibytes = (burst.length - refusals.length) / 8;
    t.true(mebibytes >= 9 && mebibytes < 11, `${mebibytes} MiB were accepted`);
    t.like(refusals[0], { code: 'RAFT_OVERLOADED', details: { outstandingBytesMax: 9 * mebi } });
    await t.notThrowsAsync(cluster.set('k', value));
  },
);

soak(
  'a store or backup that exceeds the derived limit can still be opened, and that limit is not saved in the directory',
  async (t) => {
    const [dataDir, restoreFrom] = ['data', 'export'].map((name) => join(directoryOf(t), name));
    const check = async (cluster: Cluster): Promise<void> => {
      t.deepEqual([await cluster.count(), await cluster.get('a/0')], [128, value]);
      await t.throwsAsync(cluster.set('more', value), full);
      await cluster.delete({ prefix: 'a/' });
      await cluster.set('more', value);
      await cluster.close();
    };
    const large = await createCluster({ ...quick, dataDir });
    await write(large, 'a', 16);
    await large.exportSnapshot(restoreFrom);
    await large.close();

    limitTo(t, 64);

    await check(await createCluster({ ...quick, dataDir }));
    await check(await createCluster({ ...quick, restoreFrom }));
    t.is(storedClusterIn(dataDir).options.storeBytesMax, undefined);
  },
);

soak(
  'a shared store uses the limit derived by its current host, not by its client processes',
  async (t) => {
    const options = { ...quick, size: 1, dataDir: directoryOf(t), shared: true };
    limitTo(t, 64);
    const host = await openStore(options);
    limitTo(t, 4_096);
    await using guest = await openStore(options);

    await write(guest, 'a', 4);
    await t.throwsAsync(guest.set('more', value), full);
    await host.close();

    await t.notThrowsAsync(write(guest, 'b', 1));
  },
);

soak(
  'the derived storeBytesMax shrinks when a node is added, and grows when one is removed',
  async (t) => {
    limitTo(t, 160);
    const options = { ...quick, size: 1, dataDir: directoryOf(t) };
    const cluster = await createCluster(options);
    t.teardown(() => cluster.close());
    await write(cluster, 'a', 5);

    process.memoryUsage.rss = () => 120 * mebi;
    await t.throwsAsync(cluster.addNode(), { ...full, message: /Adding the nodes needs 48 MiB/ });
    t.is(cluster.nodes.length, 1);
    process.memoryUsage.rss = () => 100 * mebi;
    await cluster.addNode('n2');
    await t.throwsAsync(cluster.set('more', value), full);
    await cluster.removeNode('n2');
    await cluster.set('more', value);
    await cluster.addNode('n3');
    await cluster.close();

    await using reopened = await createCluster(options);
    t.deepEqual(
      [cluster.options.storeBytesMax, reopened.options.storeBytesMax],
      [45 * mebi, 5 * mebi],
    );
  },
);
