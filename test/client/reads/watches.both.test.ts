/**
 * Tests that watches survive crashes and network faults, that a slow watch cannot retain unlimited
 * history (old revisions), and that a finished watch leaves no state behind. Nodes normally keep
 * `historyBytes` of history, and up to `historyBytesMax` for a watch that lags. A watch is pinned
 * if its `node` option names the node to use.
 */
import type { RevisionChanges } from '../../../src/api/store.ts';
import { soak, test } from '../../support/soak.ts';
import { kibi, mebi, Simulated } from '../simulated.ts';

const short = { historyBytes: 64 * kibi, historyBytesMax: 512 * kibi };
const range = (count: number): number[] => Array.from({ length: count }, (_, at) => at);

async function valuesOf(watch: AsyncIterator<RevisionChanges>, count: number): Promise<unknown[]> {
  const values: unknown[] = [];
  while (values.length < count) {
    const { changes }: RevisionChanges = (await watch.next()).value;
    for (const { value } of changes) values.push(value);
  }
  return values;
}

soak(
  'a watch that is being read receives all of a burst that is larger than historyBytes',
  async (t) => {
    using cluster = new Simulated({ historyBytes: 64 * kibi });
    const values = valuesOf(cluster.reader.watch({ prefix: 'item/' }), 12);

    const sets = range(12).map((at) => cluster.writer.set(`item/${at}`, 'v'.repeat(300_000)));
    await cluster.run(Promise.all(sets));

    t.is((await cluster.run(values)).length, 12);
  },
);

soak(
  'an unread watch misses nothing despite heavy writes to other keys and restarts of all nodes',
  async (t) => {
    using cluster = new Simulated(short);
    const watch = cluster.reader.watch('config');

    await cluster.run(cluster.writer.set('config', 1));
    for (const ids of [[cluster.leaderId], ['n1', 'n2', 'n3']]) {
      await cluster.churn('other', 2 * mebi);
      cluster.restart(ids);
    }
    await cluster.run(cluster.writer.set('config', 2));

    t.deepEqual(await cluster.run(valuesOf(watch, 2)), [1, 2]);
  },
);

for (const next of ['the same node', 'another node']) {
  soak(
    `while a client's thread is blocked and ${next} becomes the leader, only its watch on a busy key fails with RAFT_COMPACTED`,
    async (t) => {
      using cluster = new Simulated(short);
      await cluster.run(cluster.writer.set('start', 1));
      const { leaderId } = cluster;
      const [quiet, busy] = [cluster.reader.watch('quiet'), cluster.reader.watch('busy')];
      await cluster.pass(100);

      cluster.clients[0]?.stall();
      await cluster.churn('busy', 4 * mebi);
      cluster.restart([leaderId]);
      await cluster.churn('busy', 2 * mebi);
      const heir = next === 'the same node' ? leaderId : leaderId === 'n1' ? 'n2' : 'n1';
      cluster.transferLeadership(heir);
      await cluster.pass(1_000);
      await cluster.run(cluster.writer.set('quiet', 1));
      t.true(cluster.historyBytes < mebi);
      t.is(cluster.leaderId, heir);
      cluster.clients[0]?.resume();

      t.deepEqual(await cluster.run(valuesOf(quiet, 1)), [1]);
      await t.throwsAsync(cluster.run(valuesOf(busy, 1_000)), { code: 'RAFT_COMPACTED' });
    },
  );
}

test('a watch that lags beyond historyBytesMax fails with RAFT_COMPACTED, while other watches continue @slow', async (t) => {
  using cluster = new Simulated(short);
  const [unread, rare] = [cluster.reader.watch('busy'), cluster.reader.watch('rare')];
  const values = valuesOf(cluster.reader.watch('busy'), 64);

  await cluster.run(cluster.writer.set('rare', 1));
  await cluster.churn('busy', 4 * mebi);

  t.is((await cluster.run(values)).length, 64);
  t.deepEqual(await valuesOf(rare, 1), [1]);
  await t.throwsAsync(unread.next(), { code: 'RAFT_COMPACTED' });
  t.true((await unread.next()).done);
});

soak(
  'a revision larger than historyBytesMax is delivered whole, even if the node crashes partway',
  async (t) => {
    using cluster = new Simulated(short);
    const name = (at: number): string => `item/${`${at}`.padStart(200, '0')}`;
    for (const part of range(10)) {
      await cluster.run(
        cluster.writer.setMany(range(2_000).map((at) => [name(10 * at + part), 1])),
      );
    }
    const next = cluster.reader.watch({ prefix: 'item/' }).next();
    await cluster.pass(100);

    // The stalled client gets only the parts that the node sends without an acknowledgment.
    cluster.clients[0]?.stall();
    await cluster.run(cluster.writer.delete({ prefix: 'item/' }));
    await cluster.pass(100);
    cluster.reader.turn();
    cluster.crash([cluster.leaderId]);
    cluster.clients[0]?.resume();

    const { changes }: RevisionChanges = (await cluster.run(next)).value;
    t.is(changes.length, 20_000);
    t.true(changes.every(({ key }, at) => key === name(at)));
  },
);

soak(
  'a watch receives each change exactly once while messages are lost, duplicated and reordered',
  async (t) => {
    for (const seed of range(5)) {
      using cluster = new Simulated(short, { seed });
      await cluster.run(cluster.writer.set('start', 1));
      const faults = { lossRate: 0.2, duplicateRate: 0.2, reorderRate: 0.2 };
      cluster.link({ between: { from: 'clients', to: 'nodes', bothWays: true }, ...faults });

      const seen: Promise<unknown[]>[] = [];
      for (const at of range(60)) {
        if (at % 10 === 0) seen.push(valuesOf(cluster.reader.watch('n'), 60 - at));
        if (at % 25 === 24) cluster.restart([cluster.leaderId]);
        await cluster.run(cluster.writer.set('n', at));
        await cluster.pass(10);
      }

      const expected = range(6).map((at) => range(60).slice(10 * at));
      t.deepEqual(await cluster.run(Promise.all(seen)), expected, `seed ${seed}`);
    }
  },
);

test('a watch switches away from an unresponsive node', async (t) => {
  using cluster = new Simulated();
  await cluster.run(cluster.writer.set('k', 0));
  const watch = cluster.reader.watch('k');
  await cluster.pass(100);

  cluster.link({ between: [{ source: cluster.leaderId, destination: 'client 1' }], lossRate: 1 });
  await cluster.run(cluster.writer.set('k', 1));

  t.deepEqual(await cluster.run(valuesOf(watch, 1)), [1]);
});

test('a watch opened before any leader was known ends up served by the current leader', async (t) => {
  using cluster = new Simulated();
  const watch = cluster.reader.watch('k');
  await cluster.run(cluster.writer.set('k', 1));
  cluster.transferLeadership('n3');
  await cluster.pass(1_000);

  const serving = cluster.nodes.filter(({ booted }) => booted?.replica.watches.isServing);

  t.deepEqual(
    serving.map(({ id }) => id),
    ['n3'],
  );
  t.deepEqual(await valuesOf(watch, 1), [1]);
});

test('a watch pinned to a follower continues after that follower installs a snapshot @slow', async (t) => {
  const log = { entryBytesMax: 136 * kibi, logBytesMax: 2 * mebi, checkpointBytes: 256 * kibi };
  // A quarter of a snapshot is for the history, and the watch needs all that is written here.
  using cluster = new Simulated({}, { ...log, keptResponseBytes: 16 * mebi });
  await cluster.run(cluster.writer.set('k', 0));
  const node = cluster.leaderId === 'n1' ? 'n2' : 'n1';
  const booted = cluster.nodes.find(({ id }) => id === node)?.booted;
  const before = booted?.machine.records;
  const watch = cluster.reader.watch('k', { node });
  const cut = cluster.partition({ kind: 'isolate', nodes: node }, {});

  await cluster.churn('other', 3 * mebi);
  await cluster.run(cluster.writer.set('k', 1));
  cut[Symbol.dispose]();

  t.deepEqual(await cluster.run(valuesOf(watch, 1)), [1]);
  t.true(booted?.machine.records !== before);
});

test('a watch leaves no state in the client or any node, however it terminates @slow', async (t) => {
  using cluster = new Simulated(short);
  const { revision } = await cluster.run(cluster.writer.set('k', 1));
  await cluster.run(cluster.writer.compact(revision));
  const controller = new AbortController();
  const { signal } = controller;
  const returned = range(600).map((at) => cluster.reader.watch({ prefix: `${at}/` }));
  const aborted = range(600).map((at) => cluster.reader.watch(`${at}`, { signal }).next());
  const late = range(600).map((at) => cluster.reader.watch(`${at}`, { since: 0 }).next());
  cluster.writer.watch({});
  const ends = Promise.allSettled([...aborted, ...late]);
  await cluster.pass(200);
  t.deepEqual(cluster.rows, [1_203, 1_203, 1_203]);

  controller.abort();
  for (const watch of returned) await watch.return?.();
  cluster.clients[1]?.exit();
  await cluster.pass(200);

  t.true((await ends).every(({ status }) => status === 'rejected'));
  t.deepEqual([cluster.reader.counters.readers, ...cluster.rows], [0, 0, 0, 0]);
  await cluster.pass(20_000);
  const { deliveries } = cluster;
  await cluster.pass(20_000);
  t.is(cluster.deliveries, deliveries, 'the cluster rests');
});
