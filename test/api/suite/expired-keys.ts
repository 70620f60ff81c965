/**
 * Tests that every read and condition treats a key as missing once its TTL has passed. Each call is
 * the first to encounter its expired key, so it can't benefit from a deletion that another call has
 * triggered. `../suite.ts` runs these tests on every kind of store.
 */
import type { Store } from '../../../src/api/store.ts';
import { sleep } from '../../../src/base/time/clock.ts';
import { all, type Fact, inShort, until } from './stage.ts';

/** Far below the two seconds for which etcd keeps even the shortest lease. */
const ttlMs = 20;
const prefix = 'k/';
const [before, key, after] = ['k/a', 'k/b', 'k/c'];
/** A range with several visible parts, of which the keys are not in the first. */
const wide = { gt: 'b', lt: 'm' };

type Case = readonly [
  call: (store: Store, revision: number) => Promise<unknown>,
  expected: unknown,
];

const succeeds = async (write) => (await write).succeeded;
const keysOf = async (entries) => (await all<{ key: string }>(entries)).map((one) => one.key);
const isNew = async (store: Store, write: Promise<unknown>) => {
  await write;
  const { version, createRevision, revision } = await store.entry(key);
  return version === 1 && createRevision === revision;
};

/** Calls on a store with `before`, `after`, and the expired `key` whose value was 5. */
export const callsOnExpiredKey: Record<string, Case> = {
  get: [(store) => store.get(key), undefined],
  has: [(store) => store.has(key), false],
  entry: [(store) => store.entry(key), undefined],
  ttl: [(store) => store.ttl(key), undefined],
  getMany: [(store) => store.getMany([before, key, after]), [1, undefined, 1]],
  entries: [(store) => keysOf(store.entries({ prefix })), [before, after]],
  'entries with a limit': [(store) => keysOf(store.entries({ prefix, limit: 2 })), [before, after]],
  keys: [(store) => all(store.keys({ prefix })), [before, after]],
  'keys in reverse': [
    (store) => all(store.keys({ prefix, reverse: true, limit: 2 })),
    [after, before],
  ],
  count: [(store) => store.count({ prefix }), 2],
  'keys across reserved prefixes': [(store) => all(store.keys(wide)), [before, after]],
  'count across reserved prefixes': [(store) => store.count(wide), 2],
  'delete across reserved prefixes': [async (store) => (await store.delete(wide)).deleted, 2],
  expire: [(store) => store.expire(key, 60_000), false],
  persist: [(store) => store.persist(key), false],
  keepTtl: [(store) => succeeds(store.set(key, 1, { keepTtl: true })), false],
  ifAbsent: [(store) => isNew(store, store.set(key, 1, { ifAbsent: true })), true],
  ifPresent: [(store) => succeeds(store.set(key, 1, { ifPresent: true })), false],
  ifRevision: [(store, ifRevision) => succeeds(store.set(key, 1, { ifRevision })), false],
  'set with a TTL': [(store) => isNew(store, store.set(key, 1, { ttlMs: 60_000 })), true],
  'cas of the old value': [(store) => succeeds(store.cas(key, 5, 6)), false],
  'cas of no value': [(store) => succeeds(store.cas(key, undefined, 6)), true],
  'the entry of a failed cas': [async (store) => (await store.cas(key, 7, 6)).entry, undefined],
  increment: [(store) => store.increment(key), 1],
  check: [(store, revision) => succeeds(store.atomic().check({ key, revision }).commit()), false],
  delete: [async (store) => (await store.delete(key)).deleted, 0],
  deleteMany: [async (store) => (await store.deleteMany([before, key])).deleted, 1],
  'range delete': [async (store) => (await store.delete({ prefix })).deleted, 2],
  'range delete with once': [
    async (store, revision) => (await store.delete({ prefix }, { once: `${revision}` })).deleted,
    2,
  ],
  move: [
    async (store) => {
      const { moved } = await store.atomic().move({ prefix, limit: 9 }, 'to/').commit();
      return moved.map((entry) => entry.key);
    },
    ['to/a', 'to/c'],
  ],
  'second read of a transaction': [
    (store) => store.transaction(async (tx) => [await tx.get(before), await tx.get(key)]),
    [1, undefined],
  ],
  'range of a transaction': [
    (store) =>
      store.transaction(async (tx) => {
        await tx.get(before);
        const count = await tx.count({ prefix });
        tx.set(before, count);
        return count;
      }),
    2,
  ],
};

/** Writes the keys of `callsOnExpiredKey`. Resolves to the revision of the one with the TTL. */
export async function setKeysAround(store: Store, options: { ttlMs: number }): Promise<number> {
  await store.setMany([before, after].map((name) => [name, 1]));
  return (await store.set(key, 5, options)).revision;
}

export function testExpiredKeys(fact: Fact): void {
  fact('every call treats a key as missing after its TTL', async (t, { store, supports }) => {
    for (const [name, [call, expected]] of Object.entries(callsOnExpiredKey)) {
      const revision = await setKeysAround(store, { ttlMs });
      await sleep(supports.clock, ttlMs + 2);

      t.deepEqual(await call(store, revision), expected, name);
    }
  });

  fact('an idempotency key can be reused after its ttlMs', async (t, { store, supports }) => {
    const once = { key: 'brief', ttlMs };
    await store.set('a', 1, { once });
    await sleep(supports.clock, ttlMs + 2);

    t.like(await store.cas('a', 2, 3, { once }), { succeeded: false, entry: { value: 1 } });
  });

  fact(
    "a watch reports a key's expiry before the write that relied on the key being gone",
    async (t, stage) => {
      const { store, supports } = stage;
      const { revision: since } = await store.set('a', 1, { ttlMs });
      await using watch = store.watch({ prefix: '' }, { since });
      await sleep(supports.clock, ttlMs + 2);

      await store.set('a', 2, { ifAbsent: true });
      await store.set('end', 1);

      t.deepEqual((await until(watch, 'end')).map(inShort), ['-a', 'a=2', 'end=1']);
    },
  );
}
