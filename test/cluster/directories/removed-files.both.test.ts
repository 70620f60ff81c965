/**
 * Tests that a running cluster notices when its files are deleted or moved. The tests use the real
 * file system, where an open file stays writable after it is unlinked.
 */
import { cpSync, readdirSync, renameSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import type { ExecutionContext } from 'ava';
import {
  type Cluster,
  type ClusterOptions,
  createCluster,
  type RaftError,
} from '../../../src/index.ts';
import { directoryOf, removeInUse } from '../../support/directory.ts';
import { soak, test } from '../../support/soak.ts';
import { quiescence } from '../quiescence.ts';

async function start(
  t: ExecutionContext,
  options: ClusterOptions,
): Promise<{ cluster: Cluster; dataDir: string; failed: string[] }> {
  const dataDir = join(directoryOf(t), 'data');
  const cluster = await createCluster({ dataDir, ...options });
  t.teardown(() => cluster.close());
  const failed: string[] = [];
  cluster.on('storage-failed', ({ nodeId, code }) => failed.push(`${nodeId} ${code}`));
  await cluster.set('before', 1);
  return { cluster, dataDir, failed };
}

/** Writes until a write fails. If the cluster never notices, the test times out. */
async function firstFailure(cluster: Cluster): Promise<RaftError> {
  for (;;) {
    const error = await cluster.set('after', 1, { timeoutMs: 1_000 }).catch((found) => found);
    if (error instanceof Error) return error as RaftError;
  }
}

function removeAll(dataDir: string, end: string): void {
  for (const name of readdirSync(dataDir, { recursive: true }) as string[]) {
    if (name.endsWith(end)) rmSync(join(dataDir, name));
  }
}

const removals: readonly (readonly [string, (dataDir: string) => void, ClusterOptions])[] = [
  ['is removed', removeInUse, {}],
  [
    'is renamed',
    (dataDir) => renameSync(dataDir, `${dataDir}-old`),
    { threads: 0, syncPolicy: 'none' },
  ],
  [
    'is replaced by a copy',
    (dataDir) => {
      renameSync(dataDir, `${dataDir}-old`);
      const filter = (path: string): boolean => !/holder|\.sockets/.test(path);
      cpSync(`${dataDir}-old`, dataDir, { recursive: true, filter });
    },
    { threads: 1, syncPolicy: 'interval' },
  ],
  ['loses its logs', (dataDir) => removeAll(dataDir, '.wal'), { syncPolicy: 'none' }],
  ['loses its identity files', (dataDir) => removeAll(dataDir, '.json'), { threads: 1 }],
];

for (const [what, remove, options] of removals) {
  soak(
    `if a running cluster's dataDir ${what}, every node stops with RAFT_STORAGE_LOST`,
    async (t) => {
      const { cluster, dataDir, failed } = await start(t, options);

      remove(dataDir);
      await firstFailure(cluster);
      await cluster.close();

      t.deepEqual(
        failed.sort(),
        ['n1', 'n2', 'n3'].map((id) => `${id} RAFT_STORAGE_LOST`),
      );
    },
  );
}

test.serial(
  'a node whose snapshot file is deleted stops with RAFT_STORAGE_LOST @slow',
  async (t) => {
    const sizes = { size: 1, entryBytesMax: 4096, checkpointBytes: 4096 };
    const { cluster, dataDir, failed } = await start(t, sizes);
    while (!readdirSync(join(dataDir, 'n1')).some((name) => name.endsWith('.snapshot'))) {
      await cluster.set('filler', 'x'.repeat(500));
    }

    removeAll(dataDir, '.snapshot');
    await firstFailure(cluster);
    await cluster.close();

    t.deepEqual(failed, ['n1 RAFT_STORAGE_LOST']);
  },
);

soak('a node whose directory is deleted stops, while the others keep serving', async (t) => {
  const { cluster, dataDir, failed } = await start(t, {});
  const leader = await cluster.waitForLeader();

  removeInUse(join(dataDir, leader));
  while (failed.length === 0) await cluster.increment('count', 1);
  await cluster.set('after', 2);

  t.deepEqual(failed, [`${leader} RAFT_STORAGE_LOST`]);
});

for (const threads of [3, 1, 0]) {
  soak(
    `deleting the dataDir just before close() is still reported (threads: ${threads})`,
    async (t) => {
      const { cluster, dataDir, failed } = await start(t, { threads });

      removeInUse(dataDir);
      await cluster.close();

      t.is(failed.length, 3);
    },
  );

  soak(
    `if the dataDir is moved while the cluster is idle, the next write fails with an unknown outcome (threads: ${threads})`,
    async (t) => {
      const { cluster, dataDir } = await start(t, { threads });
      await quiescence(cluster);

      renameSync(dataDir, `${dataDir}-old`);
      const error = await t.throwsAsync<RaftError>(cluster.set('after', 1));

      t.is(error.details['outcome'], 'unknown');
    },
  );
}
