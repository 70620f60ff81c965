/**
 * Tests that an application can reuse its arguments as soon as a call returns, and can modify any
 * result. `../suite.ts` runs these tests on every kind of store.
 */
import { outside } from '../../../src/api/call-context.ts';
import { all, type Fact } from './stage.ts';

/** Each calls `reuse` right after the call that takes the key and the value. */
const writes = {
  set: (store, key, value, reuse) => reuse(store.set(key, value)),
  'set with a TTL': (store, key, value, reuse) => reuse(store.set(key, value, { ttlMs: 600_000 })),
  'set with once': (store, key, value, reuse) => reuse(store.set(key, value, { once: 'reused' })),
  setMany: (store, key, value, reuse) => reuse(store.setMany([[key, value]])),
  cas: (store, key, value, reuse) => reuse(store.cas(key, undefined, value)),
  atomic: (store, key, value, reuse) => reuse(store.atomic().set(key, value)).commit(),
  transaction: (store, key, value, reuse) => store.transaction((tx) => reuse(tx.set(key, value))),
  withLock: (store, key, value, reuse) => store.withLock('l', ({ set }) => reuse(set(key, value))),
};

/** Runs `read` on the store, and then in a transaction. */
async function inBoth(store, read): Promise<void> {
  await read(store);
  await store.transaction(read);
}

export function testReuse(fact: Fact): void {
  testReusedArguments(fact);

  fact(
    'each read and each watch gets its own copy of a value',
    async (t, { store }) => {
      const newValue = () => ({ bytes: new Uint8Array(100).fill(1) });
      const { revision } = await store.set('other', 0);
      const options = { since: revision, signal: AbortSignal.timeout(60_000) };
      const watches = [store.watch('a', options), store.watch('a', options)];
      const check = (value) => {
        t.deepEqual(value, newValue());
        value.bytes.fill(0);
      };
      await store.set('a', newValue());

      await inBoth(store, async (reader) => {
        (await Promise.all([reader.get('a'), reader.get('a')])).forEach(check);
        (await reader.getMany(['a', 'a'])).forEach(check);
        for await (const { value } of reader.entries({ prefix: 'a' })) check(value);
      });
      for (const watch of watches) check((await watch.next()).value.changes[0].value);
    },
    'anyValue',
  );
}

function testReusedArguments(fact: Fact): void {
  fact('a write copies its key and its value before it returns', async (t, { store }) => {
    for (const [name, write] of Object.entries(writes)) {
      const [key, value] = [Buffer.from(name), [1]];

      await write(store, key, value, (result) => {
        key.fill('x');
        value.fill(2);
        return result;
      });

      t.deepEqual(await store.get(name), [1], name);
    }
  });

  fact('a read or a watch copies its range before it returns', async (t, { store }) => {
    const { revision } = await store.set('other', 0);
    await store.setMany(Object.entries({ a1: 1, a2: 2, b1: 3 }));

    await inBoth(store, async (reader) => {
      const [range, options] = [{ prefix: Buffer.from('a') }, { limit: 2 }];
      const [keys, entries, count] = ['keys', 'entries', 'count'].map((name) =>
        reader[name](range, options),
      );
      const signal = AbortSignal.timeout(60_000);
      const watch = outside(() => store.watch(range, { since: revision, signal }));
      range.prefix.fill('b');
      options.limit = 1;

      t.is(await count, 2);
      t.is((await watch.next()).value.changes.length, 2);
      t.deepEqual(await all(keys), ['a1', 'a2']);
      t.like(await all(entries), [{ key: 'a1' }, { key: 'a2' }]);
    });
  });

  fact(
    'withLock() keeps its original signal if the options object is changed later',
    async (t, { store }) => {
      const options = { signal: AbortSignal.timeout(60_000) };

      const isAborted = store.withLock('l', (_, signal) => signal.aborted, options);
      options.signal = AbortSignal.abort();

      t.false(await isAborted);
    },
  );
}
