/**
 * Tests writes that depend on the current value: conditions, `cas` and `increment`. `../suite.ts`
 * runs these tests on every kind of store.
 */
import { deletion } from '../../../src/api/basic-store.ts';
import type { SetOptions } from '../../../src/api/store.ts';
import { codeOf, type Fact } from './stage.ts';

export function testConditions(fact: Fact): void {
  fact(
    'set() with ifPresent never creates a key, and can be combined with keepTtl',
    async (t, { store }) => {
      const update = (value) => store.set('session', value, { ifPresent: true, keepTtl: true });
      const { revision } = await store.set('other', 1);

      t.like(await update(1), { succeeded: false, revision, entry: undefined });
      t.false(await store.has('session'));
      await store.set('session', 1, { ttlMs: 60_000 });

      t.true((await update(2)).succeeded);
      t.is(await store.get('session'), 2);
      t.true((await store.ttl('session')) < 70_000);
      for (const beside of [{ ifAbsent: true }, { ifRevision: revision }]) {
        await t.throwsAsync(store.set('session', 3, { ifPresent: true, ...beside }), {
          code: 'RAFT_INVALID_OPTION',
        });
      }
    },
  );

  fact('set() with ifAbsent writes only if the key does not exist', async (t, { store }) => {
    const first = await store.set('a', 1, { ifAbsent: true });
    t.like(first, { succeeded: true });
    t.false('entry' in first);

    t.like(await store.set('a', 2, { ifAbsent: true }), {
      succeeded: false,
      revision: first.revision,
      entry: { key: 'a', value: 1, version: 1, revision: first.revision },
    });
    t.is(await store.get('a'), 1);
  });

  fact(
    'set() with ifRevision writes only if the key still has that revision',
    async (t, { store }) => {
      const first = await store.set('a', 1, { ifRevision: 0 });
      const second = await store.set('a', 2, { ifRevision: first.revision });
      t.true(first.succeeded && second.succeeded);

      for (const ifRevision of [0, first.revision, second.revision + 1]) {
        const result = await store.set('a', 3, { ifRevision });
        t.like(result, { succeeded: false, entry: { value: 2, revision: second.revision } });
      }
      const missing = await store.set('b', 3, { ifRevision: first.revision });
      t.false(missing.succeeded);
      t.is(missing.entry, undefined);
      t.deepEqual(await store.getMany(['a', 'b']), [2, undefined]);
    },
  );

  fact(
    'delete() reports how many keys it deleted, and respects ifRevision',
    async (t, { store }) => {
      const { revision } = await store.setMany([
        ['a', 1],
        ['b', 1],
        ['c', 1],
      ]);

      t.like(await store.delete('a'), { succeeded: true, deleted: 1, existed: true });
      t.like(await store.delete('a'), { succeeded: true, deleted: 0, existed: false });
      t.like(await store.delete('b', { ifRevision: revision - 1 }), {
        succeeded: false,
        deleted: 0,
        existed: false,
        entry: { value: 1, revision },
      });
      t.like(await store.delete('b', { ifRevision: revision }), { succeeded: true, deleted: 1 });
      t.is(await store.count(), 1);
    },
  );

  fact('contradictory or invalid conditions and TTL options are rejected', async (t, { store }) => {
    const wrong: readonly SetOptions[] = [
      { ifAbsent: true, ifRevision: 1 },
      { ttlMs: 60_000, leaseId: 'abc' },
      { ttlMs: 0 },
      { ifRevision: -1 },
      { leaseId: 'No lease' },
      { ifAbsnt: true } as SetOptions,
    ];

    for (const options of wrong) {
      t.is(await codeOf(() => store.set('a', 1, options)), 'RAFT_INVALID_OPTION');
    }
    t.is(await codeOf(() => store.delete({}, { ifRevision: 1 })), 'RAFT_INVALID_OPTION');
    t.is(await store.count(), 0);
  });

  fact(
    'cas() compares by value, and undefined means that the key does not exist',
    async (t, { store }) => {
      t.like(await store.cas('a', 1, 2), { succeeded: false });
      t.like(await store.cas('a', undefined, { n: 1 }), { succeeded: true });
      t.like(await store.cas('a', undefined, 2), { succeeded: false, entry: { value: { n: 1 } } });
      t.like(await store.cas('a', { n: 2 }, 2), { succeeded: false, entry: { value: { n: 1 } } });
      t.like(await store.cas('a', { n: 1 }, 2), { succeeded: true });
      t.like(await store.cas('a', 2, deletion), { succeeded: true });
      t.like(await store.cas('a', undefined, deletion), { succeeded: true });
      t.is(await store.get('a'), undefined);
    },
  );

  fact(
    'exactly one of 20 concurrent cas() calls with the same expected value succeeds',
    async (t, { store }) => {
      await store.set('a', 0);

      const results = await Promise.all(
        Array.from({ length: 20 }, (_, at) => store.cas('a', 0, at + 1)),
      );

      t.is(results.filter(({ succeeded }) => succeeded).length, 1);
      t.true(results[((await store.get<number>('a')) ?? 0) - 1]?.succeeded);
    },
  );

  fact('increment() adds to a number, and treats a missing key as 0', async (t, { store }) => {
    t.is(await store.increment('n'), 1);
    t.is(await store.increment('n', 41), 42);
    t.is(await store.increment('n', -0.5), 41.5);
    t.is(await store.increment('m', 0), 0);
    t.deepEqual(await store.getMany(['n', 'm']), [41.5, 0]);
    t.like(await store.entry('n'), { version: 3 });
  });

  fact(
    '100 concurrent increments from two clients each return a distinct sum',
    async (t, { store, open }) => {
      const clients = [store, await open()];

      const sums = await Promise.all(
        Array.from({ length: 100 }, (_, at) => clients[at % 2]?.increment('n')),
      );

      // Which client is first does not matter.
      const sorted = sums.toSorted((a = 0, b = 0) => a - b);
      t.deepEqual(
        sorted,
        Array.from({ length: 100 }, (_, at) => at + 1),
      );
      t.is(await store.get('n'), 100);
    },
  );

  fact(
    'an increment that would overflow to Infinity fails with RAFT_NOT_A_NUMBER',
    async (t, { store }) => {
      await store.set('n', Number.MAX_VALUE);

      t.is(await codeOf(() => store.increment('n', Number.MAX_VALUE)), 'RAFT_NOT_A_NUMBER');
      t.is(await store.get('n'), Number.MAX_VALUE);
    },
  );

  fact(
    'an increment whose sum is too large to be exact fails with RAFT_NOT_A_NUMBER',
    async (t, { store }) => {
      const max = Number.MAX_SAFE_INTEGER;
      const ways = {
        increment: (by) => store.increment('n', by),
        once: (by) => store.increment('n', by, { once: 'refused' }),
        atomic: (by) => store.atomic().set('other', 1).increment('n', by).commit(),
        transaction: (by) => store.transaction((tx) => [tx.set('other', 1), tx.increment('n', by)]),
        read: (by) => store.transaction((tx) => tx.increment('n', by) ?? tx.get('n')),
      };
      const refused = [
        [max, 1],
        [-max, -2],
        [max + 1, 1],
        [1, 1e20],
      ];

      for (const [number, by] of refused) {
        await store.set('n', number);
        for (const [name, add] of Object.entries(ways))
          t.is(await codeOf(() => add(by)), 'RAFT_NOT_A_NUMBER', `${name}: ${number} + ${by}`);
        t.deepEqual(await store.getMany(['n', 'other']), [number, undefined]);
      }
      const twice = (tx) => [tx.increment('new', max), tx.increment('new', 2)];
      t.is(await codeOf(() => store.transaction(twice)), 'RAFT_NOT_A_NUMBER');
      const accepted = [
        [max - 1, 1],
        [max + 1, -1],
        [1e20, 1e20],
        [0.1, 0.2],
      ];
      for (const [number, by] of accepted) {
        await store.set('n', number);
        t.is(await store.increment('n', by), number + by);
      }
    },
  );

  fact(
    'increment() rejects a stored value that is not a number, and an amount that is not a finite number',
    async (t, { store }) => {
      await store.set('a', '1');

      const refusal = { code: 'RAFT_NOT_A_NUMBER', details: { outcome: 'rejected', key: 'a' } };
      t.like(await t.throwsAsync(store.increment(Buffer.from('a'))), refusal);
      t.like(await t.throwsAsync(store.atomic().set('b', 1).increment('a').commit()), refusal);
      for (const by of [Number.NaN, Number.POSITIVE_INFINITY, '1' as unknown as number]) {
        t.is(await codeOf(() => store.increment('n', by)), 'RAFT_INVALID_OPTION');
      }
      t.deepEqual(await store.getMany(['a', 'b', 'n']), ['1', undefined, undefined]);
    },
  );
}
