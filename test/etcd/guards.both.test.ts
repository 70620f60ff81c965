/**
 * Tests conditional writes on a real etcd. A condition that etcd can evaluate takes one request,
 * and a range that a transaction has read takes one comparison per key. etcd allows 128 comparisons
 * per request, of which the `exactlyOnce` and `once` options each use one. With the `exactlyOnce` option,
 * the store detects duplicate requests.
 */
import { loadEnvironment } from '../../src/etcd/environment.ts';
import { resolveEtcdOptions } from '../../src/etcd/options.ts';
import { EtcdStore, openEtcdStore } from '../../src/etcd/store.ts';
import { codeOf } from '../api/suite/stage.ts';
import { etcdOfFile, quickEtcd, soakWithEtcd, urlOf, withEtcd } from './members.ts';
import { Relay } from './relay.ts';

const etcd = etcdOfFile(quickEtcd);
const long = { ttlMs: 600_000 };
const large = 'x'.repeat(4_000);

async function open(t, options = {}, url?: string) {
  const all = { requestTimeoutMs: 60_000, prefix: `${t.title}/`, ...options };
  const store = await openEtcdStore(url ?? urlOf(await etcd()), all);
  t.teardown(() => store.close());
  return store;
}

async function behindRelay(t, options = {}) {
  const relay = await Relay.before(t, (await etcd()).addresses);
  return { relay, store: await open(t, options, relay.url) };
}

/**
 * A store whose background timers never fire, so each request belongs to a call. Otherwise it would
 * check its leases with a Txn after 2 s, and look for a restore of etcd with a Range after 30 s.
 */
async function withoutBackground(t, options) {
  const relay = await Relay.before(t, (await etcd()).addresses);
  const { clock: real, ...environment } = await loadEnvironment();
  const clock = {
    nowMs: () => real.nowMs(),
    setTimer: (delayMs, callback, how) =>
      real.setTimer(delayMs, how?.keepsAlive === false ? () => {} : callback, how),
  };
  const all = resolveEtcdOptions({ requestTimeoutMs: 60_000, prefix: `${t.title}/`, ...options });
  const store = new EtcdStore({ ...environment, clock }, [relay.address], all);
  t.teardown(() => store.close());
  return { relay, store };
}

/** Writes that succeed if `a` equals `large` and has a TTL, and whether `a` keeps a TTL. */
const writes = {
  expire: [(store, options) => store.expire('a', long.ttlMs, options), true],
  persist: [(store, options) => store.persist('a', options), false],
  keepTtl: [(store, options) => store.set('a', large, { ...options, keepTtl: true }), true],
  ifPresent: [(store, options) => store.set('a', large, { ...options, ifPresent: true }), false],
  cas: [(store, options) => store.cas('a', large, large, { ...options, ...long }), true],
  casKeeps: [(store, options) => store.cas('a', large, large, { ...options, keepTtl: true }), true],
} as const;

for (const exactlyOnce of [false, true]) {
  const register = exactlyOnce ? soakWithEtcd : withEtcd;
  register(
    `a conditional write takes one request, with no read first (exactlyOnce: ${exactlyOnce})`,
    async (t) => {
      const { relay, store } = await withoutBackground(t, { exactlyOnce });

      for (const [name, [write, hasTtl]] of Object.entries(writes)) {
        for (const options of [{}, { once: name }]) {
          const { revision } = await store.set('a', large, long);
          const [{ length }, bytes] = [relay.methods, relay.responseBytes];

          const result = await write(store, options);

          const methods = relay.methods.slice(length).filter((one) => !one.startsWith('Lease'));
          t.deepEqual([result.succeeded ?? result, methods], [true, ['Txn']], name);
          t.true(relay.responseBytes - bytes < large.length);
          const entry = await store.entry('a');
          t.deepEqual([entry.value, entry.revision], [large, revision + 1], name);
          t.is(entry.leaseId !== undefined, hasTtl, name);
        }
      }
    },
  );
}

withEtcd(
  'keepTtl writes nothing if one of its keys is deleted while the write is in flight',
  async (t) => {
    const [{ relay, store }, other] = [await behindRelay(t), await open(t)];
    await other.setMany(Object.entries({ gone: 0, kept: 0 }), long);
    void relay.next(/Txn/, async (exchange) => {
      const pass = await exchange.delay();
      await other.delete('gone');
      pass();
    });

    const result = await store.setMany(Object.entries({ gone: 1, kept: 1 }), { keepTtl: true });

    t.false(result.succeeded);
    t.deepEqual(await store.getMany(['gone', 'kept']), [undefined, 0]);
  },
);

soakWithEtcd(
  'with exactlyOnce, a conditional write that a proxy sends twice is applied once',
  async (t) => {
    const { relay, store } = await behindRelay(t, { exactlyOnce: true });

    for (const [name, [write]] of Object.entries(writes)) {
      const { revision } = await store.set('a', large, long);
      void relay.next(/Txn/, (exchange) => exchange.passTwice());

      const result = await write(store, {});

      t.true(result.succeeded ?? result, name);
      t.is((await store.entry('a')).revision, revision + 1, name);
    }
  },
);

const meanwhile = {
  'a new key': [(other) => other.set('k/c', 1), 2],
  'a changed key': [(other) => other.set('k/a', 2), 2],
  'a deleted key': [(other) => other.delete('k/a'), 2],
  'a new lock': [(other) => other.lock('k'), 1],
  'a key of another prefix': [(_, neighbour) => neighbour.set('k/c', 1), 1],
} as const;

withEtcd(
  'a transaction is retried if a range that it read changes just before etcd commits it',
  async (t) => {
    const [{ relay, store }, other] = [await behindRelay(t), await open(t)];
    const neighbour = await open(t, { prefix: `${t.title}0` });

    for (const [name, [change, expected]] of Object.entries(meanwhile)) {
      await store.setMany(Object.entries({ 'k/a': 1, 'k/b': 1 }));
      void relay.next(/Txn/, async (exchange) => {
        const pass = await exchange.delay();
        await change(other, neighbour);
        pass();
      });
      let runs = 0;

      await store.transaction(async (tx) => {
        runs += 1;
        tx.set('count', await tx.count({ gte: 'k' }));
      });

      t.deepEqual(
        [runs, await store.get('count')],
        [expected, await store.count({ gte: 'k' })],
        name,
      );
    }
  },
);

soakWithEtcd(
  'a transaction that writes can read 127 keys of a range, or 125 with exactlyOnce and once',
  async (t) => {
    const { relay, store } = await behindRelay(t, { exactlyOnce: false });
    const patient = await open(t);
    const keys = Array.from({ length: 128 }, (_, at) => `n${at}`);
    await store.setMany(keys.map((key) => [key, 0]));
    await store.lock('n1');
    const add = (limit: number) => async (tx) => {
      for await (const key of tx.keys({ prefix: 'n', limit })) tx.set(key, (await tx.get(key)) + 1);
    };
    const { length } = relay.methods;
    const count = async (tx) => tx.set('count', await tx.count({ prefix: 'n' }));

    await t.throwsAsync(store.transaction(count), {
      code: 'RAFT_INVALID_OPTION',
      message: /for etcd\. .* at least 129 checks .* the limit is 128/,
    });

    t.false(relay.methods.slice(length).includes('Txn'));
    t.is(await codeOf(() => store.transaction(add(128))), 'RAFT_INVALID_OPTION');
    t.is(await codeOf(() => store.transaction(add(127))), 'done');
    t.is(
      await codeOf(() => patient.transaction(add(126), { once: { key: 'a', fingerprint: null } })),
      'RAFT_INVALID_OPTION',
    );
    t.is(
      await codeOf(() => patient.transaction(add(125), { once: { key: 'a', fingerprint: null } })),
      'done',
    );
    t.is(await store.transaction((tx) => tx.count()), 128);
    t.is(await store.get('n0'), 2);
  },
);

soakWithEtcd('a range needs one more check for each reserved prefix that it skips', async (t) => {
  const store = await open(t);
  await store.setMany(Array.from({ length: 125 }, (_, at) => [`k${at}`, 0]));
  // This range skips `keyv/` and `keyv6/`.
  const count = async (tx) => tx.set('count', await tx.count({ prefix: 'k' }));

  await t.throwsAsync(store.transaction(count), { code: 'RAFT_INVALID_OPTION' });
  await store.delete('k0');
  await store.transaction(count);

  t.is(await store.get('count'), 124);
});
