/**
 * Tests leases and TTLs, which delete keys when their owner stops or their time has passed.
 * `../suite.ts` runs these tests on every kind of store.
 */
import { all, codeOf, type Fact, inShort, until } from './stage.ts';

export function testLeases(fact: Fact): void {
  fact('closing a lease deletes all of its keys in one revision', async (t, { store }) => {
    const lease = await store.lease();
    await store.set('c', 1, { leaseId: lease.id });
    await store.atomic().set('a', 1, { leaseId: lease.id }).set('b', 1).commit();
    await store.transaction((tx) => tx.set('d', 1, { leaseId: lease.id }));
    const watch = store.watch({});

    t.regex(lease.id, /^[1-9a-f][0-9a-f]{0,15}$/);
    t.is((await store.entry('c'))?.leaseId, lease.id);
    t.false(lease.signal.aborted);
    await lease.close();

    t.true(lease.signal.aborted);
    t.deepEqual((await until(watch, 'a')).map(inShort), ['-a -c -d']);
    t.deepEqual(await store.getMany(['a', 'b', 'c', 'd']), [undefined, 1, undefined, undefined]);
    await lease.close();
    await watch.return?.();
  });

  fact(
    'a key belongs to the lease of its latest set(), and increment() keeps that lease',
    async (t, { store }) => {
      await using first = await store.lease();
      await using second = await store.lease();
      for (const key of ['stays', 'moves', 'again', 'number']) {
        await store.set(key, 1, { leaseId: first.id });
      }
      await store.set('stays', 2);
      await store.set('moves', 2, { leaseId: second.id });
      await store.delete('again');
      await store.set('again', 2);
      await store.increment('number');

      t.is((await store.entry('stays'))?.leaseId, undefined);
      t.is((await store.entry('number'))?.leaseId, first.id);
      await first.close();

      const keys = ['stays', 'moves', 'again', 'number'];
      t.deepEqual(await store.getMany(keys), [2, 2, 2, undefined]);
      await second.close();
      t.deepEqual(await store.getMany(keys), [2, undefined, 2, undefined]);
    },
  );

  fact(
    'a write with a closed or unknown lease fails with RAFT_LEASE_ENDED',
    async (t, { store }) => {
      const lease = await store.lease();
      await lease.close();

      for (const leaseId of [lease.id, 'abcdef']) {
        const error = await t.throwsAsync(store.set('a', 1, { leaseId }));
        t.like(error, { code: 'RAFT_LEASE_ENDED', details: { outcome: 'rejected', leaseId } });
      }
      const write = store.atomic().set('b', 1).set('a', 1, { leaseId: lease.id });
      t.is(await codeOf(() => write.commit()), 'RAFT_LEASE_ENDED');
      const run = store.transaction((tx) => tx.set('a', 1, { leaseId: lease.id }));
      t.is(await codeOf(() => run), 'RAFT_LEASE_ENDED');
      t.is(await store.count(), 0);
    },
  );

  fact(
    'a key with ttlMs is deleted after that time, unless it is set again without a TTL',
    async (t, stage) => {
      const { store, supports } = stage;
      const ttlMs = supports.ttlMsMin;
      const watch = store.watch({});
      const startMs = supports.clock.nowMs();
      await store.set('gone', 1, { ttlMs });
      await store.atomic().set('also gone', 1, { ttlMs }).commit();
      await store.set('stays', 1, { ttlMs });
      await store.set('stays', 2);
      // This key expires after the others, so its deletion shows that their TTLs have passed.
      await store.set('alarm', 1, { ttlMs });

      const open = new Set(['gone', 'also gone', 'alarm']);
      while (open.size > 0) {
        const { value } = await watch.next();
        for (const { type, key } of value.changes) {
          if (type === 'delete') open.delete(`${key}`);
          if (key === 'gone' && type === 'delete')
            t.true(supports.clock.nowMs() - startMs >= ttlMs);
        }
      }
      t.is(await store.get('stays'), 2);
      await watch.return?.();
    },
  );

  fact(
    'increment() applies ttlMs only to a key that it creates',
    async (t, { store, supports }) => {
      const ttlMs = supports.ttlMsMin;
      const { revision: since } = await store.set('old', 1);
      await store.increment('old', 1, { ttlMs });
      await store.increment('long', 1, { ttlMs: 3_600_000 });
      await store.increment('long', 1, { ttlMs });
      await store.increment('new', 1, { ttlMs });
      await store.atomic().increment('also new', 1, { ttlMs }).commit();

      const open = new Set(['new', 'also new']);
      for await (const { changes } of store.watch({}, { since })) {
        for (const { type, key } of changes) if (type === 'delete') open.delete(key);
        if (open.size === 0) break;
      }

      t.deepEqual(await store.getMany(['old', 'long']), [2, 2]);
      t.is(await codeOf(() => store.increment('a', 1, { ttlMs: 0 })), 'RAFT_INVALID_OPTION');
    },
  );

  fact('the leaseId of a key with a TTL can be used for other writes', async (t, { store }) => {
    await store.set('a', 1, { ttlMs: 3_600_000 });
    const { leaseId = '' } = (await store.entry('a')) ?? {};

    await store.set('a', 2, { leaseId });
    await store.set('b', 3, { leaseId });

    t.like(await all(store.entries()), [
      { value: 2, leaseId },
      { value: 3, leaseId },
    ]);
  });

  fact('a lease is renewed beyond its ttlMs until its owner closes', async (t, stage) => {
    const { store, supports } = stage;
    const ttlMs = supports.ttlMsMin;
    const owner = await stage.open();
    const lease = await owner.lease({ ttlMs });
    await store.set('a', 1, { leaseId: lease.id });
    const watch = store.watch({});

    // Waiting for this key to expire lets three times the lease's TTL pass.
    await store.set('alarm', 1, { ttlMs: 3 * ttlMs });
    await until(watch, 'alarm');
    t.deepEqual((await until(watch, 'alarm')).map(inShort), ['-alarm']);
    t.is(await store.get('a'), 1);
    t.false(lease.signal.aborted);

    await owner.close();
    t.deepEqual((await until(watch, 'a')).map(inShort), ['-a']);
    t.true(lease.signal.aborted);
    await watch.return?.();
  });

  fact('lease() rejects a ttlMs that is not a positive integer', async (t, { store }) => {
    for (const ttlMs of [0, -1, 1.5, Number.NaN]) {
      t.is(await codeOf(() => store.lease({ ttlMs })), 'RAFT_INVALID_OPTION');
    }
  });
}
