/**
 * Tests `balsa member recover`, which forms a new cluster from the surviving nodes after a majority
 * was lost. `members-power.both.test.ts` tests power failures during the recovery. Voters are the
 * nodes that count toward a majority, while a learner only receives the log. Each node records the
 * cluster's members in its members.json.
 */
import { cpSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { createCluster } from '../../../src/index.ts';
import { contentsOf, filesBelow, withCluster } from '../../cluster/directories/changed.ts';
import { directoryOf } from '../../support/directory.ts';
import { soak, test } from '../../support/soak.ts';
import type { Ended } from '../balsa.ts';
import { balsaHere } from '../in-process.ts';

const accept = '--accept-data-loss';

function recover(dataDir: string, ...flags: string[]): Promise<Ended> {
  return balsaHere(['member', 'recover', '--data-dir', dataDir, ...flags]);
}

/** Writes the key `k`, and waits until every node has it. */
function writeAll(options: object, value: unknown): Promise<unknown> {
  return withCluster(options, async (cluster) => {
    await cluster.set('k', value);
    await cluster.waitForConverged({ timeoutMs: 60_000 });
  });
}

soak(
  'recovery from one survivor requires --accept-data-loss, and lost nodes that reappear are ignored',
  async (t) => {
    const [dataDir, away] = [directoryOf(t), directoryOf(t)];
    await writeAll({ dataDir, size: 3 }, 1);
    for (const id of ['n1', 'n2']) renameSync(join(dataDir, id), join(away, id));
    await t.throwsAsync(createCluster({ dataDir }), { message: /balsa member recover/ });
    const before = filesBelow(dataDir);

    const told = await recover(dataDir);

    t.is(told.exitCode, 1);
    t.regex(told.stdout, /n3 survived.*n1 is lost.*would have voters n3.*may be lost.*--accept/s);
    t.regex(told.stdout, /revisions and fencing tokens skip ahead/);
    t.deepEqual(filesBelow(dataDir), before);
    t.like(await recover(dataDir, accept), { exitCode: 0, stderr: '' });
    t.is(await contentsOf({ dataDir, size: 3, threads: 3 }), 'n3: 1');
    await writeAll({ dataDir }, 2);
    cpSync(away, dataDir, { recursive: true });
    await withCluster({ dataDir, size: 3 }, (cluster) => cluster.resize(3));
    t.is(await contentsOf({ dataDir, size: 3 }), 'n3 n4 n5: 2');
    t.is((await balsaHere(['status', '--data-dir', dataDir])).exitCode, 0);
  },
);

test.serial(
  'a cluster that is running or still has a majority is rejected and left untouched',
  async (t) => {
    const dataDir = directoryOf(t);
    await withCluster({ dataDir }, async () => {
      for (const flags of [[], [accept]]) {
        t.regex((await recover(dataDir, ...flags)).stderr, /RAFT_STORAGE_LOCKED/);
      }
    });
    rmSync(join(dataDir, 'n2'), { recursive: true });
    const before = filesBelow(dataDir);

    const { exitCode, stderr } = await recover(dataDir, accept);

    t.is(exitCode, 2);
    t.regex(stderr, /still has a majority \(n1, n3\).*balsa member replace n2/);
    t.deepEqual(filesBelow(dataDir), before);
    t.regex((await recover(directoryOf(t), accept)).stderr, /Found no node data/);
    t.regex((await balsaHere(['member', 'recover', dataDir])).stderr, /NAME=PATH/);
  },
);

soak(
  'all survivors receive the most advanced log, including the state of a custom state machine',
  async (t) => {
    const dataDir = directoryOf(t);
    const stateMachine = new URL('../../releases/fixtures/list-machine.ts', import.meta.url);
    const options = { dataDir, size: 5, stateMachine, threads: 5 };
    const state = await withCluster(options, async (cluster) => {
      await cluster.crash('n1', { restart: false });
      // These large values cause a snapshot when the nodes close.
      for (const key of ['a', 'b', 'c']) await cluster.set(key, 'x'.repeat(400_000));
      await cluster.submit('one');
      await cluster.set('k', 1);
      await cluster.get('k', { node: 'n2' });
      return await cluster.query('all');
    });
    for (const id of ['n3', 'n4']) rmSync(join(dataDir, id), { recursive: true });
    writeFileSync(join(dataDir, 'n5', 'identity.json'), 'damaged');

    t.regex(
      (await recover(dataDir, accept)).stdout,
      /has voters n1 n2, starting from the log of n2/,
    );

    t.regex(JSON.stringify(state), /one/);
    await withCluster(options, async (cluster) => {
      t.is(await cluster.get('k', { node: 'n1' }), 1);
      t.deepEqual(await cluster.query('all'), state);
    });
    await t.throwsAsync(createCluster({ dataDir }), { code: 'RAFT_WRONG_MACHINE' });
  },
);

soak('a learner becomes the voter when the only voter is damaged', async (t) => {
  const dataDir = directoryOf(t);
  await withCluster({ dataDir, size: 1 }, (cluster) => cluster.addNode('x', { learner: true }));
  await writeAll({ dataDir }, 1);
  writeFileSync(join(dataDir, 'n1', '0000000001.wal'), 'damaged');
  const rebuilt = await balsaHere(['log', 'rebuild', join(dataDir, 'n1'), join(dataDir, 'x')]);
  t.regex(rebuilt.stderr, /are all learners/);

  t.is((await recover(dataDir, accept)).exitCode, 0);

  t.is(await contentsOf({ dataDir, size: 1 }), 'x: 1');
});

soak(
  'with a separate path for each node, lost directories that reappear never override the recovered data',
  async (t) => {
    const root = directoryOf(t);
    const dataDir = { a: join(root, '1'), b: join(root, '2'), c: join(root, '3') };
    const options = { nodes: ['a', 'b', 'c'], dataDir };
    await writeAll(options, 1);
    for (const path of [dataDir.a, dataDir.b]) renameSync(path, `${path}-away`);
    const paths = Object.entries(dataDir).map(([id, path]) => `${id}=${path}`);

    t.is((await balsaHere(['member', 'recover', ...paths, accept])).exitCode, 0);

    await withCluster(options, async (cluster) => {
      await cluster.replaceNode('c', { name: 'd', dataDir: join(root, '4') });
      await cluster.set('k', 2);
    });
    for (const path of [dataDir.a, dataDir.b]) {
      rmSync(path, { recursive: true, force: true });
      renameSync(`${path}-away`, path);
    }
    t.is(await contentsOf(options), 'd: 2');
    rmSync(join(root, '4'), { recursive: true });
    await t.throwsAsync(contentsOf(options), { code: 'RAFT_STORAGE_LOST' });
  },
);

soak('the members are read from the log if every members.json is missing', async (t) => {
  const dataDir = directoryOf(t);
  await withCluster({ dataDir, size: 1 }, async (cluster) => {
    await cluster.replaceNode('n1');
    await cluster.set('k', 1);
  });
  for (const folder of ['.', 'n2']) rmSync(join(dataDir, folder, 'members.json'));

  t.regex((await recover(dataDir, accept)).stderr, /still has a majority/);

  t.is(await contentsOf({ dataDir, size: 1 }), 'n2: 1');
});
