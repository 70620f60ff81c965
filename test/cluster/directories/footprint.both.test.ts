/**
 * Tests that a closed or idle store uses little more disk space than its data, and that a small
 * store keeps a short log. The log is stored in segment files (*.wal).
 */
import { readdirSync, statSync, truncateSync } from 'node:fs';
import { basename, join } from 'node:path';
import { createCluster } from '../../../src/index.ts';
import { openFileStorage } from '../../../src/storage/index.ts';
import { directoryOf } from '../../support/directory.ts';
import { soak, test } from '../../support/soak.ts';
import { until } from '../../support/until.ts';

const mib = 2 ** 20;
const patient = { requestTimeoutMs: 600_000, checkpointBytes: 4 * mib };

function filesOf(directory: string, ending = ''): string[] {
  const names = readdirSync(directory, { recursive: true, encoding: 'utf8' });
  return names.filter((name) => name.endsWith(ending));
}

function mibsOf(directory: string): number {
  const sizes = filesOf(directory).map((name) => statSync(join(directory, name)));
  return sizes.reduce((sum, one) => sum + (one.isFile() ? one.size : 0), 0) / mib;
}

/** Writes 10 MB. */
async function churn(cluster, keyOf = (_: number) => 'status'): Promise<void> {
  for (let at = 0; at < 100; at += 1) await cluster.set(keyOf(at), String(at).padEnd(100_000));
}

soak(
  'after 10 MB of writes to one key, the closed store uses at most 8 MiB and reopens normally',
  async (t) => {
    const dataDir = directoryOf(t);
    {
      await using cluster = await createCluster({ dataDir, threads: 1, ...patient });
      await churn(cluster);
      await cluster.waitForConverged();
    }
    t.true(mibsOf(dataDir) <= 8, `${mibsOf(dataDir)} MiB`);

    await using cluster = await createCluster({ dataDir, threads: 1, ...patient });
    t.is(await cluster.get('status'), '99'.padEnd(100_000));
    const longest = new Uint8Array(2 ** 19 - 1);
    await cluster.set('longer than the segment', longest);
    t.deepEqual(await cluster.get('longer than the segment'), longest);
  },
);

soak('an emptied store frees its disk space when it closes', async (t) => {
  const dataDir = directoryOf(t);
  {
    await using cluster = await createCluster({ dataDir, ...patient });
    await churn(cluster, (at) => `key ${at}`);
    await cluster.delete({ prefix: '' });
    await cluster.waitForConverged();
  }

  t.true(mibsOf(dataDir) <= 8, `${mibsOf(dataDir)} MiB`);
});

soak('a single-node store keeps its previous snapshot as a fallback when it closes', async (t) => {
  const dataDir = directoryOf(t);
  {
    await using cluster = await createCluster({ dataDir, size: 1, ...patient });
    await churn(cluster);
  }

  t.is(filesOf(dataDir, '.snapshot').length, 2);
  t.deepEqual(filesOf(dataDir, 'next.wal'), []);
});

soak(
  'a cluster that closes with a node down keeps its older snapshots and the log that the node needs',
  async (t) => {
    const dataDir = directoryOf(t);
    {
      await using cluster = await createCluster({ dataDir, ...patient });
      await cluster.crash('n3', { restart: false });
      await churn(cluster);
    }

    t.is(filesOf(join(dataDir, 'n1'), '.snapshot').length, 2);
    t.deepEqual(filesOf(join(dataDir, 'n1'), '01.wal'), ['0000000001.wal']);
  },
);

test('a node that closes before its first entry keeps its first segment', (t) => {
  const directory = directoryOf(t);
  const storage = openFileStorage({ directory, directoryId: 7 });

  storage.shrink?.({ keepsFallback: false });
  storage.close();

  t.deepEqual(filesOf(directory, '.wal'), ['0000000001.wal']);
});

const lone = { size: 1, threads: 0, syncPolicy: 'none' } as const;

function savedIndexOf(directory: string): number {
  return Math.max(
    0,
    ...filesOf(directory, '.snapshot').map((name) => parseInt(basename(name), 10)),
  );
}

soak(
  'a tiny store takes snapshots early and uses small segments, so a restart replays few entries',
  async (t) => {
    const dataDir = directoryOf(t);
    await using cluster = await createCluster({ dataDir, ...lone });

    for (let at = 0; at < 12_000; at += 1) await cluster.increment(`key/${at % 50}`);

    t.true(savedIndexOf(dataDir) > 9_000, `saved up to ${savedIndexOf(dataDir)}`);
    const lengths = filesOf(dataDir, '.wal').map((name) => statSync(join(dataDir, name)).size);
    t.true(Math.max(...lengths) <= mib, `${lengths}`);
  },
);

soak(
  'with an explicit checkpointBytes, a tiny store takes no snapshot before reaching it',
  async (t) => {
    const dataDir = directoryOf(t);
    await using cluster = await createCluster({ dataDir, ...lone, checkpointBytes: 16 * mib });

    for (let at = 0; at < 4_000; at += 1) await cluster.increment('key');

    t.is(savedIndexOf(dataDir), 0);
  },
);

soak(
  'if a burst of writes comes right after a snapshot, the nodes take another snapshot once they are idle',
  async (t) => {
    const dataDir = directoryOf(t);
    await using cluster = await createCluster({ dataDir, threads: 0 });
    const savedByAll = () =>
      Math.min(...['n1', 'n2', 'n3'].map((id) => savedIndexOf(join(dataDir, id))));
    const burst = () => Promise.all(Array.from({ length: 20_000 }, () => cluster.set('key', 1)));
    await burst();
    await until(() => savedByAll() > 0);
    const first = savedByAll();

    await burst();

    await t.notThrowsAsync(until(() => savedByAll() > first));
  },
);

soak(
  "an idle store shrinks its log, and still reopens if every node's newest snapshot is damaged",
  async (t) => {
    const dataDir = directoryOf(t);
    await using cluster = await createCluster({ dataDir, requestTimeoutMs: 600_000 });
    const nodes = ['n1', 'n2', 'n3'];
    const logMibsOf = (id: string): number =>
      filesOf(join(dataDir, id), '.wal')
        .map((name) => statSync(join(dataDir, id, name), { throwIfNoEntry: false })?.size ?? 0)
        .reduce((sum, size) => sum + size / mib, 0);
    for (let round = 0; round < 4; round += 1) await churn(cluster);
    await cluster.waitForConverged();
    t.true(nodes.some((id) => logMibsOf(id) > 8));

    await until(() => nodes.every((id) => logMibsOf(id) < 8));

    for (const id of nodes) await cluster.crash(id, { restart: false });
    await cluster.close();
    for (const id of nodes) {
      const snapshots = filesOf(join(dataDir, id), '.snapshot').sort();
      // The crash may have come just before a third snapshot was deleted.
      t.true(snapshots.length >= 2);
      truncateSync(join(dataDir, id, snapshots.at(-1)), 100);
    }
    await using reopened = await createCluster({ dataDir, requestTimeoutMs: 600_000 });
    t.is(await reopened.get('status'), '99'.padEnd(100_000));
  },
);
