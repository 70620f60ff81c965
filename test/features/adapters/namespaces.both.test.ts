/**
 * Tests that the rate limiter, Keyv, unstorage and Level need a namespace, and that the name in the
 * error finds the store keys that balsa 0.8.0 wrote without one.
 */
import { rateLimit } from 'express-rate-limit';
import { Keyv, KeyvBridgeAdapter } from 'keyv';
import { RateLimitStore } from '../../../src/features/adapters/express-rate-limit.ts';
import { KeyvStore } from '../../../src/features/adapters/keyv.ts';
import { BalsaLevel } from '../../../src/features/adapters/level/index.ts';
import { jsonToValue, valueToJson, whenOpen } from '../../../src/features/adapters/namespace.ts';
import { balsaDriver } from '../../../src/features/adapters/unstorage/index.ts';
import { keyvOf } from './keyv-versions.ts';
import { hourMs, listOf, onEachStore, soakOnEachStore } from './stores.ts';

const unnamed = {
  code: 'RAFT_INVALID_OPTION',
  message: /needs a 'namespace'.*namespace: '\w+' }\)\. To keep the data.*namespace: 'default'/,
};
const missingNames = [{}, { namespace: undefined }, { namespace: '' }, { namespace: null }];

/** Each function creates an adapter, and returns a function that increments a number in it. */
const kinds: Record<string, (store, options?: object) => () => Promise<number>> = {
  'express-rate-limit'(store, options) {
    const counts = new RateLimitStore(store, options);
    rateLimit({ store: counts, windowMs: hourMs });
    return async () => (await counts.increment('ann')).totalHits;
  },
  unstorage(store, options) {
    const { getItem, setItem } = balsaDriver({ store, ...options });
    return async () => {
      await setItem('n', `${Number(await getItem('n')) + 1}`);
      return Number(await getItem('n'));
    };
  },
  level(store, options) {
    const db = new BalsaLevel(store, options);
    return async () => {
      await db.put('n', `${Number((await db.get('n')) ?? 0) + 1}`);
      return Number(await db.get('n'));
    };
  },
};

onEachStore('the first adapter without a namespace is already rejected', async (t, store) => {
  for (const create of Object.values(kinds)) {
    for (const options of [undefined, ...missingNames]) {
      t.throws(() => create(store, options), unnamed);
    }
  }
  t.throws(() => balsaDriver({ dataDir: ':memory:' }), unnamed);
});

onEachStore('adapters share their data only within a namespace', async (t, store) => {
  for (const [kind, create] of Object.entries(kinds)) {
    const all = ['default', 'a', 'a', 'default', 'b'].map((namespace) => {
      return create(store, { namespace });
    });
    const counts: number[] = [];

    for (const increment of all) counts.push(await increment());

    t.deepEqual(counts, [1, 1, 2, 2, 1], kind);
    t.not(await store.count({ prefix: `${kind}/default/` }), 0, kind);
  }
});

onEachStore('rate limiters with different windows need separate adapters', async (t, store) => {
  const [minute, hour] = [60_000, hourMs].map((windowMs) => {
    const counts = new RateLimitStore(store, { namespace: 'api' });
    rateLimit({ windowMs, store: counts });
    return counts;
  });
  const logger = { error() {}, warn() {} };

  t.throws(() => rateLimit({ windowMs: 1_000, store: minute, logger }), {
    code: 'RAFT_INVALID_OPTION',
    message: /separate RateLimitStore/,
  });
  await minute.increment('ann');
  t.like(await hour.increment('ann'), { totalHits: 1 });
});

for (const major of [5, 6]) {
  const onStores = major === 6 ? onEachStore : soakOnEachStore;

  onStores(`the constructor of Keyv ${major} throws without a namespace`, async (t, store) => {
    const Version = await keyvOf(t, major);

    for (const options of missingNames) {
      t.throws(() => new Version({ store: new KeyvStore(store), ...options }), unnamed);
    }
  });

  onStores(`Keyv ${major} finds its unnamed entries with 'default'`, async (t, store) => {
    const Version = await keyvOf(t, major);
    const storeKey = major === 6 ? 'keyv6//7' : 'keyv/keyv/keyv:7';
    const { codec } = await whenOpen(store);
    await store.set(storeKey, jsonToValue('{"value":"ann"}', codec));
    const users = new Version({ store: new KeyvStore(store, { namespace: 'default' }) });
    const products = new Version({ store: new KeyvStore(store), namespace: 'products' });

    await products.set('7', 'tea');
    await products.clear();

    t.is(await users.get('7'), 'ann');
    await users.set('7', 'bob');
    t.deepEqual(await listOf(store.keys({ prefix: storeKey.replace(/\/.*/, '/') })), [storeKey]);
    t.regex(valueToJson(await store.get(storeKey), codec), /bob/);
  });
}

onEachStore('Keyv cannot lose its namespace, or hide it behind a bridge', async (t, store) => {
  const keyv = new Keyv(new KeyvStore(store), { namespace: 'pages' });

  t.throws(() => Object.assign(keyv, { namespace: undefined }), unnamed);
  t.throws(() => new KeyvBridgeAdapter(new KeyvStore(store)), unnamed);
  t.is(keyv.store.namespace, 'pages');
});

onEachStore('a KeyvStore without Keyv rejects every call until it is named', async (t, store) => {
  const adapter = new KeyvStore(store);
  const calls = [
    () => adapter.get('k'),
    () => adapter.getMany(['k']),
    () => adapter.has('k'),
    () => adapter.set('k', 'v'),
    () => adapter.setMany([{ key: 'k', value: 'v' }]),
    () => adapter.delete('k'),
    () => adapter.clear(),
    () => listOf(adapter.iterator()),
  ];

  for (const call of calls) await t.throwsAsync(call, unnamed);
  adapter.namespace = 'pages';
  for (const call of calls) await t.notThrowsAsync(call);
});

onEachStore("the only namespace that KeyvStore itself accepts is 'default'", async (t, store) => {
  for (const namespace of [null, '', 'pages']) {
    t.throws(() => new KeyvStore(store, { namespace }), {
      code: 'RAFT_INVALID_OPTION',
      message: /Pass any other name to Keyv itself/,
    });
  }
});
