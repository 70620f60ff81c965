/**
 * Tests reopening a store with different limits, or from data format 3 (release 0.2.0). Neither may
 * change the effect of a write that is already in the log. Opening a store upgrades its format. The
 * file members.json lists the cluster's nodes.
 */
import { createCluster } from '../../../src/index.ts';
import { balsaHere } from '../../cli/in-process.ts';
import { bytesIn, contentsOf, unpack } from '../../releases/fixtures/stored.ts';
import { directoryOf } from '../../support/directory.ts';
import { soak, test } from '../../support/soak.ts';

const once = (order: number) => ({ once: { session: `order ${order}`, serial: 1 } });

test.serial(
  'the log is replayed under the limits that it was written with, and new limits apply only to later writes @slow',
  async (t) => {
    const dataDir = directoryOf(t);
    let orders = 0;

    for (const limits of [{ sessionsMax: 100 }, { sessionsMax: 2 }, { sessionsMax: 100 }]) {
      await using cluster = await createCluster({ dataDir, threads: 0, ...limits });
      for (let left = 4; left > 0; left -= 1) await cluster.increment('sold', 1, once(++orders));
      const repeat = await cluster.increment('sold', 1, once(orders - 3)).catch(({ code }) => code);
      t.is(repeat, limits.sessionsMax === 2 ? 'RAFT_SESSION_EXPIRED' : orders - 3);
      await cluster.increment('sold', 1, once(++orders));
    }

    await using last = await createCluster({
      dataDir,
      threads: 0,
      sessionTtlMs: 1,
      outstandingMax: 1,
    });
    for (const node of last.nodes) t.is(await last.get('sold', { node }), orders);
  },
);

soak(
  'a lagging node catches up on entries that exceed the current entryBytesMax and logBytesMax',
  async (t) => {
    const dataDir = directoryOf(t);
    const large = 'x'.repeat(200_000);
    {
      await using first = await createCluster({ dataDir, threads: 0 });
      await first.crash('n3', { restart: false });
      for (const key of ['a', 'b', 'c']) await first.set(key, large);
    }
    const low = {
      dataDir,
      threads: 0,
      entryBytesMax: 4_096,
      logBytesMax: 65_536,
      autostart: false,
    };
    for (const id of ['n1', 'n2', 'n3']) {
      // Start each node alone, so that its directory records the low limits.
      await using alone = await createCluster(low);
      await alone.restart(id);
    }

    await using cluster = await createCluster(low);
    await Promise.all([cluster.restart('n1'), cluster.restart('n3')]);
    await cluster.set('d', 1);

    t.is(await cluster.get('c', { node: 'n3' }), large);
    await t.throwsAsync(cluster.set('e', large), { code: 'RAFT_VALUE_TOO_LARGE' });
  },
);

soak(
  'a format 3 log is replayed under its original limits, also on later starts and on a new node',
  async (t) => {
    const { dataDir, expected } = unpack(t, '059256b-limits');
    const before = bytesIn(dataDir);

    t.is((await balsaHere(['get', 'sold', '--data-dir', dataDir])).stdout, `${expected.sold}\n`);
    t.deepEqual(bytesIn(dataDir), before);
    for (const sessionsMax of [1_000, 1]) {
      await using cluster = await createCluster({ dataDir, threads: 0, sessionsMax });
      await cluster.addNode();
      t.deepEqual(await contentsOf(cluster), expected);
      await cluster.waitForConverged();
    }

    // A client process of that release reads this file.
    t.is(JSON.parse(`${bytesIn(dataDir).get('n1/members.json')}`).format, 3);
  },
);

soak('balsa set writes to a closed format 3 directory without needing --upgrade', async (t) => {
  const { dataDir, expected } = unpack(t, '059256b-limits');

  t.is((await balsaHere(['set', 'new', 'key', '--data-dir', dataDir])).stderr, '');

  await using cluster = await createCluster({ dataDir, threads: 0 });
  t.deepEqual(await contentsOf(cluster), { ...expected, new: 'key' });
});

test.serial(
  'an upgrade keeps the node names in members.json, where release 0.2.0 reads them',
  async (t) => {
    const { dataDir, expected } = unpack(t, '059256b-named');

    for (const options of [{}, { nodes: ['east', 'west'] }]) {
      await using cluster = await createCluster({ dataDir, threads: 0, ...options });
      t.deepEqual(await contentsOf(cluster), expected);
    }

    const membershipRecord = JSON.parse(`${bytesIn(dataDir).get('east/members.json')}`);
    t.like(membershipRecord, { format: 3, nodes: ['east', 'west'] });
  },
);
