/** Any limit may change at a restart, and no stored write does. */
import { createCluster } from '../../../src/index.js';
import { balsaHere } from '../../cli/in-process.js';
import { bytesIn, contentsOf, unpack } from '../../releases/fixtures/stored.js';
import { directoryOf } from '../../support/directory.js';
import { soak, test } from '../../support/soak.js';

const once = (order: number) => ({ once: { session: `order ${order}`, serial: 1 } });

test.serial(
  'a log is replayed under its own limits, and new ones count from then on @slow',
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

soak('a node that lags gets entries and a log above the present limits', async (t) => {
  const dataDir = directoryOf(t);
  const large = 'x'.repeat(200_000);
  {
    await using first = await createCluster({ dataDir, threads: 0 });
    await first.crash('n3', { restart: false });
    for (const key of ['a', 'b', 'c']) await first.set(key, large);
  }
  const low = { dataDir, threads: 0, entryBytesMax: 4_096, logBytesMax: 65_536, autostart: false };
  for (const id of ['n1', 'n2', 'n3']) {
    // Each directory comes to record the low limits.
    await using alone = await createCluster(low);
    await alone.restart(id);
  }

  await using cluster = await createCluster(low);
  await Promise.all([cluster.restart('n1'), cluster.restart('n3')]);
  await cluster.set('d', 1);

  t.is(await cluster.get('c', { node: 'n3' }), large);
  await t.throwsAsync(cluster.set('e', large), { code: 'RAFT_VALUE_TOO_LARGE' });
});

soak('a log of format 3 keeps its limits, also for a later start and node', async (t) => {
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

  // A guest of that release reads this file.
  t.is(JSON.parse(`${bytesIn(dataDir).get('n1/members.json')}`).format, 3);
});

soak('a command writes to a closed directory of format 3 without a flag', async (t) => {
  const { dataDir, expected } = unpack(t, '059256b-limits');

  t.is((await balsaHere(['set', 'new', 'key', '--data-dir', dataDir])).stderr, '');

  await using cluster = await createCluster({ dataDir, threads: 0 });
  t.deepEqual(await contentsOf(cluster), { ...expected, new: 'key' });
});

test.serial(
  'an upgrade leaves the names of the nodes where release 0.2.0 reads them',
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
