/**
 * Tests that when node directories are lost, copied or outdated, a cluster is never silently
 * replaced by an empty one or by an older copy of itself. The file members.json lists the cluster's
 * nodes. A recovery (`balsa member recover`) forms a new cluster from the surviving nodes after a
 * majority was lost.
 */
import { cpSync, mkdirSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { createCluster, openStore } from '../../../src/index.ts';
import { balsaHere } from '../../cli/in-process.ts';
import { directoryOf } from '../../support/directory.ts';
import { soak, test } from '../../support/soak.ts';
import { contentsOf, filesBelow, patient, withCluster } from './changed.ts';

const lose = (path: string): void => rmSync(path, { recursive: true, force: true });

function spread(root: string) {
  const on = (disk: number): string => join(root, `disk${disk}`, 'balsa');
  return { on, options: { nodes: ['a', 'b', 'c'], dataDir: { a: on(1), b: on(2), c: on(3) } } };
}

function writeAll(options: object, value: unknown): Promise<unknown> {
  return withCluster(options, async (cluster) => {
    await cluster.set('k', value);
    await cluster.waitForConverged({ timeoutMs: 60_000 });
  });
}

const traces: Readonly<Record<string, (dataDir: string) => string | undefined>> = {
  'a log but no identity file': (dataDir) => rmSync(join(dataDir, 'n1', 'identity.json')),
  'a node under another name': (dataDir) => renameSync(join(dataDir, 'n1'), join(dataDir, 'old')),
  'only a damaged members.json': (dataDir) => {
    lose(join(dataDir, 'n1'));
    writeFileSync(join(dataDir, 'members.json'), '');
  },
  "a single node's files": (dataDir) => join(dataDir, 'n1'),
};

for (const [what, leave] of Object.entries(traces)) {
  test.serial(
    `createCluster() fails instead of creating an empty cluster in a directory with ${what}`,
    async (t) => {
      const original = directoryOf(t);
      await writeAll({ dataDir: original, size: 1, threads: 0 }, 1);
      const dataDir = leave(original) || original;
      const before = filesBelow(original);

      const opening = createCluster({ dataDir, size: 1, threads: 0 });

      await t.throwsAsync(opening, { code: 'RAFT_STORAGE_LOST', message: /has run there/ });
      t.deepEqual(filesBelow(original), before);
    },
  );
}

test.serial(
  'with a lost node, a start with the wrong size is rejected and advises omitting size @slow',
  async (t) => {
    const dataDir = directoryOf(t);
    await writeAll({ dataDir, threads: 0 }, 1);
    lose(join(dataDir, 'n1'));

    const opening = createCluster({ dataDir, size: 1, threads: 0 });

    await t.throwsAsync(opening, {
      code: 'RAFT_INVALID_OPTION',
      message: /Omit 'size' and 'nodes'/,
    });
    t.is(await contentsOf({ dataDir, threads: 0 }), 'n1 n2 n3, n1 is down: 1');
  },
);

test.serial(
  "the CLI commands status, member list and log verify ignore a backup copy of a node's directory @slow",
  async (t) => {
    const dataDir = directoryOf(t);
    await writeAll({ dataDir, threads: 0 }, 1);
    cpSync(join(dataDir, 'n2'), join(dataDir, 'n2.bak'), { recursive: true });

    for (const command of [['status'], ['member', 'list']]) {
      const { stdout } = await balsaHere([...command, '--data-dir', dataDir, '--json']);
      t.deepEqual(
        JSON.parse(stdout).nodes.map(({ id }) => id),
        ['n1', 'n2', 'n3'],
      );
    }
    t.notRegex((await balsaHere(['log', 'verify', dataDir])).stdout, /bak/);
  },
);

soak(
  'the original options still open the store after its disks were replaced one by one',
  async (t) => {
    const { on, options } = spread(directoryOf(t));
    await withCluster(options, async (cluster) => {
      await cluster.set('k', 1);
      for (const [id, disk] of Object.entries({ b: 2, c: 3 })) {
        await cluster.crash(id, { restart: false });
        lose(on(disk));
        await cluster.replaceNode(id, { name: `${id}-2`, dataDir: `${on(disk)}-2` });
      }
    });

    lose(on(1));

    t.is(await contentsOf(options), 'a b-2 c-2, a is down: 1');
  },
);

soak(
  'old nodes that reappear after a recovery are marked at the next start, and never serve their old data again',
  async (t) => {
    const root = directoryOf(t);
    const { on, options } = spread(root);
    await writeAll(options, 'old');
    for (const disk of [2, 3]) renameSync(on(disk), join(root, `away${disk}`));
    const paths = Object.entries(options.dataDir).map((pair) => pair.join('='));
    await balsaHere(['member', 'recover', ...paths, '--accept-data-loss']);
    for (const disk of [2, 3]) {
      lose(on(disk));
      renameSync(join(root, `away${disk}`), on(disk));
    }
    await writeAll(options, 'new');

    lose(on(1));

    await t.throwsAsync(createCluster(options), { code: 'RAFT_STORAGE_LOST' });
  },
);

soak(
  'if a cluster was recovered twice from different nodes, it does not open until one of the results is removed',
  async (t) => {
    const root = directoryOf(t);
    const { on, options } = spread(root);
    const paths = Object.entries(options.dataDir).map((pair) => pair.join('='));
    const recover = () => balsaHere(['member', 'recover', ...paths, '--accept-data-loss']);
    await writeAll(options, 'old');
    for (const disk of [1, 2]) renameSync(on(disk), join(root, `away${disk}`));
    for (const disk of [1, 2]) {
      for (const any of [1, 2, 3]) lose(on(any));
      renameSync(join(root, `away${disk}`), on(disk));
      await recover();
      await writeAll(options, `from ${disk}`);
      if (disk === 1) renameSync(on(1), join(root, 'away1'));
    }
    lose(on(1));
    renameSync(join(root, 'away1'), on(1));

    const { details } = await t.throwsAsync(createCluster(options), { message: /more than once/ });
    t.regex((await recover()).stderr, /more than once/);

    t.deepEqual(Object.values(details.rivals), [[on(1)], [on(2), on(3)]]);
    lose(on(1));
    t.is(await contentsOf(options), 'b: from 2');
  },
);

soak(
  'if the first node of a cluster that has since grown is replaced by an old copy, it stays down until it is rebuilt',
  async (t) => {
    const [dataDir, copy] = [directoryOf(t), directoryOf(t)];
    await writeAll({ dataDir, size: 1 }, 'old');
    cpSync(join(dataDir, 'n1'), copy, { recursive: true });
    await withCluster({ dataDir }, (cluster) => cluster.resize(3));
    await writeAll({ dataDir }, 'new');

    cpSync(copy, join(dataDir, 'n1'), { recursive: true });

    t.regex((await balsaHere(['status', '--data-dir', dataDir])).stdout, /n1 is an outdated copy/);
    await withCluster({ dataDir }, async (cluster) => {
      await t.throwsAsync(cluster.restart('n1'), { message: /n1 is an outdated copy/ });
    });
    await balsaHere(['log', 'rebuild', ...['n1', 'n2', 'n3'].map((id) => join(dataDir, id))]);
    t.is(await contentsOf({ dataDir }), 'n1 n2 n3: new');
  },
);

soak('outdated copies of two nodes do not outvote the one node that has every write', async (t) => {
  const [dataDir, copy] = [directoryOf(t), directoryOf(t)];
  await writeAll({ dataDir }, 'old');
  cpSync(dataDir, copy, { recursive: true });
  // A long log makes its node the last one to start.
  await withCluster({ dataDir }, async (cluster) => {
    for (let at = 0; at < 80; at += 1) await cluster.set(`${at}`, 'x'.repeat(5e5));
  });
  await writeAll({ dataDir }, 'new');
  for (const id of ['n1', 'n2']) {
    lose(join(dataDir, id));
    cpSync(join(copy, id), join(dataDir, id), { recursive: true });
  }
  const hasty = {
    threads: 3,
    tickMs: 1,
    heartbeatMs: 10,
    electionTimeout: { minMs: 40, maxMs: 80 },
  };

  t.is(await contentsOf({ dataDir, ...hasty }), 'n1 n2 n3: new');
});

soak('nodes missing from the only readable members.json are found through the logs', async (t) => {
  const [dataDir, away] = [directoryOf(t), join(directoryOf(t), 'n4')];
  await withCluster({ dataDir }, async (cluster) => {
    await cluster.replaceNode('n1');
    await cluster.crash('n4', { restart: false });
    renameSync(join(dataDir, 'n4'), away);
    for (const id of ['n2', 'n3']) await cluster.replaceNode(id);
    await cluster.set('k', 1);
  });
  renameSync(away, join(dataDir, 'n4'));

  for (const folder of ['.', 'n5', 'n6']) writeFileSync(join(dataDir, folder, 'members.json'), '');

  t.is(await contentsOf({ dataDir }), 'n4 n5 n6: 1');
});

soak('a recovery uses the newest log, even from a copy next to the node directories', async (t) => {
  const [dataDir, old] = [directoryOf(t), directoryOf(t)];
  await writeAll({ dataDir }, 'old');
  cpSync(join(dataDir, 'n1'), old, { recursive: true });
  await writeAll({ dataDir }, 'new');
  renameSync(join(dataDir, 'n2'), join(dataDir, 'n2.bak'));
  for (const id of ['n1', 'n3']) lose(join(dataDir, id));
  cpSync(old, join(dataDir, 'n1'), { recursive: true });

  await balsaHere(['member', 'recover', '--data-dir', dataDir, '--accept-data-loss']);

  t.is(await contentsOf({ dataDir }), 'n1: new');
});

soak(
  "the CLI finds the store through any node's path, even after the first node's disk is lost",
  async (t) => {
    const { on, options } = spread(directoryOf(t));
    await writeAll(options, 1);
    lose(on(1));
    mkdirSync(on(1));
    const run = (disk: number, ...words: string[]) => balsaHere([...words, '--data-dir', on(disk)]);
    t.like(await run(3, 'get', 'k', '--timeout-ms', '60000'), { stdout: '1\n' });

    await using store = await openStore({ ...patient, ...options, shared: true });

    t.like(await run(1, 'member', 'replace', 'a', '--node-dir', on(4)), { exitCode: 0 });
    t.like(await run(2, 'status', '--timeout-ms', '60000'), { exitCode: 0 });
    t.is(await store.get('k'), 1);
  },
);
