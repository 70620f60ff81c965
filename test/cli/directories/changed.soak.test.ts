/** Tests CLI commands on a data directory whose cluster has had membership changes. */
import { cpSync, existsSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import type { ExecutionContext } from 'ava';
import { contentsOf, filesBelow, withCluster } from '../../cluster/directories/changed.ts';
import { directoryOf } from '../../support/directory.ts';
import { soak } from '../../support/soak.ts';
import { until } from '../../support/until.ts';
import { balsaHere } from '../in-process.ts';

const timeout = ['--timeout-ms', '60000'];

/**
 * Creates a cluster of n2, n3 and n4, with n4 in a separate directory. The directory of the removed
 * node n1 is then restored from a backup.
 */
async function changedCluster(t: ExecutionContext): Promise<{ dataDir: string; disk: string }> {
  const [dataDir, disk, backup] = [directoryOf(t), directoryOf(t), directoryOf(t)];
  await withCluster({ dataDir }, (cluster) => cluster.set('k', 'old'));
  cpSync(join(dataDir, 'n1'), backup, { recursive: true });
  await withCluster({ dataDir }, async (cluster) => {
    await cluster.replaceNode('n1', { dataDir: disk });
    await cluster.set('k', 'new');
    await cluster.waitForConverged({ timeoutMs: 60_000 });
  });
  cpSync(backup, join(dataDir, 'n1'), { recursive: true });
  return { dataDir, disk };
}

async function printed(t: ExecutionContext, ...words: string[]): Promise<string> {
  const { exitCode, stdout, stderr } = await balsaHere(words);
  t.is(exitCode, 0, `${stdout}${stderr}`);
  return stdout;
}

soak(
  'status, log and get use the current members, including a node in a separate directory',
  async (t) => {
    const { dataDir, disk } = await changedCluster(t);

    const { nodes } = JSON.parse(await printed(t, 'status', '--data-dir', dataDir, '--json'));

    t.deepEqual(
      nodes.map(({ id }) => id),
      ['n2', 'n3', 'n4'],
    );
    t.regex(await printed(t, 'log', 'inspect', join(dataDir, 'n2')), /joint: n1 n2 n3 to n2 n3 n4/);
    t.regex(await printed(t, 'get', 'k', '--data-dir', dataDir, ...timeout), /new/);
    rmSync(disk, { recursive: true });
    const { exitCode, stderr } = await balsaHere(['log', 'verify', dataDir]);
    t.is(exitCode, 1);
    t.regex(stderr, /of n4 \(cluster .*\) are missing/);
    await printed(t, 'log', 'rebuild', disk, join(dataDir, 'n2'), join(dataDir, 'n3'));
    t.is(await contentsOf({ dataDir }), 'n2 n3 n4: new');
  },
);

soak(
  'snapshot import can create a new cluster, or with --replace overwrite one whose members changed',
  async (t) => {
    const { dataDir } = await changedCluster(t);
    const [file, other] = [join(directoryOf(t), 'backup'), directoryOf(t)];

    t.regex(
      await printed(t, 'snapshot', 'export', file, '--data-dir', dataDir),
      /includes every acknowledged write/,
    );

    await printed(t, 'snapshot', 'import', file, '--data-dir', other, '--nodes', '1');
    t.is(await contentsOf({ dataDir: other }), 'n1: new');
    await withCluster({ dataDir }, async (cluster) => {
      await cluster.removeNode('n2');
      await cluster.set('k', 'newer');
    });
    const refused = await balsaHere(['snapshot', 'import', file, '--data-dir', dataDir]);
    t.regex(refused.stderr, /already contains data/);
    await printed(t, 'snapshot', 'import', file, '--data-dir', dataDir, '--replace');
    t.is(await contentsOf({ dataDir, size: 3 }), 'n3 n4: new');
  },
);

soak(
  'migrate copies from and to a cluster whose members changed, and --dry-run changes no file',
  async (t) => {
    const { dataDir, disk } = await changedCluster(t);
    const other = directoryOf(t);
    const before = [dataDir, disk].map(filesBelow);

    await printed(t, 'migrate', '--from', dataDir, '--to', other, '--dry-run');

    t.deepEqual([dataDir, disk].map(filesBelow), before);
    await printed(t, 'migrate', '--from', dataDir, '--to', other);
    t.is(await contentsOf({ dataDir: other }), 'n1 n2 n3: new');
    await withCluster({ dataDir: other }, (cluster) => cluster.set('k', 'back'));
    await printed(t, 'migrate', '--from', other, '--to', dataDir, '--replace');
    t.is(await contentsOf({ dataDir }), 'n2 n3 n4: back');
  },
);

soak(
  "--data-dir with the first initial member's path finds the running cluster, even after that member's removal",
  async (t) => {
    const [a, b, c] = [directoryOf(t), directoryOf(t), directoryOf(t)];
    const options = { nodes: ['a', 'b'], dataDir: { a, b } };
    await withCluster(options, (cluster) => cluster.replaceNode('a', { name: 'c', dataDir: c }));

    await withCluster(options, async (cluster) => {
      await cluster.set('k', 'found');
      await until(() => existsSync(join(a, '.sockets', 'host')));

      t.regex(await printed(t, 'get', 'k', '--data-dir', a, ...timeout), /found/);
      t.regex(await printed(t, 'member', 'list', '--data-dir', a, ...timeout), /^c +voter/m);
    });
  },
);
