/**
 * Tests a cluster with a `dataDir`: that its data survives restarts, and how it starts when a
 * node's directory is missing, damaged or belongs to another cluster. To bootstrap is to create the
 * directories of a new cluster.
 */
import { mkdirSync, readdirSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { createCluster } from '../../../src/index.ts';
import type { Identity } from '../../../src/storage/descriptions.ts';
import { lockDirectory } from '../../../src/storage/directory/directory-lock.ts';
import { readIdentity, writeIdentity } from '../../../src/storage/directory/identity.ts';
import { nodeFileSystem } from '../../../src/storage/file-system/file-system.ts';
import { balsaHere } from '../../cli/in-process.ts';
import { damageLog, directoryOf } from '../../support/directory.ts';
import { soak, test } from '../../support/soak.ts';

test.serial('acknowledged writes survive closing and reopening the cluster', async (t) => {
  const dataDir = directoryOf(t);
  for (let round = 0; round < 2; round++) {
    await using cluster = await createCluster({ dataDir });
    const writes = Array.from({ length: 200 }, (_, at) => cluster.set(`key ${at}`, round));
    await Promise.all(writes);
    await cluster.set(`round ${round}`, { earlier: round });
  }
  await using cluster = await createCluster({ dataDir });
  t.is(await cluster.get('key 199'), 1);
  t.deepEqual(await cluster.get('round 0'), { earlier: 0 });
});

soak('a reopened cluster elects a leader without waiting for the election timeout', async (t) => {
  const dataDir = directoryOf(t);
  {
    await using cluster = await createCluster({ dataDir });
    await cluster.set('k', 1);
  }

  await using cluster = await createCluster({
    dataDir,
    electionTimeout: { minMs: 600_000, maxMs: 1_200_000 },
  });

  t.is(await cluster.get('k', { timeoutMs: 60_000 }), 1);
});

soak(
  'closing a cluster saves a snapshot, from which the next start recovers the data',
  async (t) => {
    const dataDir = directoryOf(t);
    const value = new Uint8Array(100_000);
    const hasSnapshot = (): boolean =>
      readdirSync(join(dataDir, 'n1')).some((name) => /snapshot$/.test(name));

    // A node has a second to close: on a busy machine it may take more than one try.
    do {
      await using cluster = await createCluster({ size: 1, dataDir });
      for (let at = 0; at < 20; at += 1) await cluster.set(`key ${at}`, value);
      await cluster.waitForConverged();
    } while (!hasSnapshot());

    await using cluster = await createCluster({ size: 1, dataDir });
    t.deepEqual(await cluster.get('key 19'), value);
  },
);

soak('a crashed leader recovers from its directory and catches up', async (t) => {
  await using cluster = await createCluster({ dataDir: directoryOf(t), seed: 4 });
  await cluster.set('before', 1);
  const leader = await cluster.waitForLeader();

  await cluster.crash(leader);
  const { index } = await cluster.set('after', 2);
  await cluster.waitForLeader();

  await cluster.waitForApplied(index, { nodes: cluster.nodes });
  const { digest } = await cluster.waitForConverged();
  t.truthy(digest);
  t.deepEqual(await cluster.getMany(['before', 'after']), [1, 2]);
});

soak('each node can have its own directory with a custom name', async (t) => {
  const root = directoryOf(t);
  const dataDir = { a: join(root, 'disk-1'), b: join(root, 'disk-2'), c: join(root, 'disk-3') };
  {
    await using cluster = await createCluster({ nodes: ['a', 'b', 'c'], dataDir });
    await cluster.set('k', 'v');
  }

  await using cluster = await createCluster({ nodes: ['a', 'b', 'c'], dataDir });

  t.is(await cluster.get('k'), 'v');
  for (const directory of Object.values(dataDir)) {
    t.true(readdirSync(directory).includes('0000000001.wal'));
  }
});

soak(
  'a node whose directory is missing stays down with RAFT_STORAGE_LOST, while the others serve (lost disks)',
  async (t) => {
    const dataDir = directoryOf(t);
    {
      await using cluster = await createCluster({ dataDir });
      await cluster.set('k', 1);
    }
    rmSync(join(dataDir, 'n2'), { recursive: true });

    await using cluster = await createCluster({ dataDir });

    t.is(await cluster.get('k'), 1);
    await cluster.set('k', 2);
    const lost = cluster.status().nodes.find(({ id }) => id === 'n2');
    t.is(lost?.state, 'down');
    t.is(lost?.failure?.code, 'RAFT_STORAGE_LOST');
    t.regex(lost?.failure?.message ?? '', /balsa log rebuild .*n2 OTHER/);
    await t.throwsAsync(() => cluster.inspect('n2'), { code: 'RAFT_NODE_DOWN' });
    // A restart cannot help while the directory is missing.
    const refused = cluster.once('storage-failed');
    await t.throwsAsync(cluster.restart(['n2', 'n3']), { code: 'RAFT_STORAGE_LOST' });
    t.deepEqual(
      cluster.status().nodes.map(({ state }) => state),
      ['running', 'down', 'running'],
    );
    t.like(await refused, { nodeId: 'n2', code: 'RAFT_STORAGE_LOST' });
  },
);

soak(
  'a node with a corrupt log stays down, and its error names the command that repairs it',
  async (t) => {
    const dataDir = directoryOf(t);
    {
      await using cluster = await createCluster({ dataDir });
      for (let at = 0; at < 20; at += 1) await cluster.set('k', at);
      await cluster.waitForConverged();
    }
    damageLog(join(dataDir, 'n2'));
    writeFileSync(join(dataDir, 'n3', 'identity.json'), '{');
    const hasCommand = /balsa log rebuild .*n[23] OTHER/;

    // Two of three are damaged: nobody serves.
    const error = await t.throwsAsync(() => createCluster({ dataDir }), {
      code: 'RAFT_STORAGE_CORRUPT',
    });
    t.regex(error?.message ?? '', hasCommand);
    const identity = readIdentity(nodeFileSystem, join(dataDir, 'n1')) as Identity;
    writeIdentity(nodeFileSystem, join(dataDir, 'n3'), { ...identity, nodeId: 'n3' });
    await using cluster = await createCluster({ dataDir });

    t.is(await cluster.get('k'), 19);
    const { failure } = cluster.status().nodes[1] ?? {};
    t.is(failure?.code, 'RAFT_STORAGE_CORRUPT');
    t.regex(failure?.message ?? '', /n2.* is corrupt at offset \d+: /);
    t.regex(failure?.message ?? '', hasCommand);
  },
);

test.serial(
  'balsa status prints the complete repair advice for a lost node, even if the node has a long path',
  async (t) => {
    // This is about the length of the path of a Kubernetes volume on its host.
    const dataDir = join(directoryOf(t), 'volume-'.repeat(18));
    await (await createCluster({ dataDir, threads: 0 })).close();
    rmSync(join(dataDir, 'n2'), { recursive: true });
    await using cluster = await createCluster({ dataDir, threads: 0 });

    const { stdout } = await balsaHere(['status', '--data-dir', dataDir, '--json']);

    const { message } = cluster.status().nodes[1].failure;
    t.regex(message, /n2 OTHER\.\.\." with the directories of all other nodes\.$/);
    t.true(stdout.includes(JSON.stringify(message)), stdout);
  },
);

for (const [what, replace] of [
  ['a file is in the place of its directory', (path: string) => writeFileSync(path, '')],
  ['its directory is gone', () => {}],
] as const) {
  soak(
    `a node that is down because ${what} can be restarted once its directory is back`,
    async (t) => {
      const dataDir = directoryOf(t);
      await (await createCluster({ dataDir })).close();
      const [own, away] = [join(dataDir, 'n2'), join(dataDir, 'away')];
      renameSync(own, away);
      replace(own);
      await using cluster = await createCluster({ dataDir });
      await t.throwsAsync(cluster.restart('n2'), { message: /n2/ });

      rmSync(own, { recursive: true });
      renameSync(away, own);
      await cluster.restart('n2');

      const { index } = await cluster.set('k', 1);
      await cluster.waitForApplied(index, { nodes: ['n2'] });
      await t.throwsAsync(lockDirectory(own), { code: 'RAFT_STORAGE_LOCKED' }, 'it is held again');
    },
  );
}

soak(
  'a node whose log file is missing from an existing directory fails with RAFT_STORAGE_LOST',
  async (t) => {
    const dataDir = directoryOf(t);
    await (await createCluster({ dataDir })).close();
    rmSync(join(dataDir, 'n3', '0000000001.wal'));

    await using cluster = await createCluster({ dataDir });

    await cluster.set('k', 1);
    const { failure } = cluster.status().nodes[2] ?? {};
    t.is(failure?.code, 'RAFT_STORAGE_LOST');
  },
);

soak(
  'createCluster() fails with RAFT_STORAGE_LOST if a majority of the directories is missing',
  async (t) => {
    const dataDir = directoryOf(t);
    await (await createCluster({ dataDir })).close();
    for (const node of ['n1', 'n3']) rmSync(join(dataDir, node), { recursive: true });

    const error = await t.throwsAsync(() => createCluster({ dataDir }), {
      code: 'RAFT_STORAGE_LOST',
    });

    t.like(error, { details: { nodeId: 'n1' } });
    // Nothing was made that would count as a node's data next time.
    await t.throwsAsync(() => createCluster({ dataDir }), { code: 'RAFT_STORAGE_LOST' });
  },
);

soak(
  'a node whose directory belongs to another cluster fails with RAFT_STORAGE_CORRUPT',
  async (t) => {
    const dataDir = directoryOf(t);
    const other = directoryOf(t);
    await (await createCluster({ dataDir })).close();
    await (await createCluster({ dataDir: other })).close();
    const directories = {
      n1: join(dataDir, 'n1'),
      n2: join(dataDir, 'n2'),
      n3: join(other, 'n3'),
    };

    await using cluster = await createCluster({ dataDir: directories });

    const { failure } = cluster.status().nodes[2] ?? {};
    t.is(failure?.code, 'RAFT_STORAGE_CORRUPT');
    t.regex(failure?.message ?? '', /belongs to n3 of cluster/);
  },
);

soak(
  'a cluster cannot be opened with nodes other than those it was bootstrapped with',
  async (t) => {
    const dataDir = directoryOf(t);
    await (await createCluster({ dataDir })).close();

    const options = { dataDir, size: 5 };
    const error = await t.throwsAsync(() => createCluster(options), {
      code: 'RAFT_INVALID_OPTION',
    });

    t.like(error, { details: { option: 'nodes' } });
  },
);

test.serial(
  'opening a data directory that is in use fails with RAFT_STORAGE_LOCKED, and does not affect its owner @slow',
  async (t) => {
    const dataDir = directoryOf(t);
    await using cluster = await createCluster({ size: 1, dataDir, threads: 0 });

    const error = await t.throwsAsync(() => createCluster({ size: 1, dataDir, threads: 0 }), {
      code: 'RAFT_STORAGE_LOCKED',
    });

    t.like(error, { details: { pid: process.pid } });
    await cluster.set('k', 1);
    await cluster.close();
    await using next = await createCluster({ size: 1, dataDir, threads: 0 });
    t.is(await next.get('k'), 1);
  },
);

soak(
  "a file in place of a node's directory fails only that node, but prevents creating a new cluster",
  async (t) => {
    const root = directoryOf(t);
    const dataDir = { n1: join(root, '1'), n2: join(root, '2'), n3: join(root, '3') };
    await (await createCluster({ dataDir })).close();
    rmSync(dataDir.n3, { recursive: true });
    writeFileSync(dataDir.n3, 'a file is in the way');

    await using cluster = await createCluster({ dataDir });

    await cluster.set('k', 1);
    const { failure } = cluster.status().nodes[2] ?? {};
    t.is(failure?.code, 'RAFT_STORAGE_FAILED');
    // A new cluster, however, starts only if all of its directories can be created.
    const fresh = { n1: join(root, '4'), n2: join(root, '5'), n3: dataDir.n3 };
    await t.throwsAsync(() => createCluster({ dataDir: fresh }), { code: 'RAFT_STORAGE_FAILED' });
  },
);

soak('an interrupted bootstrap is completed, and is not mistaken for lost data', async (t) => {
  const dataDir = directoryOf(t);
  mkdirSync(join(dataDir, 'n1'), { recursive: true });
  const nodes = ['n1', 'n2', 'n3'];
  const identity = { format: 1, clusterId: 'abc', nodeId: 'n1', nodes, state: 'founding' } as const;
  writeIdentity(nodeFileSystem, join(dataDir, 'n1'), identity);

  await using cluster = await createCluster({ dataDir });

  await cluster.set('k', 1);
  t.true(cluster.status().nodes.every(({ failure }) => failure === undefined));
});

soak('a relative dataDir is resolved once, and is not affected by a later chdir()', async (t) => {
  const [root, elsewhere] = [directoryOf(t), directoryOf(t)];
  const before = process.cwd();
  t.teardown(() => process.chdir(before));
  const small = { size: 1, entryBytesMax: 4096, logBytesMax: 2 ** 17, checkpointBytes: 8192 };
  process.chdir(root);
  {
    await using cluster = await createCluster({ dataDir: 'data', ...small });
    process.chdir(elsewhere);
    const value = new Uint8Array(2000);
    for (let at = 0; at < 100; at += 1) await cluster.set(`k${at % 20}`, value);
    await cluster.restart('n1');
    await cluster.set('last', 1);
    await cluster.exportSnapshot('backup');
  }

  t.deepEqual(readdirSync(elsewhere), ['backup']);
  await using cluster = await createCluster({ dataDir: join(root, 'data'), ...small });
  t.is(await cluster.get('last'), 1);
  for (const path of ['', undefined as unknown as string]) {
    await t.throwsAsync(cluster.exportSnapshot(path), { code: 'RAFT_INVALID_OPTION' });
  }
});

for (const [option, value] of [
  ['dataDir', ''],
  ['dataDir', 7],
  ['dataDir', null],
  ['dataDir', { n1: '/tmp/a', n2: '/tmp/b' }],
  ['dataDir', { n1: '/tmp/a', n2: '/tmp/a', n3: '/tmp/c' }],
  ['dataDir', { n1: '/tmp/a', n2: '/tmp/b/../a/', n3: '/tmp/c' }],
  ['syncPolicy', 'sometimes'],
  ['syncIntervalMs', 0],
  ['syncIntervalMs', 1.5],
] as const) {
  test.serial(`createCluster rejects ${option} ${JSON.stringify(value)}`, async (t) => {
    const options = { [option]: value } as object;

    const error = await t.throwsAsync(() => createCluster(options), {
      code: 'RAFT_INVALID_OPTION',
    });

    t.like(error, { details: { option } });
  });
}

test.serial('a node name that would escape the data directory is rejected', async (t) => {
  const options = { dataDir: directoryOf(t), nodes: ['..', 'n2', 'n3'] };

  await t.throwsAsync(() => createCluster(options), { code: 'RAFT_INVALID_OPTION' });
});

soak(
  'a 10 MB store that is closed while a node is paused reopens with all of its data',
  async (t) => {
    const dataDir = directoryOf(t);
    const value = 'v'.repeat(500_000);
    {
      await using cluster = await createCluster({ dataDir });
      for (let at = 0; at < 20; at += 1) await cluster.set(`key ${at}`, value);
      await cluster.pause('n3');
    }

    await using cluster = await createCluster({ dataDir });

    for (let at = 0; at < 20; at += 1) t.true((await cluster.get(`key ${at}`)) === value);
  },
);
