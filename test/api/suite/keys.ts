/**
 * Tests which keys and values the store accepts, and that it returns them unchanged. `../suite.ts`
 * runs these tests on every kind of store.
 */
import type { Key, Store, Value } from '../../../src/api/store.ts';
import { all, codeOf, type Fact } from './stage.ts';

const plainValues: readonly Value[] = [
  '',
  'text',
  'ä ☃ 🎈',
  0,
  -1.5,
  2 ** 40,
  true,
  false,
  null,
  [],
  [1, [2, null]],
  {},
  { user: 'ann', tags: ['a', 'b'] },
];

const richValues: readonly Value[] = [
  new Date(7),
  new Map([['a', new Set([1n])]]),
  new Uint8Array([0, 255]),
  [undefined],
  Number.NaN,
  'half \ud800',
];

/** Unusual keys. The first is not valid UTF-8. */
const strangeKeys: readonly Key[] = [
  new Uint8Array([0xff, 0x61, 0xc3]),
  new Uint8Array([0]),
  'a\0b',
  '\ufffd',
  '\ufeffmark',
  ' ',
  '🎈/ä',
  'k'.repeat(1_024),
];

const wrongKeys: readonly unknown[] = ['half \ud800', 1, null, undefined];

/** Every call that takes a key. */
const callsWithKey: readonly ((store: Store, key: Key) => unknown)[] = [
  (store, key) => store.get(key),
  (store, key) => store.entry(key),
  (store, key) => store.getMany(['a', key]),
  (store, key) => store.set(key, 1),
  (store, key) =>
    store.setMany([
      ['a', 1],
      [key, 1],
    ]),
  (store, key) => store.delete(key),
  (store, key) => store.increment(key),
  (store, key) => store.cas(key, 1, 2),
  (store, key) => store.watch(key).next(),
  (store, key) => store.atomic().set('a', 1).set(key, 1).commit(),
  (store, key) => store.atomic().set('a', 1).delete(key).commit(),
  (store, key) => store.atomic().set('a', 1).increment(key).commit(),
  (store, key) => store.atomic().set('a', 1).check({ key }).commit(),
  (store, key) => store.transaction((tx) => tx.get(key)),
  (store, key) => store.transaction((tx) => tx.set(key, 1)),
  (store, key) => store.transaction((tx) => tx.delete(key)),
];

export function testKeys(fact: Fact): void {
  fact('get(), entry() and getMany() return undefined for a missing key', async (t, { store }) => {
    t.is(await store.get('a'), undefined);
    t.is(await store.entry('a'), undefined);
    t.deepEqual(await store.getMany(['a', 'b']), [undefined, undefined]);
  });

  fact('JSON values are read back unchanged', async (t, { store }) => {
    for (const value of plainValues) {
      await store.set('a', value);

      t.deepEqual(await store.get('a'), value);
      t.deepEqual((await store.entry('a'))?.value, value);
      t.deepEqual(await store.getMany(['a', 'b', 'a']), [value, undefined, value]);
    }
  });

  fact(
    'values such as dates, maps and byte arrays are read back unchanged, and a function is rejected',
    async (t, { store }) => {
      for (const value of richValues) {
        await store.set('a', value);

        t.deepEqual(await store.get('a'), value);
      }
      t.is(await codeOf(() => store.set('a', () => 1)), 'RAFT_VALUE_NOT_CLONEABLE');
    },
    'anyValue',
  );

  fact(
    'modifying a value after the write call does not change what is stored',
    async (t, { store }) => {
      const value = { count: 1 };

      const calls = [
        store.set('set', value),
        store.setMany([['many', value]]),
        store.cas('cas', undefined, value),
        store.atomic().set('atomic', value).commit(),
        store.transaction((tx) => {
          const own = { count: 1 };
          tx.set('tx', own);
          own.count = 2;
        }),
      ];
      value.count = 3;
      await Promise.all(calls);

      const keys = ['set', 'many', 'cas', 'atomic', 'tx'];
      t.deepEqual(await store.getMany(keys), Array(5).fill({ count: 1 }));
    },
  );

  fact('every kind of set rejects undefined as a value', async (t, { store }) => {
    t.is(await codeOf(() => store.set('a', undefined)), 'RAFT_INVALID_OPTION');
    t.is(await codeOf(() => store.setMany([['a', undefined]])), 'RAFT_INVALID_OPTION');
    t.is(await codeOf(() => store.atomic().set('a', undefined).commit()), 'RAFT_INVALID_OPTION');
    t.is(
      await codeOf(() => store.transaction((tx) => tx.set('a', undefined))),
      'RAFT_INVALID_OPTION',
    );
    t.is(await store.count(), 0);
  });

  fact('a string and its UTF-8 bytes are the same key', async (t, { store }) => {
    await store.set(Buffer.from('ä'), 1);

    t.is(await store.get('ä'), 1);
    t.is((await store.entry('ä'))?.key, 'ä');
    t.is(await store.increment('ä'), 2);
  });

  fact(
    'keys() returns every key, even invalid UTF-8, as a string that identifies the same key',
    async (t, { store }) => {
      for (const key of strangeKeys) await store.set(key, 1);

      const keys = await all(store.keys());

      t.is(keys.length, strangeKeys.length);
      for (const key of keys) t.is((await store.entry(key))?.key, key);
      for (const key of keys) t.is((await store.delete(key)).deleted, 1);
    },
  );

  fact('a key that is neither a well-formed string nor bytes is rejected', async (t, { store }) => {
    for (const key of wrongKeys) {
      for (const call of callsWithKey) {
        t.is(await codeOf(() => call(store, key as Key)), 'RAFT_INVALID_OPTION', `${call} ${key}`);
      }
    }
    t.is(await store.count(), 0);
  });

  fact('a key longer than 1,024 bytes fails with RAFT_KEY_TOO_LONG', async (t, { store }) => {
    for (const key of ['k'.repeat(1_025), 'ä'.repeat(513), new Uint8Array(1_025)]) {
      for (const call of callsWithKey) {
        t.is(await codeOf(() => call(store, key)), 'RAFT_KEY_TOO_LONG', `${call}`);
      }
    }
    t.is(await store.count(), 0);
  });

  fact(
    'peek() synchronously returns the current value, or throws RAFT_TRY_GET',
    async (t, { store, open }) => {
      const other = await open();
      let responses = 0;
      for (let count = 0; count < 100; count++) {
        await other.set('a', { count });
        const code = await codeOf(() => t.deepEqual(store.peek('a'), { count }));
        if (code === 'done') responses += 1;
        else t.is(code, 'RAFT_TRY_GET');
      }

      t.true(responses > 0);
      t.throws(() => store.peek('half \ud800'), { code: 'RAFT_INVALID_OPTION' });
    },
    'peek',
  );
}
