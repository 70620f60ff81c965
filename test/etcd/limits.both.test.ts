/**
 * Tests the writes that a real etcd rejects permanently: those that exceed its limit of 128
 * operations, and all writes during a corruption alarm. Also tests reads of an empty range. The
 * `exactlyOnce`, `once` and `lock` options each use one of the 128 operations.
 */
import { outside } from '../../src/api/call-context.ts';
import { openEtcdStore } from '../../src/etcd/store.ts';
import { all, codeOf } from '../api/suite/stage.ts';
import { ask, etcdOfFile, quickEtcd, soakWithEtcd, urlOf, withEtcd } from './members.ts';

const etcd = etcdOfFile(quickEtcd);
const long = { ttlMs: 600_000 };

async function open(t, options = {}) {
  const given = { requestTimeoutMs: 60_000, prefix: `${t.title}/`, ...options };
  const store = await openEtcdStore(urlOf(await etcd()), given);
  t.teardown(() => store.close());
  return store;
}

const keysOf = (count) => Array.from({ length: count }, (_, at) => `k${at}`);

/** Writes that check and modify every one of the given keys. */
const writes = {
  'read and keep': (store, keys, options) =>
    store.transaction(async (tx) => {
      const values = await tx.getMany(keys);
      for (const [at, key] of keys.entries()) tx.set(key, values[at] + 1, { keepTtl: true });
    }, options),
  'check and increment': async (store, keys, options) => {
    const atomic = store.atomic();
    for await (const entry of store.entries({ limit: keys.length }))
      atomic.check(entry).increment(entry.key);
    if (!(await atomic.commit(options)).succeeded) throw new Error('a check has failed');
  },
};

soakWithEtcd(
  'a write can check and modify 128 keys, minus one each for exactlyOnce, once and lock',
  async (t) => {
    const [plain, patient] = [await open(t, { exactlyOnce: false }), await open(t)];
    await plain.setMany(
      keysOf(128).map((key) => [key, 0]),
      long,
    );
    await plain.set('k128', 0);
    const lock = await patient.lock('l');

    for (const [name, write] of Object.entries(writes)) {
      const limits = [
        [plain, 128, {}],
        [patient, 125, { once: { key: name, fingerprint: 1 }, lock }],
      ] as const;
      for (const [store, count, options] of limits) {
        t.is(await codeOf(() => write(store, keysOf(count + 1), options)), 'RAFT_INVALID_OPTION');
        t.is(await codeOf(() => write(store, keysOf(count), options)), 'done', name);
      }
    }

    t.is(await plain.get('k0'), 4);
    t.true((await plain.ttl('k0')) <= long.ttlMs);
  },
);

soakWithEtcd(
  'a transaction on 127 keys is retried successfully if its keys change concurrently',
  async (t) => {
    const [store, other] = [await open(t), await open(t)];
    const keys = keysOf(127);
    await store.setMany(
      keys.map((key) => [key, 0]),
      long,
    );
    let runs = 0;

    await store.transaction(async (tx) => {
      const values = await tx.getMany<number>(keys);
      if (++runs === 1)
        await outside(() =>
          other.setMany(
            keys.map((key) => [key, 10]),
            long,
          ),
        );
      for (const [at, key] of keys.entries()) tx.set(key, values[at] + 1, { keepTtl: true });
    });

    t.deepEqual([runs, await store.get('k126')], [2, 11]);
  },
);

withEtcd('an idempotency key fits beside 128 writes, with up to 125 checks', async (t) => {
  const store = await open(t);
  const write = (checks: number) => {
    const atomic = store.atomic();
    for (const key of keysOf(checks)) atomic.check({ key: `absent ${key}` });
    for (const key of keysOf(128)) atomic.set(key, checks, long);
    return codeOf(() => atomic.commit());
  };

  for (const checks of [0, 63, 64, 124, 125]) t.is(await write(checks), 'done', `${checks}`);

  t.is(await write(126), 'RAFT_INVALID_OPTION');
  t.is(await store.get('k127'), 125);
  t.like(await store.deleteMany(keysOf(128)), { deleted: 128 });
});

withEtcd(
  'the error for a write with too many keys explains which keys count toward the limit',
  async (t) => {
    const atomic = (await open(t)).atomic();
    for (const key of keysOf(65)) atomic.check({ key }).increment(`other ${key}`);

    await t.throwsAsync(atomic.commit(), {
      code: 'RAFT_INVALID_OPTION',
      message: /Split the write.*incremented/,
    });
  },
);

withEtcd(
  'during a CORRUPT alarm, writes fail with RAFT_STORAGE_CORRUPT, even with retry',
  async (t) => {
    const members = await etcd();
    const store = await open(t, { retry: true });
    const lock = await store.lock('held');
    const { header } = await ask(members, 'maintenance/status', {});
    const alarm = (action) =>
      ask(members, 'maintenance/alarm', { action, memberID: header.member_id, alarm: 'CORRUPT' });
    await alarm('ACTIVATE');

    const calls = [
      () => store.set('a', 1),
      () => store.set('a', 1, { ...long, once: 'key' }),
      () => store.transaction((tx) => tx.delete('a')),
      () => store.delete({ prefix: '' }),
      () => store.lock('other'),
      () => store.compact(1),
      () => lock.release(),
    ];
    const errors = [];
    for (const call of calls) errors.push(await t.throwsAsync(call));
    await alarm('DEACTIVATE');

    for (const { code, details, message } of errors) {
      t.deepEqual([code, details.outcome], ['RAFT_STORAGE_CORRUPT', 'rejected']);
      t.regex(message, /etcdctl alarm disarm/);
    }
    t.like(await store.set('a', 1, { ...long, once: 'key' }), { succeeded: true });
  },
);

withEtcd('reading an empty range returns no keys from a neighboring prefix', async (t) => {
  const store = await open(t);
  const neighbour = await open(t, { prefix: `${t.title}0` });
  await neighbour.set('secret', 1);
  const empty = { gte: 'c', lt: 'c' };

  const found = [
    await all(store.entries(empty)),
    await all(store.keys({ ...empty, reverse: true })),
  ];

  t.deepEqual([...found, await store.count(empty)], [[], [], 0]);
});
