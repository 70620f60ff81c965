/**
 * Tests that watches on a real cluster survive the loss of a leader, and stop when it closes. A
 * watch is pinned to a node if its `node` option makes it read only from that node.
 */
import test from 'ava';
import { type Cluster, connect, createCluster, type RevisionChanges } from '../../../src/index.ts';

const quick = {
  electionTimeout: { minMs: 100, maxMs: 200 },
  heartbeatMs: 30,
  requestTimeoutMs: 60_000,
};

/** Collects a watch's values, up to and including `last`. */
async function valuesOf(watch: AsyncIterable<RevisionChanges>, last: number): Promise<unknown[]> {
  const values: unknown[] = [];
  for await (const { changes } of watch) {
    values.push(...changes.map(({ value }) => value));
    if (values.at(-1) === last) break;
  }
  return values;
}

test.serial(
  'a watch continues without gaps or duplicates, whatever happens to leaders',
  async (t) => {
    await using cluster = await createCluster(quick);
    await using client = await connect(await cluster.port());
    const faults: readonly ((cluster: Cluster) => Promise<unknown>)[] = [
      async () => cluster.crash(await cluster.waitForLeader()),
      async () => cluster.isolate(await cluster.waitForLeader()),
      async () => cluster.heal(),
      () => cluster.restart('all'),
    ];
    const last = 25 * faults.length;
    const seen = Promise.all([cluster, client].map((store) => valuesOf(store.watch('n'), last)));

    for (let n = 1; n <= last; n += 1) {
      if (n % 25 === 5) await faults[Math.floor(n / 25)]?.(cluster);
      await client.set('n', n);
    }

    const all = Array.from({ length: last }, (_, at) => at + 1);
    t.deepEqual(await seen, [all, all]);
  },
);

test.serial(
  "a watch on an idle key survives the compaction of other keys' history, and leader crashes",
  async (t) => {
    await using cluster = await createCluster(quick);
    const first = cluster.watch('quiet').next();
    const values = valuesOf(cluster.watch('busy'), 100);

    // The two watches share their requests, so each response advances both.
    for (let n = 1; n < 100; n += 1) await cluster.set('busy', new Uint8Array(100_000));
    await cluster.set('busy', 100);
    t.is((await values).length, 100);
    for (let n = 1; n < 100; n += 1) await cluster.set('other', new Uint8Array(100_000));
    await cluster.crash(await cluster.waitForLeader());
    const { revision } = await cluster.set('quiet', 1);

    t.is((await first).value.revision, revision);
    const second = cluster.watch('quiet').next();
    await cluster.compact((await cluster.set('other', 1)).revision);
    await cluster.set('other', 2);
    await cluster.restart('all');
    await cluster.crash(await cluster.waitForLeader());
    await cluster.set('quiet', 2);
    t.is((await second).value.changes[0].value, 2);
  },
);

test.serial('closing a cluster terminates all of its active watches', async (t) => {
  const cluster = await createCluster({ ...quick, name: 'closing' });
  const [client, handle] = [
    await connect(await cluster.port()),
    await connect({ name: 'closing' }),
  ];
  await cluster.set('n', 0);
  const { revision: since } = await cluster.set('n', 1);
  const watches = [cluster, client, handle].flatMap((store) => [
    // One watch is partly read, one is waiting for a change, and one was never read.
    store.watch('n', { since: since - 2 }),
    store.watch('n'),
    store.watch('n'),
  ]);
  const first = await Promise.all(watches.filter((_, at) => at % 3 === 0).map((one) => one.next()));
  t.true(first.every(({ value }) => value.changes[0].value === 0));
  const waiting = watches.filter((_, at) => at % 3 === 1).map((one) => one.next());
  const ended = waiting.map((next) => t.throwsAsync(next, { code: 'RAFT_STOPPED' }));

  await cluster.close();

  await Promise.all(ended);
  for (const watch of watches.filter((_, at) => at % 3 === 2)) {
    await t.throwsAsync(watch.next(), { code: 'RAFT_STOPPED' });
  }
  for (const watch of watches) await watch.return?.();
});

test.serial(
  'a watch pinned to an isolated node receives a change only after that node has caught up',
  async (t) => {
    await using cluster = await createCluster(quick);
    await cluster.set('n', 0);
    cluster.isolate('n3');
    const atNode = valuesOf(cluster.watch('n', { node: 'n3' }), 1);
    const atLeader = valuesOf(cluster.watch('n'), 2);

    await cluster.set('n', 1);
    await cluster.set('n', 2);

    t.deepEqual(await Promise.race([atNode, atLeader]), [1, 2]);
    cluster.heal();
    t.deepEqual(await atNode, [1]);
  },
);

test.serial('a watch pinned to a node terminates when that node dies', async (t) => {
  await using cluster = await createCluster(quick);
  const next = cluster.watch('n', { node: 'n3' }).next();
  const ended = t.throwsAsync(next, { code: 'RAFT_NODE_DOWN' });

  await cluster.crash('n3', { restart: false });

  await ended;
});
