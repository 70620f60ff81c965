/**
 * Tests atomic writes, which apply all of their operations in one revision, or none. `../suite.ts`
 * runs these tests on every kind of store.
 */
import type { Atomic, Store } from '../../../src/api/store.ts';
import { all, codeOf, type Fact, inShort, until } from './stage.ts';

export function testAtomic(fact: Fact): void {
  fact(
    'a store, its atomic writes and its transactions return the same info()',
    async (t, stage) => {
      const { store, supports } = stage;
      const info = store.info();

      t.is(info.engine, supports.namedWrites ? 'balsa' : 'etcd');
      t.is(info.operationsMax, supports.operationsMax);
      t.is(store.atomic().info(), info);
      t.is(await store.transaction((tx) => tx.info()), info);
      t.is(
        await codeOf(() => store.set('a', 'x'.repeat(info.valueBytesMax))),
        'RAFT_VALUE_TOO_LARGE',
      );
    },
  );

  fact('an atomic write applies all its operations in one revision', async (t, { store }) => {
    await store.setMany([
      ['a', 1],
      ['b', 1],
      ['n', 1],
    ]);
    const watch = store.watch({});

    const result = await store
      .atomic()
      .set('z', 0)
      .set('a', 2)
      .delete('b')
      .increment('n', 2)
      .delete('not there')
      .commit();

    t.true(result.succeeded);
    t.deepEqual(await store.getMany(['a', 'b', 'n', 'z']), [2, undefined, 3, 0]);
    const [revision] = await until(watch, 'a');
    t.is(revision?.revision, result.revision);
    t.is(revision && inShort(revision), 'z=0 a=2 -b n=3');
    for await (const entry of store.entries()) t.is(entry.revision, result.revision);
  });

  fact(
    'if a check fails, nothing is written, and the result contains the checked entries',
    async (t, { store }) => {
      const { revision } = await store.set('a', 1);
      const b = await store.set('b', 2);

      const result = await store
        .atomic()
        .check({ key: 'a', revision })
        .check({ key: 'b', revision })
        .check({ key: 'c' })
        .set('a', 3)
        .commit();

      t.like(result, { succeeded: false, revision: b.revision });
      t.is(result.entries?.length, 3);
      t.like(result.entries?.[0], { key: 'a', value: 1, revision, version: 1 });
      t.like(result.entries?.[1], { key: 'b', value: 2, revision: b.revision });
      t.is(result.entries?.[2], undefined);
      t.is(await store.get('a'), 1);
    },
  );

  fact(
    'check() accepts an entry, and without a revision requires that the key does not exist',
    async (t, { store }) => {
      await store.set('a', 1);
      const entry = await store.entry('a');
      if (entry === undefined) return t.fail();

      t.true(
        (await store.atomic().check(entry).check({ key: 'b' }).set('a', 2).commit()).succeeded,
      );
      t.false((await store.atomic().check(entry).set('a', 3).commit()).succeeded);
      t.false((await store.atomic().check({ key: 'a' }).set('a', 3).commit()).succeeded);
      t.false(
        (await store.atomic().check({ key: 'b', revision: 1 }).set('a', 3).commit()).succeeded,
      );
      t.is(await store.get('a'), 2);
    },
  );

  fact(
    'an atomic write with only checks reports their result and creates no revision',
    async (t, { store }) => {
      const { revision } = await store.set('a', 1);

      t.like(await store.atomic().commit(), { succeeded: true, revision });
      t.like(await store.atomic().check({ key: 'a', revision }).commit(), {
        succeeded: true,
        revision,
      });
      t.like(await store.atomic().check({ key: 'a' }).commit(), { succeeded: false, revision });
    },
  );

  fact(
    'setMany() with a duplicate key writes it once, at its first position and with its last value',
    async (t, stage) => {
      const { store } = stage;
      const watch = store.watch({});
      await store.set('first', 0);
      await watch.next();

      const entries = [
        ['ä', undefined],
        ['b', 1],
        [Buffer.from('ä'), 2],
        ['b', 3],
      ] as const;
      await store.setMany(entries.values());

      t.deepEqual((await until(watch, 'b')).map(inShort), ['ä=2 b=3']);
    },
  );

  fact(
    'deleting a range that spans one key or slightly more deletes exactly the keys in it',
    async (t, { store }) => {
      await store.setMany(['a', 'a\0', 'a\0\0', 'b', 'c'].map((key) => [key, 1]));

      t.like(await store.delete({ gte: 'a', lt: 'a\x01' }), { deleted: 3 });
      t.like(await store.delete({ gte: 'b', lt: 'c\0' }), { deleted: 2 });
      await store.setMany(['a', 'a\0'].map((key) => [key, 1]));
      t.like(await store.delete({ gte: 'a', lte: 'a' }), { deleted: 1 });
      t.like(await store.delete({ gte: 'a', lte: 'a' }), { deleted: 0 });
      t.is(await store.count(), 1);
    },
  );

  fact('an atomic write that writes the same key twice is rejected', async (t, { store }) => {
    const twice: readonly ((write: Atomic) => Atomic)[] = [
      (write) => write.set('a', 1).set('a', 2),
      (write) => write.set('a', 1).delete(Buffer.from('a')),
      (write) => write.increment('a').increment('a'),
    ];

    for (const add of twice) {
      const error = await t.throwsAsync(add(store.atomic().set('b', 1)).commit());
      t.like(error, { code: 'RAFT_INVALID_OPTION' });
      t.regex(error?.message ?? '', /'a' is written twice/);
    }
    t.is(await store.count(), 0);
  });

  fact(
    'an atomic write accepts exactly operationsMax checks or writes, and rejects more',
    async (t, stage) => {
      const { store, supports } = stage;
      const names = Array.from({ length: supports.operationsMax + 1 }, (_, at) => `k${at}`);
      const { writesMax = supports.operationsMax } = supports;
      const written = Array.from({ length: writesMax + 1 }, (_, at) => `k${at}`);
      const write = (list: readonly string[]): Atomic =>
        list.reduce((atomic, key) => atomic.set(key, 1), store.atomic());
      const check = (list: readonly string[]): Atomic =>
        list.reduce((atomic, key) => atomic.check({ key }), store.atomic());

      t.is(await codeOf(() => write(written).commit()), 'RAFT_INVALID_OPTION');
      t.is(await codeOf(() => check(names).commit()), 'RAFT_INVALID_OPTION');
      t.is(await store.count(), 0);
      t.true((await check(names.slice(1)).commit()).succeeded);
      t.true((await write(written.slice(1)).commit()).succeeded);
      t.is(await store.count(), writesMax);
    },
  );

  fact(
    'an invalid step of an atomic write makes commit() reject, and nothing is written',
    async (t, { store }) => {
      const wrong: readonly ((write: Atomic) => Atomic)[] = [
        (write) => write.check(undefined as never),
        (write) => write.check({ key: 'a', revision: -1 }),
        (write) => write.set('a', 1, { ttlMs: -1 }),
        (write) => write.increment('a', Number.NaN),
      ];

      for (const add of wrong) {
        t.is(
          await codeOf(() => add(store.atomic().set('b', 1)).set('c', 1).commit()),
          'RAFT_INVALID_OPTION',
        );
      }
      const noLease = store.atomic().set('b', 1).set('a', 1, { leaseId: 'abcdef' });
      t.is(await codeOf(() => noLease.commit()), 'RAFT_LEASE_ENDED');
      t.is(await store.count(), 0);
    },
  );

  fact(
    'setMany() writes all keys in one revision, accepts any iterable of pairs, and rejects other input',
    async (t, { store }) => {
      const { revision } = await store.setMany([
        ['a', 1],
        ['b', 2],
        [Buffer.from('a'), 3],
      ]);

      const entries = await all(store.entries());

      t.deepEqual(
        entries.map(({ key, value }) => [key, value]),
        [
          ['a', 3],
          ['b', 2],
        ],
      );
      for (const entry of entries) t.is(entry.revision, revision);
      t.like(await store.setMany([]), { succeeded: true, revision });
      t.like(await store.setMany(new Map([['c', 1]])), { revision: revision + 1 });
      for (const wrong of [1, ['a'], [['a', 1], 2]]) {
        const call = (): unknown => store.setMany(wrong as Parameters<Store['setMany']>[0]);
        t.is(await codeOf(call), 'RAFT_INVALID_OPTION');
      }
    },
  );
}
