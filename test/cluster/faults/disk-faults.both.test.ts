/**
 * Tests `cluster.disk()`, which injects I/O errors, a full disk or stalls into a node's disk.
 * "Pitfall N" refers to a row of the table in docs/internals/mutation-tests.md.
 */
import { ManagedChild } from '../../../src/actor/supervisor/child.ts';
import { connect, createCluster, type RaftError } from '../../../src/index.ts';
import { directoryOf } from '../../support/directory.ts';
import { soak, test } from '../../support/soak.ts';

for (const [name, faults, code] of [
  ['EIO', { errorChance: 1 }, 'EIO'],
  ['a full disk', { fullChance: 1 }, 'ENOSPC'],
] as const) {
  soak(
    `a leader whose disk fails with ${name} stops, and no acknowledged write is lost (pitfall 39)`,
    async (t) => {
      await using cluster = await createCluster({ dataDir: directoryOf(t) });
      const leader = await cluster.waitForLeader();
      await cluster.set('before', 1);
      const failed = cluster.once('storage-failed');

      await cluster.disk(leader, faults);
      // The old leader leaves this write's outcome unknown, so the client retries on the next one.
      await cluster.set('after', 2);

      const { nodeId, message } = await failed;
      t.is(nodeId, leader);
      t.true(message.includes(code), message);
      t.not(await cluster.waitForLeader(), leader);
      t.deepEqual(await cluster.getMany(['before', 'after']), [1, 2]);

      await cluster.restart(leader);
      const { index } = await cluster.set('again', 3);
      await cluster.waitForApplied(index, { nodes: cluster.nodes });
      t.truthy((await cluster.waitForConverged()).digest);
    },
  );
}

test.serial(
  'disk() resolves even if the injected fault crashes the node before the call returns @slow',
  async (t) => {
    await using cluster = await createCluster({ dataDir: directoryOf(t), size: 1 });
    await cluster.set('before', 1);
    const { prototype } = ManagedChild;
    const { call } = prototype;
    const down = cluster.once('node-down');
    // Delay the call's response until after the node has gone down.
    prototype.call = async function (...request) {
      prototype.call = call;
      await call.apply(this, request);
      const write = cluster.set('after', 2, { timeoutMs: 86_400_000 });
      await t.throwsAsync(write, { code: 'RAFT_NO_QUORUM' });
      await down;
      return call.apply(this, request);
    };

    t.deepEqual(await cluster.disk('n1', { errorChance: 1 }), ['n1']);

    await t.throwsAsync(cluster.disk('n1', {}), { code: 'RAFT_NODE_DOWN' });
  },
);

soak(
  'a leader whose disk stalls is replaced, even though it can still send heartbeats (pitfall 39)',
  async (t) => {
    await using cluster = await createCluster({ dataDir: directoryOf(t) });
    const stalled = await cluster.waitForLeader();
    // Use this node's own term, because a second election at startup may already have raised the
    // cluster's.
    const { currentTerm } = cluster.status().nodes.find(({ id }) => id === stalled) ?? {};

    await cluster.disk(stalled, { stallChance: 1, stallMs: 60_000 });
    const write = cluster.set('k', 1);

    const among = cluster.nodes.filter((id) => id !== stalled);
    await cluster.waitForLeader({ afterTerm: currentTerm, among });
    await write;
    t.is(await cluster.get('k'), 1);
  },
);

soak(
  'with all disks full, calls fail promptly with RAFT_NO_QUORUM, and all data is there after the nodes restart',
  async (t) => {
    const dataDir = directoryOf(t);
    await using cluster = await createCluster({ dataDir });
    await cluster.set('before', 1);
    const failed: string[] = [];
    cluster.on('storage-failed', ({ message }) => failed.push(message));

    await cluster.disk(cluster.nodes, { fullChance: 1 });
    // The calls must fail early, long before this timeout.
    const day = { timeoutMs: 86_400_000 };
    const write = await t.throwsAsync(() => cluster.set('during', 2, day));

    // The last node may never write, because alone it neither casts nor requests a vote.
    t.true(failed.length >= 2);
    for (const message of failed) t.regex(message, /ENOSPC: no space left on device/);
    // The disks may have failed before, when the nodes prepared their logs.
    const { code, details } = write as RaftError;
    t.is(code, 'RAFT_NO_QUORUM');
    const read = await t.throwsAsync(() => cluster.get('before', day), { code: 'RAFT_NO_QUORUM' });
    t.regex(read?.message ?? '', /ENOSPC: no space left on device/);
    t.like(read, { details: { outcome: 'rejected' }, cause: { code: 'RAFT_STORAGE_FAILED' } });
    await using other = await connect(await cluster.port());
    const late = await t.throwsAsync(() => other.set('late', 1, day), { code: 'RAFT_NO_QUORUM' });
    t.like(late, { details: { outcome: 'rejected' } });
    const codes = cluster.status().nodes.flatMap(({ failure }) => failure?.code ?? []);
    t.deepEqual([...new Set(codes)], ['RAFT_STORAGE_FAILED']);
    await cluster.restart(cluster.nodes);
    t.is(await cluster.get('before', { timeoutMs: 30_000 }), 1);
    t.is(await other.get('late', { timeoutMs: 30_000 }), undefined);
    const possible = details.outcome === 'rejected' ? [undefined] : [undefined, 2];
    t.true(possible.includes((await cluster.get('during')) as number | undefined));
    await cluster.close();
  },
);

test.serial('disk() fails with RAFT_INVALID_OPTION on an in-memory cluster', async (t) => {
  await using cluster = await createCluster({ threads: 0 });

  const attempt = (): Promise<unknown> => cluster.disk('n1', { errorChance: 1 });

  await t.throwsAsync(attempt, { code: 'RAFT_INVALID_OPTION' });
});

soak('two concurrent restarts bring back a node whose disk has failed', async (t) => {
  await using cluster = await createCluster({ dataDir: directoryOf(t) });
  const down = cluster.once('node-down');
  await cluster.disk('n1', { fullChance: 1 });
  await cluster.set('k', 1);
  await down;

  await Promise.all([cluster.restart('n1'), cluster.restart('n1')]);

  t.is(await cluster.get('k', { node: 'n1' }), 1);
});
