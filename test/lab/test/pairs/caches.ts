/**
 * Provides pairs of buggy and correct programs that cache values, and must never keep a stale one.
 */
import assert from 'node:assert/strict';
import { setTimeout as sleep } from 'node:timers/promises';
import { currentRevision, hourMs, ignoreOutage, type Pair, persist, repeatOn } from './pair.ts';

const open = ({ openCache }, store) => openCache(store, 'c', { bytesMax: 2 ** 20, ttlMs: hourMs });

const readThrough = (store, cache, key) => cache.getOrLoad(key, () => store.get(key));

const writeAndInvalidate = (store, cache, key, value) =>
  store.transaction(async (tx) => {
    tx.set(key, value);
    await cache.delete(key, { tx });
  });

/** One client reads a price three times while another changes it. */
async function changePrice(sim, { read, write }, balsa) {
  await sim.cluster.set('price', 10);
  const shop = sim.run('shop', async (store) => {
    const cache = open(balsa, store);
    for (let visit = 0; visit < 3; visit += 1)
      await read(store, cache, 'price').then(() => sleep(30));
    return cache;
  });
  const admin = sim.run('admin', async (store) => {
    await sleep(50);
    await write(store, open(balsa, store), 'price', 12);
  });
  const [cache] = await Promise.all([shop, admin]);
  const price = await sim.run('shop', (store) => read(store, cache, 'price'));
  assert.equal(price, 12, 'The cache keeps the old price.');
}

const staleRefill: Pair = {
  name: 'a slow reader fills the cache after the invalidation',
  source: 'https://github.com/logto-io/logto/pull/9428',
  options: { retry: true },
  symptom: /cache keeps the old price/,
  test: (sim, read, balsa) => changePrice(sim, { read, write: writeAndInvalidate }, balsa),
  async wrong(store, cache, key) {
    const cached = await cache.get(key);
    if (cached !== undefined) return cached;
    const value = await store.get(key);
    await cache.set(key, value);
    return value;
  },
  correct: readThrough,
};

const earlyInvalidation: Pair = {
  name: 'the cache is invalidated before the data changes',
  source: 'https://github.com/duomark/epocxy/issues/43',
  options: { retry: true },
  symptom: /cache keeps the old price/,
  test: (sim, write, balsa) => changePrice(sim, { read: readThrough, write }, balsa),
  async wrong(store, cache, key, value) {
    await cache.delete(key);
    await store.set(key, value);
  },
  correct: writeAndInvalidate,
};

const swallowedInvalidation: Pair = {
  name: 'a revocation succeeds although its invalidation failed',
  source: 'https://github.com/elizaOS/eliza/pull/13461',
  symptom: /revoked key is still accepted/,
  async test(sim, invalidate, balsa) {
    const keys = ['key/1', 'key/2', 'key/3'];
    await sim.cluster.setMany(keys.map((key) => [key, 'valid']));
    await sim.run('api', async (store) => {
      const cache = open(balsa, store);
      const stateOf = (key) => persist(() => readThrough(store, cache, key));
      for (const key of keys) await stateOf(key);
      await persist(() => store.set('key/2', 'revoked'));
      await invalidate(cache, 'key/2');
      const states = [];
      for (const key of keys) states.push(await stateOf(key));
      assert.deepEqual(states, ['valid', 'revoked', 'valid'], 'A revoked key is still accepted.');
    });
  },
  wrong: (cache, key) => cache.delete(key).catch(ignoreOutage),
  correct: (cache, key) => persist(() => cache.delete(key)),
};

async function purgeTag(target) {
  for (const key of (await target.get('tag/product')) ?? []) await target.delete(key);
  await target.delete('tag/product');
}

const lostTag: Pair = {
  name: 'purging a tag also drops the entries that were tagged in the meantime',
  source: 'https://github.com/spiritix/lada-cache/pull/124',
  options: { retry: true },
  symptom: /page survived the purge/,
  async test(sim, purge) {
    const render = (store, key) =>
      store.transaction(async (tx) => {
        const [product, tagged = []] = await tx.getMany(['product', 'tag/product']);
        tx.set(key, product);
        tx.set('tag/product', [...tagged, key]);
      });
    const edit = (name) => (store) => store.set('product', name).then(() => purge(store));
    await sim.cluster.set('product', 'tea');
    await render(sim.cluster, 'page/home');
    await Promise.all([
      sim.run('admin', edit('green tea')),
      sim.run('web', (store) => sleep(25).then(() => render(store, 'page/search'))),
    ]);
    await sim.run('admin', edit('black tea'));
    assert.equal(await sim.cluster.count({ prefix: 'page/' }), 0, 'A page survived the purge.');
  },
  wrong: purgeTag,
  correct: (store) => store.transaction(purgeTag),
};

const overtakenLoad: Pair = {
  name: 'a local cache stores a value whose invalidation arrived during the load',
  source: 'https://github.com/redis/lettuce/issues/3481',
  options: { retry: true },
  symptom: /local cache keeps the old role/,
  async test(sim, mayStore) {
    await sim.cluster.set('role/ann', 'admin');
    const server = sim.run('server', async (store) => {
      const local = { user: undefined, invalidations: 0 };
      async function user() {
        if (local.user) return local.user;
        const before = local.invalidations;
        const loaded = { role: await store.get('role/ann'), theme: await store.get('theme/ann') };
        if (mayStore(before, local.invalidations)) local.user = loaded;
        return loaded;
      }
      // The role changes only once, so the listener stops after that change.
      const listener = repeatOn('RAFT_COMPACTED', async () => {
        const since = await currentRevision(store);
        if ((await store.get('role/ann')) === 'admin') {
          for await (const _ of store.watch('role/ann', { since })) break;
        }
        Object.assign(local, { user: undefined, invalidations: local.invalidations + 1 });
      });
      await Promise.all([listener, sleep(20).then(user)]);
      assert.equal((await user()).role, 'guest', 'The local cache keeps the old role.');
    });
    const admin = sim.run('admin', (store) => sleep(50).then(() => store.set('role/ann', 'guest')));
    await Promise.all([server, admin]);
  },
  wrong: () => true,
  correct: (before, after) => before === after,
};

export const caches = [
  staleRefill,
  earlyInvalidation,
  swallowedInvalidation,
  lostTag,
  overtakenLoad,
];
