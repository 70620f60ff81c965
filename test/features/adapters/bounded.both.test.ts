/**
 * Tests the adapters for the storage libraries Keyv and unstorage with the `bytesMax` option, which
 * stores their entries in a size-limited cache. The cache splits a large value into several keys,
 * called chunks.
 */

import { KeyvStore } from '../../../src/features/adapters/keyv.ts';
import { balsaDriver } from '../../../src/features/adapters/unstorage/index.ts';
import { openCache } from '../../../src/features/cache/index.ts';
import { openStore, type Store } from '../../../src/index.ts';
import { soak, test } from '../../support/soak.ts';
import { until } from '../../support/until.ts';
import { allKeys, countAll, deleteAll } from '../../support/whole-store.ts';
import { allDeleted, keyvOf, keyvOn, onEachKeyv } from './keyv-versions.ts';
import {
  freezeWallClock,
  hourMs,
  listOf,
  nestedNamespaces,
  oddKeys,
  onEachStore,
  soakOnEachStore,
} from './stores.ts';

const bytesMax = 2 ** 23;
const options = { size: 1, threads: 0, requestTimeoutMs: 60_000 };
const refused = { code: 'RAFT_INVALID_OPTION' };

/** The last key is long enough for the cache to hash it, although the store would accept it. */
const keys = [...oddKeys.filter(Boolean), 'y'.repeat(200), 'y'.repeat(201)];

onEachKeyv(
  'with bytesMax, any key can be read, listed and deleted',
  async (t, { store, major, open }) => {
    const keyv = open({ useKeyPrefix: false }, { bytesMax });
    const name = major === 6 ? 'balsa:keyv6:' : 'balsa:keyv:keyv';
    const entries = [...keys.map((key) => [key, key]), ['large', 'é'.repeat(300_000)]];

    await keyv.setMany(entries.map(([key, value]) => ({ key, value })));

    t.deepEqual((await listOf(keyv.iterator())).sort(), entries.toSorted());
    t.like(await openCache(store, name, { bytesMax }).stats(), {
      entries: entries.length,
      hits: 0,
    });
    t.deepEqual(await keyv.get([...keys, 'absent']), [...keys, undefined]);
    t.deepEqual(
      [await keyv.has('large'), await keyv.deleteMany(keys)],
      [true, allDeleted(major, keys)],
    );
    t.deepEqual([await keyv.delete('large'), await keyv.delete('large')], [true, false]);
    t.deepEqual(await listOf(keyv.iterator()), []);
  },
  soakOnEachStore,
);

soakOnEachStore('with bytesMax, unstorage lists, clears and watches any key', async (t, store) => {
  const driver = balsaDriver({
    store: Promise.resolve(store),
    namespace: 'default',
    bytesMax,
    timeoutMs: 60_000,
  });
  t.teardown(driver.dispose);
  const [below, beside] = [keys.map((key) => `a:${key}`), keys.map((key) => `${key}:b`)];
  const [long, large] = [beside.at(-1), Buffer.alloc(600_000, 'ÿ')];
  const events = { update: [], remove: [] };
  await driver.setItems(below.map((key) => ({ key, value: key })));
  await driver.watch((event, key) => events[event].push(key));

  await driver.setItems(beside.slice(0, -1).map((key) => ({ key, value: key })));
  await driver.setItemRaw(long, large);

  t.true(large.equals(await driver.getItemRaw(long)));
  t.deepEqual(
    await driver.getItems(below.map((key) => ({ key }))),
    below.map((key) => ({ key, value: key })),
  );
  t.deepEqual((await driver.getKeys('a')).sort(), below.toSorted());
  for (const key of keys) t.deepEqual(await driver.getKeys(key), [`${key}:b`]);
  await driver.clear('a');
  t.deepEqual((await driver.getKeys()).sort(), beside.toSorted());
  await driver.clear();
  await until(() => events.remove.length === 2 * keys.length);
  t.deepEqual(events.update.sort(), beside.toSorted());
  t.deepEqual(events.remove.sort(), [...below, ...beside].sort());
});

onEachStore('with bytesMax, an entry expires after its TTL @slow', async (t, store) => {
  const pass = freezeWallClock(t);
  const adapter = new KeyvStore(store, { namespace: 'default', bytesMax });
  const driver = balsaDriver({ store, namespace: 'default', bytesMax, ttl: 3_600 });
  await Promise.all([adapter.set('ends', 'v', hourMs), adapter.set('stays', 'v', 1e300)]);
  await Promise.all([driver.setItem('ends', 'v'), driver.setItem('stays', 'v', { ttl: 0 })]);
  const mtime = new Date(Date.now());

  pass(hourMs - 1);
  t.deepEqual([await adapter.has('ends'), await driver.getMeta('ends')], [true, { mtime, ttl: 1 }]);
  pass(1);

  t.deepEqual([await adapter.has('ends'), await driver.hasItem('ends')], [false, false]);
  t.deepEqual(await listOf(adapter.iterator()), [['stays', 'v']]);
  t.deepEqual([await driver.getKeys(), await adapter.delete('ends')], [['stays'], false]);
});

onEachKeyv(
  'adding or removing bytesMax between deployments never makes a stale entry reappear @slow',
  async (t, { store, open }) => {
    const deployments = [
      (bound?: number) => open({}, { bytesMax: bound }),
      (bound?: number) => {
        const { getItem, setItem, removeItem, clear } = balsaDriver({
          store,
          namespace: 'default',
          bytesMax: bound,
        });
        const get = async (key: string) => (await getItem(key)) ?? undefined;
        return { get, set: setItem, delete: removeItem, clear };
      },
    ];

    for (const deploy of deployments) {
      const read = (bound?: number) =>
        Promise.all(['set', 'deleted', 'kept'].map((key) => deploy(bound).get(key)));
      const [first, second] = [deploy(), deploy(bytesMax)];
      for (const key of ['set', 'deleted', 'kept']) await first.set(key, 'first');
      await Promise.all([second.set('set', 'second'), second.delete('deleted')]);
      t.deepEqual(await read(bytesMax), ['second', undefined, undefined]);
      t.deepEqual(await read(), [undefined, undefined, 'first']);

      await deploy().delete('set');
      t.deepEqual([await deploy(bytesMax).get('set'), await countAll(store)], [undefined, 1]);

      for (const clearing of [first, second]) {
        await Promise.all([first.set('plain', 'v'), second.set('cached', 'v')]);
        await clearing.clear();
        // Reporting cache hits may recreate the cache's state key.
        const left = (await listOf(allKeys(store))).filter((key) => !key.endsWith('/state'));
        t.deepEqual(left, []);
      }
      await deleteAll(store);
    }
  },
);

test.serial(
  'two adapters share one size limit, and a watch receives the evictions @slow',
  async (t) => {
    await using store = await openStore(options);
    const [one, other] = [0, 1].map(() =>
      balsaDriver({ store, namespace: 'default', bytesMax: 32_768 }),
    );
    t.teardown(one.dispose);
    const present = new Set<string>();
    await one.watch((event, key) => present[event === 'update' ? 'add' : 'delete'](key));
    const usedBytes = () => store.status().nodes[0].storeBytes;

    for (let at = 0; at < 60; at += 1)
      await (at % 2 ? one : other).setItem(`${at}`, 'x'.repeat(2_000));

    const listed = await other.getKeys();
    t.true(listed.includes('59') && listed.length > 4, `${listed}`);
    await until(() => usedBytes() > 0);
    t.true(usedBytes() <= 32_768, `${usedBytes()}`);
    await until(() => `${[...present].sort()}` === `${listed}`);
  },
);

test.serial('a value that is too large for the size limit removes the old value', async (t) => {
  await using store = await openStore(options);
  const adapter = new KeyvStore(store, { namespace: 'default', bytesMax: 32_768 });
  const driver = balsaDriver({ store, namespace: 'default', bytesMax: 32_768 });
  const large = 'x'.repeat(9_000);
  await Promise.all([adapter.set('k', 'old'), driver.setItem('k', 'old')]);

  const results = [await adapter.set('k', large), await driver.setItem('k', large)];

  t.deepEqual(results, [false, undefined]);
  t.deepEqual([await adapter.get('k'), await driver.getItem('k')], [undefined, null]);
  const writes = [large, 'small'].map((value, at) => ({ key: `${at}`, value }));
  t.deepEqual(await adapter.setMany(writes), [false, true]);
});

test.serial('an invalid bytesMax is rejected immediately', (t) => {
  const store = new Promise<Store>(() => {});

  for (const bound of [0, 1_023, 2_000.5, '4096', Number.POSITIVE_INFINITY, true]) {
    t.throws(() => new KeyvStore(store, { namespace: 'default', bytesMax: bound }), refused);
    t.throws(() => balsaDriver({ store, namespace: 'default', bytesMax: bound }), refused);
  }
  t.throws(() => new KeyvStore(store, { bytesMax, namespace: 'pages' }), refused);
});

for (const major of [5, 6]) {
  soak(
    `with bytesMax, each namespace of Keyv ${major} and of unstorage has a separate cache`,
    async (t) => {
      await using store = await openStore(options);
      const long = ['a', 'b'].map((end) => '/'.repeat(127) + end);
      const namespaces = [...nestedNamespaces, ...long];
      const open = await keyvOn(t, store, major);
      const keyvs = [undefined, ...namespaces].map((namespace) =>
        open({ namespace, useKeyPrefix: false }, { bytesMax }),
      );
      const drivers = namespaces.map((namespace) => balsaDriver({ store, namespace, bytesMax }));
      await Promise.all(keyvs.map((keyv, at) => keyv.set('k', at)));
      await Promise.all(drivers.map((driver, at) => driver.setItem('k', `${at}`)));

      for (const [at, keyv] of keyvs.entries()) {
        t.deepEqual(await listOf(keyv.iterator()), [['k', at]]);
        await keyv.clear();
      }
      for (const [at, driver] of drivers.entries()) {
        t.is(await driver.getItem('k'), `${at}`);
        await driver.clear();
      }
    },
  );
}

soak(
  "two Keyv 5 instances that share an adapter with bytesMax each use their own namespace's cache",
  async (t) => {
    await using store = await openStore(options);
    const [Keyv, open] = [await keyvOf(t, 5), await keyvOn(t, store, 5)];
    const adapter = new KeyvStore(store, { namespace: 'default', bytesMax });
    const shared = ['a', 'b'].map((namespace) => new Keyv(adapter, { namespace }));

    for (const keyv of shared) await keyv.set('k', keyv.namespace);

    for (const namespace of ['a', 'b']) {
      t.is(await open({ namespace }, { bytesMax }).get('k'), namespace);
    }
  },
);

soak('a large item that has lost one of its chunks is treated as missing', async (t) => {
  await using store = await openStore(options);
  const driver = balsaDriver({ store, namespace: 'default', bytesMax });
  await Promise.all([driver.setItem('large', 'x'.repeat(600_000)), driver.setItem('small', 'x')]);
  const [chunk] = await listOf(store.keys({ prefix: 'balsa-cache/v1/balsa:unstorage:default/c/' }));

  await store.delete(chunk);

  t.deepEqual([await driver.getKeys(), await driver.hasItem('large')], [['small'], false]);
});
