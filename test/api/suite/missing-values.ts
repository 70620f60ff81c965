/**
 * Tests that a missing value never removes a guarantee: an explicit `undefined` is not a way to say
 * "no TTL", "add 1" or "delete", and `keepTtl` never creates a key. `../suite.ts` runs these tests on
 * every kind of store.
 */
import { withResolvers } from '../../../src/base/runtime/promises.ts';
import { deletion } from '../../../src/index.ts';
import { all, type Fact } from './stage.ts';

const code = 'RAFT_INVALID_OPTION';
const hourMs = 3_600_000;

/** Each function sets the key `a` to 1. `cas` expects the value 0. */
const sets = {
  set: (store, options) => store.set('a', 1, options),
  cas: (store, options) => store.cas('a', 0, 1, options),
  setMany: (store, options) => store.setMany(Object.entries({ b: 1, a: 1 }), options),
  atomic: (store, options) => store.atomic().set('b', 1).set('a', 1, options).commit(),
  move: (store, options) =>
    store.atomic().set('a', 1, options).move({ prefix: 'x', limit: 1 }, 'y').commit(),
  locked: (store, options) => store.withLock('l', (locked) => locked.set('a', 1, options)),
  transaction: (store, options) =>
    store.transaction((tx) => {
      tx.set('b', 1);
      tx.set('a', 1, options);
    }),
};

/** Each function increments the key `a`, and passes on its other arguments. */
const increments = {
  increment: (store, ...args) => store.increment('a', ...args),
  atomic: (store, ...args) =>
    store
      .atomic()
      .increment('a', ...args)
      .commit(),
  transaction: (store, ...args) => store.transaction((tx) => tx.increment('a', ...args)),
  locked: (store, ...args) => store.withLock('l', (locked) => locked.increment('a', ...args)),
};

export function testMissingValues(fact: Fact): void {
  fact('ttlMs cannot be undefined, and Infinity stands for no TTL', async (t, { store }) => {
    const refusal = { code, message: /'ttlMs' is undefined.*ttlMs: Infinity/ };
    for (const [name, set] of Object.entries(sets)) {
      await store.set('a', 0, { ttlMs: hourMs });
      await t.throwsAsync(set(store, { ttlMs: undefined }), refusal, name);
      t.is(await store.get('a'), 0, name);

      await set(store, { ttlMs: Infinity });
      t.deepEqual([await store.get('a'), await store.ttl('a')], [1, Infinity], name);
    }
    for (const [name, increment] of Object.entries(increments)) {
      await store.delete('a');
      await t.throwsAsync(increment(store, 5, { ttlMs: undefined }), refusal, name);

      await increment(store, 5, { ttlMs: Infinity });
      t.deepEqual([await store.get('a'), await store.ttl('a')], [5, Infinity], name);
    }
  });

  fact('the amount of increment() can be omitted, but not undefined', async (t, { store }) => {
    const refusal = { code, message: /'by' is undefined.*increment\(key, 1, options\)/ };
    for (const [name, increment] of Object.entries(increments)) {
      await store.delete('a');
      await t.throwsAsync(increment(store, undefined), refusal, name);
      await t.throwsAsync(increment(store, undefined, { ttlMs: hourMs }), refusal, name);

      await increment(store);
      t.is(await store.get('a'), 1, name);
    }
  });

  fact('cas() deletes a key only if the new value is `deletion`', async (t, { store }) => {
    await store.set('a', 1);

    await t.throwsAsync(store.cas('a', 1, undefined), { code, message: /expected, deletion\)/ });
    await t.throwsAsync(store.set('a', deletion), { code: 'RAFT_VALUE_NOT_CLONEABLE' });
    t.like(await store.cas('a', 2, deletion), { succeeded: false, entry: { value: 1 } });

    t.true((await store.withLock('l', (locked) => locked.cas('a', 1, deletion))).succeeded);
    t.false(await store.has('a'));
  });

  fact('keepTtl cannot be undefined, and false removes the TTL', async (t, { store }) => {
    const refusal = { code, message: /'keepTtl' is undefined.*keepTtl: false/ };
    for (const [name, set] of Object.entries(sets)) {
      await store.set('a', 0, { ttlMs: hourMs });
      await t.throwsAsync(set(store, { keepTtl: undefined }), refusal, name);
      t.true((await store.ttl('a')) <= hourMs, name);

      await set(store, { keepTtl: false });
      t.is(await store.ttl('a'), Infinity, name);
    }
  });

  fact('a write with keepTtl writes nothing if its key is missing', async (t, { store }) => {
    const { transaction, ...others } = sets;
    await store.set('x', 1);

    for (const [name, set] of Object.entries(others)) {
      t.false((await set(store, { keepTtl: true })).succeeded, name);
    }
    for (const once of ['first', 'first']) {
      t.false((await store.set('a', 1, { keepTtl: true, once })).succeeded);
    }
    await t.throwsAsync(transaction(store, { keepTtl: true }), { code, message: /no TTL to keep/ });

    t.deepEqual(await all(store.keys()), ['x']);
  });

  fact('keepTtl is rejected in a write that requires a missing key', async (t, { store }) => {
    const keepTtl = true;
    const writes = [
      () => store.set('a', 1, { keepTtl, ifAbsent: true }),
      () => store.set('a', 1, { keepTtl, ifRevision: 0 }),
      () => store.cas('a', undefined, 1, { keepTtl }),
      () => store.atomic().set('a', 1, { keepTtl }).check({ key: 'a' }).commit(),
    ];

    for (const write of writes) await t.throwsAsync(write(), { code, message: /no TTL to keep/ });
    t.is(await store.count(), 0);
  });

  fact('keepTtl does not restore a key that is deleted during a transaction', async (t, stage) => {
    const [{ store }, other] = [stage, await stage.open()];
    await store.set('a', 0, { ttlMs: hourMs });
    const [read, deleted] = [withResolvers<void>(), withResolvers<unknown>()];

    const updating = store.transaction(async (tx) => {
      await tx.get('b');
      read.resolve();
      await deleted.promise;
      tx.set('a', 1, { keepTtl: true });
    });
    await read.promise;
    deleted.resolve(other.delete('a'));

    await t.throwsAsync(updating, { code });
    t.false(await store.has('a'));
  });
}
