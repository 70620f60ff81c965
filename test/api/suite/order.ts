/**
 * Tests that one client's writes to a key are applied in call order, even if it awaits none of
 * them. `../suite.ts` runs these tests on every kind of store.
 */
import { Prng } from '../../../src/base/prng.ts';
import type { Fact } from './stage.ts';

/** Each returns a call, and a function that computes the key's new value from its old one. */
const writes = [
  (store, key, at) => [store.set(key, at), () => at],
  (store, key, at) => [store.set(key, at, { ttlMs: 600_000 }), () => at],
  (store, key, at) => [
    store.set(key, at, { keepTtl: true }),
    (was) => (was === undefined ? was : at),
  ],
  (store, key, at) => [store.set(key, at, { ifAbsent: true }), (was) => was ?? at],
  (store, key, at) => [store.setMany(Object.entries({ [key]: at, other: at })), () => at],
  (store, key, at) => [store.atomic().set(key, at).commit(), () => at],
  (store, key, at) => [store.cas(key, undefined, at), (was) => was ?? at],
  (store, key, at) => [store.cas(key, undefined, at, { ttlMs: 600_000 }), (was) => was ?? at],
  (store, key) => [store.expire(key, 600_000), (was) => was],
  (store, key) => [store.delete(key), () => undefined],
  (store, key) => [store.deleteMany([key]), () => undefined],
  (store, key) => [store.delete({ prefix: key }), () => undefined],
];

export function testOrder(fact: Fact): void {
  fact('writes of every kind to the same key are applied in call order', async (t, { store }) => {
    const prng = new Prng(1);
    const model = new Map();
    const [sums, wanted, others] = [[], [], []];

    for (let at = 0; at < 150; at += 1) {
      const key = prng.pick(['a', 'b', 'c']);
      const [call, change] = prng.pick(writes)(store, key, 1_000 * at);
      others.push(call);
      // The increment's result reveals the value that the write left.
      sums.push(store.increment(key, 1, prng.chance(0.3) ? { once: `${at}` } : {}));
      wanted.push((change(model.get(key)) ?? 0) + 1);
      model.set(key, wanted.at(-1));
      if (prng.chance(0.3)) others.push(store.delete(key)) && model.delete(key);
    }

    t.deepEqual((await Promise.all([Promise.all(sums), ...others]))[0], wanted);
  });

  fact(
    'a write that is aborted before it is sent is not applied, and later writes proceed',
    async (t, { store }) => {
      await store.set('a', 0);
      const controller = new AbortController();

      const first = store.set('a', 1, { keepTtl: true });
      const second = store.increment('a', 10, { signal: controller.signal });
      controller.abort(new Error('enough'));
      const third = store.increment('a', 100);

      await t.throwsAsync(second, { message: 'enough' });
      t.like(await Promise.all([first, third]), [{ succeeded: true }, 101]);
    },
  );
}
