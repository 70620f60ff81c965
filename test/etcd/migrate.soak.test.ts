/** Tests `balsa migrate` to and from a real etcd, with store options and keys that have a TTL. */
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { createCluster, openStore } from '../../src/index.ts';
import { balsaHere } from '../cli/in-process.ts';
import { directoryOf } from '../support/directory.ts';
import { etcdOfFile, shortLeasesEnd, urlOf, withEtcd } from './members.ts';
import { Relay } from './relay.ts';

const etcd = etcdOfFile();

withEtcd(
  'migrating a store to etcd and back preserves its keys and their remaining TTLs',
  async (t) => {
    const url = urlOf(await etcd());
    const directory = directoryOf(t);
    const [from, back, options] = ['from', 'back', 'options.json'].map((name) => {
      return join(directory, name);
    }) as [string, string, string];
    const entries = Array.from({ length: 1_000 }, (_, at) => [`key ${at}`, { at }] as const);
    {
      await using store = await openStore({ dataDir: from, size: 1 });
      await store.setMany(entries);
      await store.set('leased', 1, { ttlMs: 500_000 });
      await store.set('large', 'x'.repeat(400_000));
    }
    writeFileSync(options, JSON.stringify({ prefix: 'app/' }));

    const there = await balsaHere([
      ...['migrate', '--from', from, '--to', url, '--to-options', options],
    ]);

    t.is(there.exitCode, 0, there.stderr);
    t.regex(there.stdout, /1,002 keys at .*\n.*1,002 keys set, 0 deleted.*\n.*\nVerified/);
    await using store = await openStore(url, { prefix: 'app/' });
    t.is(await store.count(), 1_002);
    t.deepEqual(
      await store.getMany(entries.map(([key]) => key)),
      entries.map(([, value]) => value),
    );
    await store.set('short', 1, { ttlMs: 100_000 });

    const again = await balsaHere([
      ...['migrate', '--from', url, '--from-options', options, '--to', back],
    ]);

    t.is(again.exitCode, 0, again.stderr);
    await using cluster = await createCluster({ dataDir: back });
    t.is(await cluster.count(), 1_003);
    const leases = await cluster.leases(await cluster.waitForLeader());
    const timeOf = async (key: string): Promise<number> => {
      return leases.get((await cluster.entry(key))?.leaseId ?? '') ?? 0;
    };
    const [long, short] = [await timeOf('leased'), await timeOf('short')];
    // etcd counts in whole seconds, and each of the two migrations rounds up.
    t.true(long > 102_000 && long <= 502_000, `${long}`);
    t.true(short > 0 && short <= 102_000, `${short}`);
  },
);

withEtcd(
  "a stalled migration succeeds even if a key's lease expires before the key is written",
  async (t) => {
    const members = await etcd();
    const from = join(directoryOf(t), 'options.json');
    const to = join(directoryOf(t), 'options.json');
    writeFileSync(from, JSON.stringify({ prefix: 'stalled/from/' }));
    writeFileSync(to, JSON.stringify({ prefix: 'stalled/to/', requestTimeoutMs: 60_000 }));
    const relay = await Relay.before(t, members.addresses);
    await using source = await openStore(urlOf(members), { prefix: 'stalled/from/' });
    await source.set('lasting', 1);
    await source.set('code', 2, { ttlMs: 2_000 });
    // Hold the write until the lease of its first attempt has expired.
    let ending: Promise<void> | undefined;
    relay.handler = async (one) => {
      if (one.method !== 'Txn') return one.pass();
      ending ??= shortLeasesEnd(members);
      const pass = await one.delay();
      await ending;
      return pass();
    };

    const { exitCode, stderr } = await balsaHere([
      ...['migrate', '--from', urlOf(members), '--from-options', from],
      ...['--to', relay.url, '--to-options', to],
    ]);

    t.is(exitCode, 0, stderr);
    await using target = await openStore(urlOf(members), { prefix: 'stalled/to/' });
    t.is(await target.get('lasting'), 1);
  },
);
