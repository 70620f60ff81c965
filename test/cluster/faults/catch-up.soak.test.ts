/**
 * Tests that a node which is behind the start of the leader's log catches up from a snapshot (§7).
 * Snapshots include the client sessions, which detect repeated writes. "Pitfall N" refers to a row
 * of the table in docs/internals/mutation-tests.md.
 */
import { readdirSync } from 'node:fs';
import { join } from 'node:path';
import test from 'ava';
import { createCluster } from '../../../src/index.ts';
import { directoryOf } from '../../support/directory.ts';

const small = { entryBytesMax: 64 * 1024, logBytesMax: 2 ** 21, checkpointBytes: 128 * 1024 };

for (const kind of ['memory', 'disk'] as const) {
  test.serial(
    `a node that was down while the log was compacted catches up while the others serve (${kind})`,
    async (t) => {
      const durability = kind === 'disk' ? { dataDir: directoryOf(t) } : {};
      await using cluster = await createCluster({ ...small, ...durability });
      const leader = await cluster.waitForLeader();
      const away = cluster.nodes.find((id) => id !== leader) as string;
      await cluster.set('before', 1);
      await cluster.crash(away, { restart: false });

      // Write 8 MiB through logs that hold at most 2 MiB.
      const value = new Uint8Array(8000);
      for (let at = 0; at < 1_000; at += 10) {
        const keys = Array.from({ length: 10 }, (_, next) => `k${(at + next) % 40}`);
        await Promise.all(keys.map((key) => cluster.set(key, value)));
      }
      const status = cluster.status().nodes.find(({ id }) => id === leader);
      t.true((status?.firstLogIndex ?? 0) > 10, 'the log of the leader begins later');
      t.true((status?.logBytes ?? 0) < small.logBytesMax);

      await cluster.restart(away);
      const { index } = await cluster.set('after', 2);
      await cluster.waitForApplied(index, { nodes: cluster.nodes });

      t.truthy((await cluster.waitForConverged()).digest);
      t.deepEqual(await cluster.getMany(['before', 'after']), [1, 2]);
    },
  );
}

// A node that already has keys reads the snapshot back from disk, through an I/O queue if it shares
// its thread.
for (const threads of [0, 1, 3]) {
  test.serial(
    `an isolated node replaces its old keys with the leader's snapshot (threads: ${threads})`,
    async (t) => {
      await using cluster = await createCluster({ ...small, dataDir: directoryOf(t), threads });
      await cluster.set('before', 1);
      await cluster.waitForConverged();
      cluster.isolate(cluster.nodes.find((id) => id !== cluster.leaderId));
      const value = new Uint8Array(30_000);
      for (let at = 0; at < 150; at += 1) await cluster.set(`k${at % 5}`, value);
      await cluster.delete('before');

      cluster.heal();

      t.like(await cluster.waitForConverged(), { keys: 5 });
      t.is((await cluster.metrics()).restarts, 0);
    },
  );
}

test.serial(
  'after a restart from snapshots, which include the sessions, a repeated write is not applied again (pitfall 25)',
  async (t) => {
    const dataDir = directoryOf(t);
    const options = { ...small, dataDir };
    const once = { session: 'importer', serial: 1 };
    {
      await using cluster = await createCluster(options);
      await cluster.increment('counter', 1, { once });
      const value = new Uint8Array(8000);
      for (let at = 0; at < 300; at += 1) await cluster.set(`k${at % 20}`, value);
      await cluster.waitForConverged();
    }
    // The log is compacted, so every node reads its sessions from a snapshot.
    for (const node of readdirSync(dataDir)) {
      const snapshots = readdirSync(join(dataDir, node)).filter((name) =>
        name.endsWith('.snapshot'),
      );
      t.true(snapshots.length > 0, node);
    }

    await using cluster = await createCluster(options);

    t.is(await cluster.increment('counter', 1, { once }), 1);
    t.truthy((await cluster.waitForConverged()).digest);
    t.is(await cluster.get('counter'), 1);
  },
);
