/**
 * Tests reading, renewing, keeping and removing a key's TTL, and also `has` and `deleteMany`.
 * `../suite.ts` runs these tests on every kind of store.
 */
import { codeOf, type Fact, inShort } from './stage.ts';

const hourMs = 3_600_000;
const hoursOf = async (store, key) => Math.round((await store.ttl(key)) / hourMs);

export function testExpiry(fact: Fact): void {
  fact(
    "ttl() reads a key's TTL, expire() sets it, and persist() removes it",
    async (t, { store }) => {
      await store.set('a', 1);
      t.deepEqual([await store.ttl('a'), await store.ttl('b')], [Infinity, undefined]);
      t.deepEqual([await store.persist('a'), await store.expire('b', hourMs)], [false, false]);

      t.true(await store.expire('a', hourMs));
      t.true((await store.ttl('a')) <= hourMs);
      t.is(await hoursOf(store, 'a'), 1);
      t.true(await store.expire('a', 5 * hourMs));
      t.is(await hoursOf(store, 'a'), 5);
      t.true(await store.persist('a'));

      t.deepEqual(
        [await store.ttl('a'), await store.get('a'), await store.count()],
        [Infinity, 1, 1],
      );
    },
  );

  fact(
    'the remaining TTL decreases even while nothing is written',
    async (t, { store, supports }) => {
      await store.set('a', 1, { ttlMs: hourMs });
      const first = await store.ttl('a');

      await new Promise((resolve) => supports.clock.setTimer(supports.ttlMsMin, resolve));

      t.true((await store.ttl('a')) < first);
    },
  );

  fact(
    "every kind of write can set a key's TTL or lease, or keep it with keepTtl",
    async (t, { store }) => {
      const writes = [
        (options) => store.set('a', 1, options),
        (options) => store.cas('a', 1, 1, options),
        (options) => store.setMany([['a', 1]], options),
        (options) => store.atomic().set('a', 1, options).commit(),
        (options) => store.transaction((tx) => tx.set('a', 1, options)),
      ];
      await using lease = await store.lease();
      await store.set('a', 1);

      for (const write of writes) {
        const seen = [];
        for (const options of [{ keepTtl: true }, { ttlMs: 2 * hourMs }, { keepTtl: true }]) {
          await write(options);
          seen.push(await hoursOf(store, 'a'));
        }
        await write({ leaseId: lease.id });
        await write({ keepTtl: true });
        t.is((await store.entry('a')).leaseId, lease.id);
        await write({});
        t.deepEqual([...seen, await store.ttl('a')], [Infinity, 2, 2, Infinity], `${write}`);
        t.is(await codeOf(() => write({ keepTtl: true, ttlMs: 5 })), 'RAFT_INVALID_OPTION');
      }
      t.like(await store.cas('a', 2, 3, { ttlMs: hourMs }), {
        succeeded: false,
        entry: { value: 1 },
      });
      for (const ttlMs of [0, -1, 1.5, '5', undefined]) {
        t.is(await codeOf(() => store.expire('a', ttlMs)), 'RAFT_INVALID_OPTION');
      }
    },
  );

  fact(
    'a key expires after expire(), and concurrent expire() calls lose no increment',
    async (t, stage) => {
      const { store, supports } = stage;
      const other = await stage.open();
      await store.set('n', 0);
      const tenTimes = async (call) => {
        for (let count = 0; count < 10; count += 1) await call();
      };

      await Promise.all([
        tenTimes(() => other.increment('n')),
        tenTimes(() => store.expire('n', hourMs)),
      ]);

      const { value, revision } = await store.entry('n');
      await using watch = store.watch('n', { since: revision });
      await store.expire('n', supports.ttlMsMin);
      t.is(value, 10);
      t.deepEqual(
        [inShort((await watch.next()).value), inShort((await watch.next()).value)],
        ['n=10', '-n'],
      );
    },
  );

  fact(
    'ttl(), has() and get() all report a key as missing once it has expired',
    async (t, { store, supports }) => {
      const { clock, ttlMsMin: ttlMs } = supports;
      const finds = [
        async () => (await store.ttl('a')) !== undefined,
        () => store.has('a'),
        async () => (await store.get('a')) !== undefined,
      ];
      await store.set('a', 1, { ttlMs });
      await new Promise((resolve) => clock.setTimer(ttlMs + 2, resolve));

      const seen = [];
      while (seen.at(-3) !== false) for (const find of finds) seen.push(await find());

      t.deepEqual(seen, seen.toSorted().reverse());
      t.false(seen[0]);
    },
  );

  fact(
    'has() reports whether a key exists, even if its value is null or false',
    async (t, { store }) => {
      const { revision } = await store.setMany(Object.entries({ a: null, b: false }));
      await store.delete('b');

      t.deepEqual(await Promise.all(['a', 'b', 'c'].map((key) => store.has(key))), [
        true,
        false,
        false,
      ]);
      t.true(await store.has('b', { revision }));
      t.is(await codeOf(() => store.has({ prefix: 'a' })), 'RAFT_INVALID_OPTION');
    },
  );

  fact(
    'deleteMany() deletes its keys in one revision, and accepts only a list of strings',
    async (t, { store }) => {
      const { revision } = await store.setMany(Object.entries({ a: 1, b: 1, c: 1, ab: 1 }));
      await using watch = store.watch({ prefix: '' }, { since: revision });
      const wrong = ['ab', undefined, { prefix: '' }, ['a', {}], ['a', { prefix: '' }], ['a', 1]];
      for (const keys of [...wrong, ['a', undefined], ['a', Buffer.from('b')]]) {
        t.is(await codeOf(() => store.deleteMany(keys)), 'RAFT_INVALID_OPTION');
      }

      t.like(await store.deleteMany([]), { succeeded: true, deleted: 0, existed: false });
      t.like(await store.deleteMany(['a', 'b', 'a', 'x']), { deleted: 2, existed: true });

      t.is(inShort((await watch.next()).value), '-a -b');
      t.is(await store.count(), 2);
    },
  );
}
