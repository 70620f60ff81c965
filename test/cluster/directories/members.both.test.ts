/**
 * Tests reopening a cluster on disk after membership changes, and how node directories are created
 * and deleted. The membership record is the file members.json.
 */
import {
  cpSync,
  existsSync,
  mkdirSync,
  readdirSync,
  renameSync,
  rmSync,
  writeFileSync,
} from 'node:fs';
import { join } from 'node:path';
import { createCluster, openStore } from '../../../src/index.ts';
import { directoryOf } from '../../support/directory.ts';
import { soak, test } from '../../support/soak.ts';
import { contentsOf, filesBelow, patient, withCluster } from './changed.ts';

const invalid = { code: 'RAFT_INVALID_OPTION' };

soak(
  'after a node was removed, the cluster opens with its original or its current size or nodes, but no others',
  async (t) => {
    const dataDir = directoryOf(t);
    await withCluster({ dataDir, size: 3 }, (cluster) => cluster.set('k', 1));
    t.false(existsSync(join(dataDir, 'n1', 'members.json')));

    await withCluster({ dataDir, size: 3 }, (cluster) => cluster.removeNode('n1'));

    t.deepEqual(readdirSync(dataDir).sort(), ['members.json', 'n2', 'n3']);
    for (const named of [{ size: 3, threads: 3 }, { size: 2 }, { nodes: ['n3', 'n2'] }, {}]) {
      t.is(await contentsOf({ dataDir, ...named }), 'n2 n3: 1');
    }
    const message = /has n2, n3\. .*cluster\.resize\(5\)/;
    await t.throwsAsync(createCluster({ dataDir, size: 5 }), { ...invalid, message });
    await t.throwsAsync(createCluster({ dataDir, nodes: ['n1', 'n2'] }), invalid);
    await t.throwsAsync(createCluster({ dataDir, size: 2, nodes: 3 }), invalid);
  },
);

soak(
  'a cluster opens when no initial member is left, and stale directories do not interfere',
  async (t) => {
    const [dataDir, backup] = [directoryOf(t), directoryOf(t)];
    await withCluster({ dataDir, size: 2 }, (cluster) => cluster.set('k', 'old'));
    cpSync(dataDir, backup, { recursive: true });
    await withCluster({ dataDir }, async (cluster) => {
      await cluster.removeNode('n2');
      await cluster.replaceNode('n1');
      await cluster.set('k', 'new');
    });
    t.deepEqual(readdirSync(dataDir).sort(), ['members.json', 'n3']);
    t.is(await contentsOf({ dataDir, size: 2 }), 'n3: new');

    cpSync(backup, dataDir, { recursive: true });
    const before = filesBelow(join(dataDir, 'n1'));

    t.is(await contentsOf({ dataDir, size: 2 }), 'n3: new');
    t.deepEqual(filesBelow(join(dataDir, 'n1')), before);
    await withCluster({ dataDir }, async (cluster) => {
      await t.throwsAsync(cluster.addNode('n1', { dataDir: directoryOf(t) }), invalid);
    });
  },
);

soak(
  "with a path for each node, the initial members' paths still open the cluster after their removal",
  async (t) => {
    const root = directoryOf(t);
    const options = { nodes: ['a', 'b'], dataDir: { a: join(root, '1'), b: join(root, '2') } };
    await withCluster(options, async (cluster) => {
      await cluster.set('k', 1);
      await t.throwsAsync(cluster.addNode('c'), {
        ...invalid,
        message: /new node needs a 'dataDir'/,
      });
      await cluster.replaceNode('a', { name: 'c', dataDir: join(root, '3') });
      await cluster.removeNode('b');
    });

    t.deepEqual(readdirSync(options.dataDir.a), ['members.json']);
    t.is(await contentsOf(options), 'c: 1');
    t.is(await contentsOf({ dataDir: options.dataDir }), 'c: 1');
    t.is(await contentsOf({ nodes: ['c'], dataDir: { c: join(root, '3') } }), 'c: 1');
    rmSync(options.dataDir.a, { recursive: true });
    await using host = await openStore({ ...patient, ...options, shared: true });
    await using peer = await openStore({
      ...patient,
      dataDir: { c: join(root, '3') },
      shared: true,
    });
    await host.set('k', 2);
    t.is(await peer.get('k'), 2);
  },
);

soak(
  "if all of a dataDir's nodes have moved to a disk that is missing, opening it fails instead of creating an empty cluster",
  async (t) => {
    const [dataDir, disk] = [directoryOf(t), directoryOf(t)];
    await withCluster({ dataDir, size: 1 }, async (cluster) => {
      await cluster.set('k', 1);
      await cluster.replaceNode('n1', { dataDir: join(disk, 'n2') });
    });
    t.deepEqual(readdirSync(dataDir), ['members.json']);
    t.is(await contentsOf({ dataDir: { n2: join(disk, 'n2') } }), 'n2: 1');

    renameSync(join(disk, 'n2'), join(disk, 'unmounted'));

    await t.throwsAsync(createCluster({ dataDir, size: 1 }), { code: 'RAFT_STORAGE_LOST' });
    renameSync(join(disk, 'unmounted'), join(disk, 'n2'));
    t.is(await contentsOf({ dataDir, size: 1 }), 'n2: 1');
  },
);

soak(
  'a moved dataDir still finds its node on another disk, while a copy of it does not touch that node',
  async (t) => {
    const [root, disk] = [directoryOf(t), directoryOf(t)];
    const [first, moved, copy] = ['first', 'moved', 'copy'].map((name) => join(root, name));
    await withCluster({ dataDir: first }, async (cluster) => {
      await cluster.set('k', 1);
      await cluster.replaceNode('n1', { dataDir: disk });
      await cluster.replaceNode('n2', { dataDir: join(first, 'more', 'five') });
    });
    cpSync(first, copy, { recursive: true });

    renameSync(first, moved);

    t.is(await contentsOf({ dataDir: moved }), 'n3 n4 n5: 1');
    const before = filesBelow(disk);
    t.is(await contentsOf({ dataDir: copy }), 'n3 n4 n5, n4 is down: 1');
    await withCluster({ dataDir: copy }, (cluster) => cluster.removeNode('n4'));
    t.deepEqual(filesBelow(disk), before);
    t.is(await contentsOf({ dataDir: moved }), 'n3 n4 n5: 1');
  },
);

soak('a directory that missed a change gets the membership record at the next start', async (t) => {
  const [dataDir, away] = [directoryOf(t), join(directoryOf(t), 'n1')];
  await withCluster({ dataDir }, (cluster) => cluster.set('k', 1));
  renameSync(join(dataDir, 'n1'), away);
  await withCluster({ dataDir }, (cluster) => cluster.replaceNode('n2'));
  rmSync(join(dataDir, 'n1'), { recursive: true });

  renameSync(away, join(dataDir, 'n1'));

  t.is(await contentsOf({ dataDir }), 'n1 n3 n4: 1');
  for (const id of ['n3', 'n4']) writeFileSync(join(dataDir, id, 'members.json'), '{"nodes":[]}');
  t.is(await contentsOf({ dataDir }), 'n1 n3 n4: 1');
});

test.serial(
  'addNode() rejects a directory that is in use or contains data, and leaves it unchanged @slow',
  async (t) => {
    const [dataDir, other] = [directoryOf(t), directoryOf(t)];
    await withCluster({ dataDir: other, size: 1 }, (cluster) => cluster.set('k', 1));
    writeFileSync(join(other, 'file'), 'text');
    const before = filesBelow(other);
    const taken = [join(other, 'n1'), join(other, 'file'), join(dataDir, 'n1'), dataDir];

    await withCluster({ dataDir, size: 1 }, async (cluster) => {
      for (const path of taken)
        await t.throwsAsync(cluster.addNode('x', { dataDir: path }), invalid);
      for (const name of ['../x', 'members.json'])
        await t.throwsAsync(cluster.addNode(name), invalid);
    });

    t.deepEqual(filesBelow(other), before);
    t.deepEqual(readdirSync(dataDir), ['n1']);
    t.false(existsSync(join(dataDir, 'n1', 'members.json')));
  },
);

soak(
  "removeNode() deletes only that node's own files, and works if they are missing",
  async (t) => {
    const [dataDir, other] = [directoryOf(t), directoryOf(t)];
    await withCluster({ dataDir: other }, (cluster) => cluster.set('k', 'other'));
    await withCluster({ dataDir, size: 7 }, (cluster) => cluster.set('k', 1));
    for (const id of ['n1', 'n2', 'n3']) rmSync(join(dataDir, id), { recursive: true });
    writeFileSync(join(dataDir, 'n2'), 'no directory');
    cpSync(join(other, 'n3'), join(dataDir, 'n3'), { recursive: true });
    const foreign = filesBelow(join(dataDir, 'n3'));
    mkdirSync(join(dataDir, 'n4', 'notes'));
    writeFileSync(join(dataDir, 'n4', 'mine.wal'), 'text');

    await withCluster({ dataDir }, async (cluster) => {
      for (const id of ['n1', 'n2', 'n3', 'n4']) await cluster.removeNode(id);
    });

    t.deepEqual(readdirSync(dataDir).sort(), ['members.json', 'n2', 'n3', 'n4', 'n5', 'n6', 'n7']);
    t.deepEqual(filesBelow(join(dataDir, 'n3')), foreign);
    t.deepEqual(readdirSync(join(dataDir, 'n4')).sort(), ['mine.wal', 'notes']);
    t.is(await contentsOf({ dataDir }), 'n5 n6 n7: 1');
  },
);

soak(
  'addNode() fails with RAFT_STORAGE_FAILED and adds no node if the directory cannot be created',
  async (t) => {
    const [dataDir, disk] = [directoryOf(t), directoryOf(t)];
    writeFileSync(join(disk, 'file'), '');

    await withCluster({ dataDir, size: 1 }, async (cluster) => {
      await cluster.set('k', 1);
      const adding = cluster.addNode('x', { dataDir: join(disk, 'file', 'x') });
      await t.throwsAsync(adding, { code: 'RAFT_STORAGE_FAILED' });
      await cluster.addNode('x');
    });

    t.is(await contentsOf({ dataDir }), 'n1 x: 1');
  },
);

soak('two clusters that share a directory change their members independently', async (t) => {
  const dataDir = directoryOf(t);
  for (const nodes of [['a'], ['n1']]) {
    // Only an earlier release creates a cluster next to another one.
    const apart = directoryOf(t);
    await withCluster({ dataDir: apart, nodes }, async () => {});
    cpSync(apart, dataDir, { recursive: true });
    await withCluster({ dataDir, nodes }, async (cluster) => {
      await cluster.set('k', nodes[0]);
      await cluster.replaceNode(nodes[0], { name: `${nodes[0]}-2` });
    });
  }

  t.is(await contentsOf({ dataDir, nodes: ['a'] }), 'a-2: a');
  t.is(await contentsOf({ dataDir }), 'n1-2: n1');
});

soak(
  'a cluster restored from a backup has the members that its options specify, not those of the backed-up cluster',
  async (t) => {
    const [dataDir, root] = [directoryOf(t), directoryOf(t)];
    const restoreFrom = join(root, 'backup');
    await withCluster({ nodes: ['x'] }, async (cluster) => {
      await cluster.set('k', 1);
      await cluster.addNode('y');
      await cluster.exportSnapshot(restoreFrom);
    });

    t.is(await contentsOf({ restoreFrom, size: 2 }), 'n1 n2: 1');
    await withCluster({ restoreFrom, dataDir, size: 1 }, (cluster) => cluster.replaceNode('n1'));
    t.is(await contentsOf({ dataDir }), 'n2: 1');
    const again = createCluster({ restoreFrom, dataDir, size: 1 });
    await t.throwsAsync(again, { ...invalid, message: /Cannot restore .* already contains data/ });
  },
);

soak("a learner's replacement remains if the cluster closes right after the change", async (t) => {
  const dataDir = directoryOf(t);
  await using cluster = await createCluster({ ...patient, dataDir, size: 1 });
  await cluster.addNode('old', { learner: true });
  cluster.on('configuration-changed', ({ configuration }) => {
    if (!configuration.learners.includes('old')) void cluster.close();
  });

  await Promise.allSettled([cluster.replaceNode('old', { name: 'new' })]);
  await cluster.close();

  await using again = await createCluster({ dataDir });
  t.deepEqual(again.status().configuration, { voters: ['n1'], learners: ['new'] });
});

soak('resize() skips a default node name whose directory is already in use', async (t) => {
  const dataDir = directoryOf(t);
  await using cluster = await createCluster({ ...patient, dataDir, size: 1 });
  await cluster.addNode('x', { dataDir: join(dataDir, 'n2') });

  t.deepEqual(await cluster.resize(3), ['n1', 'x', 'n3']);
});
