/**
 * Tests revisions, the store-wide counter of writes, and reads of past revisions. `../suite.ts`
 * runs these tests on every kind of store.
 */
import type { ReadOptions, Store } from '../../../src/api/store.ts';
import { all, codeOf, type Fact, setAll } from './stage.ts';

/** The revision of the store. */
async function now(store: Store): Promise<number> {
  return (await store.atomic().commit()).revision;
}

export function testHistory(fact: Fact): void {
  fact(
    'a write creates exactly one revision, however many keys it changes',
    async (t, { store }) => {
      const start = await now(store);

      const writes = [
        () => store.set('a', 1),
        () => store.set('a', 1),
        () =>
          store.setMany([
            ['b', 1],
            ['c', 1],
            ['d', 1],
          ]),
        () => store.cas('a', 1, 2),
        () => store.atomic().set('a', 3).delete('b').increment('n').commit(),
        () => store.delete({ prefix: '' }),
      ];
      for (const [at, write] of writes.entries()) {
        t.like(await write(), { succeeded: true, revision: start + 1 + at }, `${write}`);
      }
      await store.increment('n');
      await store.transaction((tx) => tx.set('a', 1));

      t.is(await now(store), start + writes.length + 2);
    },
  );

  fact(
    'a call that changes nothing creates no revision',
    async (t, { store }) => {
      const { revision } = await store.set('a', 1);

      const calls = [
        () => store.get('a'),
        () => all(store.entries()),
        () => store.delete('b'),
        () => store.delete({ prefix: 'b' }),
        () => store.set('a', 2, { ifAbsent: true }),
        () => store.cas('a', 2, 3),
        () => store.atomic().check({ key: 'a', revision: 0 }).set('a', 2).commit(),
        () => store.atomic().check({ key: 'a', revision }).commit(),
        () => store.atomic().delete('b').commit(),
        () => store.transaction((tx) => tx.get('a')),
        () => store.lease().then((lease) => lease.close()),
      ];

      for (const call of calls) {
        await call();
        t.is(await now(store), revision, `${call}`);
      }
    },
    'visibleRevisions',
  );

  fact(
    "an entry's version increases with each write, and restarts at 1 after a delete",
    async (t, { store }) => {
      const first = await store.set('a', 'x');
      t.like(await store.entry('a'), {
        key: 'a',
        value: 'x',
        version: 1,
        createRevision: first.revision,
        revision: first.revision,
        leaseId: undefined,
      });

      const second = await store.set('a', 'x');
      t.like(await store.entry('a'), {
        version: 2,
        createRevision: first.revision,
        revision: second.revision,
      });

      await store.delete('a');
      const { revision } = await store.set('a', 'x');
      t.like(await store.entry('a'), { version: 1, createRevision: revision, revision });
    },
  );

  fact('each write returns a higher index than the previous one', async (t, { store }) => {
    let last = 0;
    for (let count = 0; count < 5; count++) {
      const { index } = await store.set('a', count);
      t.true(index > last);
      last = index;
    }
  });

  fact('every kind of read can read a past revision', async (t, { store }) => {
    const { revision } = await store.setMany([
      ['a', 1],
      ['b', 1],
    ]);
    await store.set('a', 2);
    await store.delete('b');
    await store.set('c', 2);

    const past: ReadOptions = { revision };

    t.is(await store.get('a', past), 1);
    t.like(await store.entry('b', past), { value: 1, version: 1, revision });
    t.is(await store.entry('c', past), undefined);
    t.deepEqual(await store.getMany(['a', 'b', 'c'], past), [1, 1, undefined]);
    t.is(await store.count({}, past), 2);
    t.deepEqual(await all(store.keys({}, past)), ['a', 'b']);
    t.deepEqual(
      (await all(store.entries({}, past))).map(({ value }) => value),
      [1, 1],
    );
    t.deepEqual(await store.getMany(['a', 'b', 'c']), [2, undefined, 2]);
  });

  fact('reading or compacting a future revision is rejected', async (t, { store }) => {
    const revision = (await now(store)) + 100;

    for (const read of readsOf(store, { revision })) {
      t.is(await codeOf(read), 'RAFT_INVALID_OPTION', `${read}`);
    }
    t.is(await codeOf(() => store.compact(revision)), 'RAFT_INVALID_OPTION');
  });

  fact(
    'compact() keeps the given revision readable, and earlier ones fail with RAFT_COMPACTED',
    async (t, { store }) => {
      const before = await store.set('a', 1);
      const { revision } = await store.set('a', 2);
      await store.set('a', 3);

      await store.compact(revision);

      t.is(await store.get('a', { revision }), 2);
      t.is(await store.get('a'), 3);
      for (const read of readsOf(store, { revision: before.revision })) {
        await t.throwsAsync(async () => await read(), { code: 'RAFT_COMPACTED' }, `${read}`);
      }
      const error = await t.throwsAsync(store.get('a', { revision: before.revision }));
      t.like(error, { details: { revision, outcome: 'rejected' } });
      t.is(await codeOf(() => store.compact(revision)), 'RAFT_COMPACTED');
    },
  );

  fact(
    'a write that was acknowledged to one client is immediately visible to another',
    async (t, { store, open }) => {
      const other = await open();
      for (let count = 0; count < 50; count++) {
        const { revision } = await store.set('a', count);

        t.like(await other.entry('a'), { value: count, revision });
      }
    },
  );

  fact(
    'getMany() reads all keys at one revision while another client writes',
    async (t, { store, open }) => {
      const other = await open();
      const keys = ['a', 'b', 'c'];
      const writes = setAll(
        { set: (_, value) => other.setMany(keys.map((key) => [key, value])) } as Store,
        Array.from({ length: 100 }, (_, count) => ['all', count] as const),
      );

      for (let count = 0; count < 50; count++) {
        const values = await store.getMany(keys);
        t.is(new Set(values).size, 1, `${values}`);
      }
      await writes;
    },
  );
}

function readsOf(store: Store, options: ReadOptions): (() => unknown)[] {
  return [
    () => store.get('a', options),
    () => store.entry('a', options),
    () => store.getMany(['a'], options),
    () => store.count({}, options),
    () => all(store.keys({}, options)),
    () => all(store.entries({}, options)),
  ];
}
