/**
 * Tests how the client carries out `move()`, which renames the first keys under a prefix, on a real
 * etcd. It reads the keys, and then renames them in one request, which is limited in size and to
 * 128 operations. test/api/suite/move.ts tests the guarantees of `move()` itself.
 */
import { openEtcdStore } from '../../src/etcd/store.ts';
import { codeOf } from '../api/suite/stage.ts';
import { etcdOfFile, quickEtcd, urlOf, withEtcd } from './members.ts';
import { Relay } from './relay.ts';

const etcd = etcdOfFile(quickEtcd);

async function open(t, options = {}, url?: string) {
  const all = { requestTimeoutMs: 60_000, prefix: `${t.title}/`, ...options };
  const store = await openEtcdStore(url ?? urlOf(await etcd()), all);
  t.teardown(() => store.close());
  return store;
}

async function fill(store, count: number): Promise<void> {
  for (let at = 0; at < count; at += 100) {
    await store.setMany(Array.from({ length: 100 }, (_, n) => [`a/${10_000 + at + n}`, at + n]));
  }
}

const take = (store, limit: number) => store.atomic().move({ prefix: 'a/', limit }, 'b/').commit();

withEtcd('move() includes a key that was created between its read and its commit', async (t) => {
  const relay = await Relay.before(t, (await etcd()).addresses);
  const [store, other] = [await open(t, {}, relay.url), await open(t)];
  await other.setMany(Object.entries({ 'a/2': 2, 'a/3': 3 }));
  void relay.next(/Txn/, async (exchange) => {
    const pass = await exchange.delay();
    await other.set('a/1', 1);
    pass();
  });

  t.like(await take(store, 1), { moved: [{ key: 'b/1' }], hasMore: true });
});

withEtcd('with exactlyOnce, a move that a proxy sends twice is applied once', async (t) => {
  const relay = await Relay.before(t, (await etcd()).addresses);
  const store = await open(t, { exactlyOnce: true }, relay.url);
  await store.setMany(Object.entries({ 'a/1': 1, 'a/2': 2 }));
  void relay.next(/Txn/, (exchange) => exchange.passTwice());

  t.like(await take(store, 1), { moved: [{ key: 'b/1' }], hasMore: true });
  t.is(await store.count({ prefix: 'a/' }), 1);
});

withEtcd(
  'repeated moves read a long range in windows, and miss no key at the window boundaries',
  async (t) => {
    const store = await open(t);
    await fill(store, 2_200);
    const { readPage } = store;
    const counted: number[] = [];
    store.readPage = async (query, call) => {
      const page = await readPage.call(store, query, call);
      counted.push(page.count);
      return page;
    };

    const values = [];
    for (let hasMore = true; hasMore;) {
      const result = await take(store, 37);
      values.push(...result.moved.map(({ value }) => value));
      hasMore = result.hasMore;
    }

    t.deepEqual(values, [...Array(2_200).keys()]);
    t.is(counted.filter((count) => count > 1_000).length, 4);
  },
);

withEtcd(
  'move() takes only as many keys as fit in the request alongside its other operations',
  async (t) => {
    const store = await open(t, { exactlyOnce: true });
    await fill(store, 100);
    const beside = (count: number) =>
      Array.from({ length: count }, (_, at) => `c/${at}`)
        .reduce((write, key) => write.check({ key }).delete(key), store.atomic())
        .move({ prefix: 'a/', limit: 100 }, 'b/')
        .commit();

    t.is((await beside(0)).moved.length, 62);
    t.is((await beside(123)).moved.length, 1);
    t.is(await codeOf(() => beside(124)), 'RAFT_INVALID_OPTION');
  },
);

withEtcd(
  'move() leaves space in the request for keepTtl checks and for large values',
  async (t) => {
    const store = await open(t);
    await fill(store, 200);
    const keys = Array.from({ length: 9 }, (_, at) => `kept/${at}`);
    for (const key of keys) await store.set(key, 0, { ttlMs: 60_000 });
    await store.setMany(keys.map((key) => [`long/${key}`, 'x'.repeat(20_000)]));

    const kept = await keys
      .reduce((write, key) => write.set(key, 1, { keepTtl: true }), store.atomic())
      .move({ prefix: 'a/', limit: 100 }, 'b/')
      .commit();
    const write = store.atomic().set('report', 'x'.repeat(1_500_000));
    const long = await write.move({ prefix: 'long/', limit: 9 }, 'b/').commit();

    t.is(kept.moved.length, 58);
    t.true((await store.ttl('kept/0')) > 0);
    t.like(long, { succeeded: true, hasMore: true });
  },
);
