/**
 * Tests idempotency keys (the `once` option): a write is applied once, and every retry returns the
 * first result. `../suite.ts` runs these tests on every kind of store.
 *
 * The store keeps each result in a hidden idempotency record. The optional `fingerprint` is a value
 * that identifies the request, and is compared instead of the write's arguments.
 */
import { onceStart } from '../../../src/protocol/once-keys.ts';
import { all, codeOf, type Fact, inShort, until } from './stage.ts';

/** Each function makes one kind of write. Beforehand, `a` is 1 and `b` is 2. */
const writes = {
  set: (store, own) => store.set('a', 5, own),
  'set if absent': (store, own) => store.set('a', 5, { ...own, ifAbsent: true }),
  'set with its end': (store, own) => store.set('a', 5, { ...own, keepTtl: true }),
  delete: (store, own) => store.delete('a', own),
  'delete of no key': (store, own) => store.delete('c', own),
  'delete of a range': (store, own) => store.delete({ prefix: '' }, own),
  'delete of an empty range': (store, own) => store.delete({ prefix: 'x' }, own),
  deleteMany: (store, own) => store.deleteMany(['a', 'b', 'c'], own),
  increment: (store, own) => store.increment('a', 3, own),
  cas: (store, own) => store.cas('a', 1, 5, own),
  'cas that fails': (store, own) => store.cas('a', 9, 5, own),
  setMany: (store, own) => store.setMany(Object.entries({ a: 5, b: 6 }), own),
  expire: (store, own) => store.expire('a', 60_000, own),
  persist: (store, own) => store.persist('a', own),
  atomic: (store, own) => store.atomic().increment('a').delete('b').commit(own),
  'set if present': (store, own) => store.set('a', 5, { ...own, ifPresent: true }),
  'set if present, which fails': (store, own) => store.set('c', 5, { ...own, ifPresent: true }),
  'delete that fails': (store, own) => store.delete('a', { ...own, ifRevision: 1 }),
  'cas with a TTL': (store, own) => store.cas('a', 1, 5, { ...own, ttlMs: 60_000 }),
  'cas of no key': (store, own) => store.cas('c', 9, 5, own),
  'expire of no key': (store, own) => store.expire('c', 60_000, own),
  transaction: (store, own) =>
    store.transaction(async (tx) => {
      tx.set('a', (await tx.get('a')) + 1);
      return { at: new Date(5), was: await tx.get('b') };
    }, own),
};

const withoutRevisions = (result) =>
  JSON.parse(JSON.stringify(result, (name, value) => (/evision|index/.test(name) ? 0 : value)));

export function testOnce(fact: Fact): void {
  fact(
    'retrying any kind of write with the same idempotency key returns the first result and changes nothing @slow',
    async (t, stage) => {
      const { store } = stage;
      const other = await stage.open();
      const begin = async () => {
        await store.delete({ prefix: '' });
        await store.setMany(Object.entries({ a: 1, b: 2 }));
      };
      for (const [name, write] of Object.entries(writes)) {
        await begin();
        const usual = await write(store, {});
        const state = await store.getMany(['a', 'b']);
        await begin();

        let repeats = 0;
        const key = name === 'transaction' ? { key: name, fingerprint: 1 } : name;
        const once = { ...(key === name ? { key } : key), onRepeat: () => (repeats += 1) };
        const first = await write(store, { once });
        t.is(repeats, 0, name);
        t.deepEqual(withoutRevisions(first), withoutRevisions(usual), name);
        t.deepEqual(await store.getMany(['a', 'b']), state, name);
        // Change the keys, so that running any write again would give a different result.
        await store.atomic().delete('a').set('b', 'x').set('c', 9).set('x', 0).commit();
        const before = await all(store.entries());

        t.deepEqual(await write(other, { once: key }), first, name);
        t.deepEqual(await write(other, { once }), first, name);
        t.is(repeats, 1, name);
        t.deepEqual(await all(store.entries()), before, name);
      }
    },
  );

  fact(
    'concurrent calls with the same idempotency key are applied only once',
    async (t, { store, open }) => {
      const clients = [store, await open()];
      const charge = async (tx) => tx.set('paid', ((await tx.get('paid')) ?? 0) + 10);

      const counts = await Promise.all(
        Array.from({ length: 24 }, async (_, at) => {
          await clients[at % 2].transaction(charge, { once: { key: 'order', fingerprint: null } });
          return await clients[at % 2].increment('n', 1, { once: `visit/${at % 3}` });
        }),
      );

      t.deepEqual(await store.getMany(['paid', 'n']), [10, 3]);
      t.deepEqual(counts.slice(0, 3).sort(), [1, 2, 3]);
      t.deepEqual(counts.slice(3), counts.slice(0, -3));
    },
  );

  fact('a different write with a used idempotency key is rejected', async (t, { store }) => {
    const once = 'used';
    await store.set('a', 1, { once });

    const others = [
      () => store.set('a', 2, { once }),
      () => store.set('b', 1, { once }),
      () => store.set('a', 1, { once, ifAbsent: true }),
      ...Object.values(writes).map((write) => () => write(store, { once })),
    ];

    for (const other of others) t.is(await codeOf(other), 'RAFT_INVALID_OPTION', `${other}`);
    t.like(await all(store.entries()), [{ key: 'a', value: 1, version: 1 }]);
    t.is(await store.count(), 1);
    // A retry may have a different TTL or lease, as it would after the application restarts.
    t.true((await store.set('a', 1, { once, ttlMs: 60_000 })).succeeded);
  });

  fact(
    'concurrent transactions with different idempotency keys wait for each other, and run once each',
    async (t, { store }) => {
      let runs = 0;
      const add = async (tx) => {
        runs += 1;
        tx.set('n', ((await tx.get('n')) ?? 0) + 1);
      };

      await Promise.all(
        Array.from({ length: 10 }, (_, at) =>
          store.transaction(add, { once: { key: `${at}`, fingerprint: null } }),
        ),
      );

      t.deepEqual([await store.get('n'), runs], [10, 10]);
    },
  );

  fact(
    'a retry with a different fingerprint is rejected, and one with the same fingerprint is accepted',
    async (t, { store }) => {
      const calls = {
        set: (once, value) => store.set('a', value, { once }),
        atomic: (once, value) => store.atomic().set('a', value).commit({ once }),
        transaction: (once, value) => store.transaction((tx) => tx.set('a', value), { once }),
      };
      for (const [key, call] of Object.entries(calls)) {
        const first = await call({ key, fingerprint: { amount: 10 } }, key);

        await t.throwsAsync(call({ key, fingerprint: { amount: 11 } }, key), {
          code: 'RAFT_INVALID_OPTION',
          message: /with a different fingerprint/,
        });
        // The fingerprint replaces the comparison of arguments, which may contain a timestamp.
        t.deepEqual(await call({ key, fingerprint: { amount: 10 } }, 'later'), first);
        if (key !== 'transaction') t.deepEqual(await call(key, key), first);
        t.is(await store.get('a'), key);
      }
      await store.increment('n', 1, { once: 'bare' });
      t.is(await store.increment('n', 1, { once: { key: 'bare', fingerprint: 'any' } }), 1);
      const other = () => store.increment('n', 2, { once: { key: 'bare', fingerprint: 'any' } });
      t.is(await codeOf(other), 'RAFT_INVALID_OPTION');
    },
  );

  fact('the idempotency key of a transaction needs a fingerprint', async (t, { store }) => {
    for (const once of ['order/7', { key: 'order/7' }, { key: 'order/7', ttlMs: 60_000 }]) {
      await t.throwsAsync(
        store.transaction(() => t.fail(), { once }),
        { code: 'RAFT_INVALID_OPTION', message: /once: \{ key: 'order\/7', fingerprint: / },
      );
    }
  });

  fact('a different atomic write with a used idempotency key is rejected', async (t, { store }) => {
    await store.set('stock', 5);
    const order = async (once, id, count = 1) => {
      const stock = await store.entry('stock');
      const write = store
        .atomic()
        .check(stock)
        .set('stock', stock.value - count);
      return await write.set(id, { left: stock.value }).increment('sold', count).commit({ once });
    };
    const first = await order('ann', 'order/1');
    const blind = await store.atomic().set('a', 1).set('b', 1).commit({ once: 'blind' });
    const create = (value) =>
      store.atomic().check({ key: 'c' }).set('c', value).commit({ once: 'c' });
    const created = await create(1);
    const before = await all(store.entries());

    const others = [
      () => order('ann', 'order/2'),
      () => order('ann', 'order/1', 2),
      () => store.atomic().set('a', 1).set('b', 2).commit({ once: 'blind' }),
      () => store.atomic().set('a', 1).delete('b').commit({ once: 'blind' }),
      () => store.atomic().set('a', 1).commit({ once: 'blind' }),
      () => create(2),
    ];

    for (const other of others) t.is(await codeOf(other), 'RAFT_INVALID_OPTION', `${other}`);
    // A retry that has read its keys again has other checks and values.
    t.deepEqual(await order('ann', 'order/1'), first);
    t.deepEqual(await store.atomic().set('b', 1).set('a', 1).commit({ once: 'blind' }), blind);
    t.deepEqual(await create(1), created);
    t.deepEqual(await all(store.entries()), before);
  });

  fact(
    'an atomic write whose check failed can be retried with the same idempotency key',
    async (t, { store }) => {
      const ship = () =>
        store.atomic().check({ key: 'hold' }).set('shipped', 1).commit({ once: 's' });
      const { revision } = await store.set('hold', 1);

      t.like(await ship(), { succeeded: false, revision, entries: [{ key: 'hold' }] });
      await store.delete('hold');

      t.true((await ship()).succeeded);
      t.is(await store.get('shipped'), 1);
    },
  );

  fact(
    'a call that failed without writing leaves its idempotency key unused',
    async (t, { store }) => {
      await store.set('a', 'text');
      const fail = () => Promise.reject(new Error('no credit'));
      t.regex(
        await codeOf(() => store.transaction(fail, { once: { key: 't', fingerprint: null } })),
        /no credit/,
      );
      t.is(await codeOf(() => store.increment('a', 1, { once: 'i' })), 'RAFT_NOT_A_NUMBER');
      const write = (check) => store.atomic().check(check).set('a', 1).commit({ once: 'a' });
      t.false((await write({ key: 'a' })).succeeded);

      const first = await write(await store.entry('a'));

      t.true(first.succeeded);
      t.deepEqual(await write(await store.entry('a')), first);
      t.is(
        await store.transaction(() => 'paid', { once: { key: 't', fingerprint: null } }),
        'paid',
      );
      t.is(await store.increment('a', 1, { once: 'i' }), 2);
      await store.set('a', 'text');
      t.is(await store.increment('a', 1, { once: 'i' }), 2);
    },
  );

  fact(
    'idempotency records are invisible to ranges, counts, watches and range deletes',
    async (t, { store }) => {
      const { revision } = await store.atomic().commit();
      await using watch = store.watch({ prefix: '' }, { since: revision });
      await store.increment('a', 1, { once: 'first' });
      await store.transaction(() => 1, { once: { key: 'second', fingerprint: null } });
      await store.set('z', 1);

      t.deepEqual(await all(store.keys()), ['a', 'z']);
      t.deepEqual(await all(store.keys({}, { reverse: true, limit: 1 })), ['z']);
      t.is(await store.count(), 2);
      t.deepEqual((await until(watch, 'z')).map(inShort), ['a=1', 'z=1']);
      t.is((await store.delete({ prefix: '' })).deleted, 2);
      t.is(await store.increment('a', 1, { once: 'first' }), 1);
      t.is(await store.count(), 0);
      t.is(await store.count({ prefix: onceStart }), 2);
    },
  );

  fact(
    'an idempotency key expires after its ttlMs, which defaults to 24 hours',
    async (t, { store, supports }) => {
      await store.increment('day', 1, { once: 'day' });
      const [record] = await all(store.keys({ prefix: onceStart }));
      t.is(Math.round((await store.ttl(record)) / 3_600_000), 24);
      const once = { key: 'short', ttlMs: supports.ttlMsMin };
      await store.increment('n', 1, { once });
      await using watch = store.watch('later');
      await store.set('later', 1, { ttlMs: 2 * supports.ttlMsMin });

      while ((await watch.next()).value.changes[0].type !== 'delete');

      t.is(await store.increment('n', 1, { once }), 2);
    },
  );

  fact(
    "an invalid idempotency key, or a transaction result that can't be stored, is rejected",
    async (t, { store }) => {
      const keys = ['', 7, 'x'.repeat(1_001), '\ud800', {}, { key: 7 }, { key: 'a', ttl: 5 }, null];

      for (const once of keys) {
        t.is(await codeOf(() => store.set('a', 1, { once })), 'RAFT_INVALID_OPTION');
        t.is(await codeOf(() => store.transaction(() => 1, { once })), 'RAFT_INVALID_OPTION');
      }
      const unkept = (tx) => tx.set('a', 1) ?? (() => {});
      t.is(
        await codeOf(() => store.transaction(unkept, { once: { key: 'f', fingerprint: null } })),
        'RAFT_VALUE_NOT_CLONEABLE',
      );
      t.is(await store.count(), 0);
      t.true((await store.set('a', 1, { once: 'x'.repeat(1_000) })).succeeded);
    },
  );
}
