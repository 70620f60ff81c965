/**
 * Tests that the objects that a store passes to callbacks can be destructured. `../suite.ts` runs
 * these tests on every kind of store.
 */
import { callDestructured, storeCalls } from '../../support/destructuring.ts';
import type { Fact } from './stage.ts';

export function testDestructuring(fact: Fact): void {
  fact('every method of a transaction can be destructured', async (t, { store }) => {
    // A transaction has a subset of the methods of a store.
    const members = Object.keys(storeCalls);

    await store.transaction((tx) => callDestructured(t, tx, members, storeCalls));
    await store.transaction(({ set }) => set('a', 1), {
      once: { key: 'destructured', fingerprint: null },
    });

    t.is(await store.get('a'), 1);
  });

  fact('a spy can replace a method of a transaction', async (t, { store }) => {
    const keys = [];

    await store.transaction((tx) => {
      const { set } = tx;
      tx.set = (key, value) => keys.push(key) && set.call(tx, key, value);
      tx.set('a', 1);
    });

    t.deepEqual([keys, await store.get('a')], [['a'], 1]);
  });

  fact('every method of the store that withLock() provides can be destructured', (t, { store }) =>
    store.withLock('outer', (locked) =>
      callDestructured(t, locked, Object.keys(locked), storeCalls),
    ),
  );
}
