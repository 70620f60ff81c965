/** A closed store takes about as much of the disk as its data. */
import { readdirSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { createCluster } from '../../../src/index.js';
import { openFileStorage } from '../../../src/storage/index.js';
import { directoryOf } from '../../directory.js';
import { soak, test } from '../../soak.js';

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

soak('one key takes a few MiB after many writes, and the store goes on from there', async (t) => {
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
});

soak('an emptied store gives its room back when it closes', async (t) => {
  const dataDir = directoryOf(t);
  {
    await using cluster = await createCluster({ dataDir, ...patient });
    await churn(cluster, (at) => `key ${at}`);
    await cluster.delete({ prefix: '' });
    await cluster.waitForConverged();
  }

  t.true(mibsOf(dataDir) <= 8, `${mibsOf(dataDir)} MiB`);
});

soak('the only voter keeps its older snapshot', async (t) => {
  const dataDir = directoryOf(t);
  {
    await using cluster = await createCluster({ dataDir, size: 1, ...patient });
    await churn(cluster);
  }

  t.is(filesOf(dataDir, '.snapshot').length, 2);
  t.deepEqual(filesOf(dataDir, 'next.wal'), []);
});

soak(
  'a cluster that lacks a node keeps its older snapshots, and the log for that node',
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
