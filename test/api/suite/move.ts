/**
 * Tests `move`, a step of an atomic write that renames the first keys under a prefix. `../suite.ts`
 * runs these tests on every kind of store.
 *
 * `hasMore` in the result means that keys remain under the prefix. The file also checks the range
 * of the `reserveBytes` option.
 */
import type { Store } from '../../../src/api/store.ts';
import { all, codeOf, type Fact, inShort, until } from './stage.ts';

const numbered = (count: number, prefix: string): [string, number][] =>
  Array.from({ length: count }, (_, at) => [prefix + String(at).padStart(4, '0'), at]);

export function testMove(fact: Fact, longFact: Fact): void {
  testResults(fact);
  testGuards(fact);
  testRefusals(fact);
  testSizes(longFact);
}

function testResults(fact: Fact): void {
  fact(
    'move() renames the first keys of a prefix in the same revision as the other writes',
    async (t, stage) => {
      const store = stage.store as Store;
      await store.setMany(Object.entries({ t: 0, 't/': 1, 't/c': 3, 't/b': 2, t0: 4, old: 5 }));
      const watch = store.watch({ prefix: '' });

      const write = store.atomic().move({ prefix: 't/', limit: 2 }, 'doing/');
      const result = await write.delete('old').increment('n').commit();

      t.like(result, { succeeded: true, hasMore: true });
      t.deepEqual(result.moved, await all(store.entries({ prefix: 'doing/' })));
      t.like(result.moved[1], { key: 'doing/b', value: 2, version: 1, revision: result.revision });
      const [seen] = await until(watch, 'n');
      t.is(seen?.revision, result.revision);
      t.is(seen && inShort(seen), '-old n=1 doing/=1 -t/ doing/b=2 -t/b');
      t.deepEqual(await all(store.keys({ prefix: 't' })), ['t', 't/c', 't0']);
    },
  );

  fact('move() reports hasMore, and succeeds if there are no keys to move', async (t, stage) => {
    const store = stage.store as Store;
    await store.setMany(numbered(3, 'a/'));
    await store.delete('a/0002');
    const move = () => store.atomic().move({ prefix: 'a/', limit: 2 }, 'b/');

    const last = await move().commit();
    const idle = await move().commit();
    const counted = await move().increment('n').commit();

    t.deepEqual([last.moved.length, last.hasMore], [2, false]);
    t.like(idle, { succeeded: true, moved: [], hasMore: false });
    t.like(counted, { succeeded: true, moved: [], hasMore: false });
    t.is(await store.get('n'), 1);
  });

  fact(
    'a moved key keeps its TTL or lease, and overwrites an existing target key',
    async (t, stage) => {
      const store = stage.store as Store;
      const lease = await store.lease();
      await store.set('a/lease', 1, { leaseId: lease.id });
      await store.set('a/plain', 2);
      await store.set('a/ttl', 3, { ttlMs: 600_000 });
      const first = await store.set('b/plain', 'old', { leaseId: lease.id });

      const { moved } = await store.atomic().move({ prefix: 'a/', limit: 8 }, 'b/').commit();

      t.deepEqual(moved, await all(store.entries({ prefix: 'b/' })));
      t.like(moved[1], {
        value: 2,
        version: 2,
        createRevision: first.revision,
        leaseId: undefined,
      });
      const leftMs = (await store.ttl('b/ttl')) ?? 0;
      t.true(leftMs > 500_000 && leftMs < 700_000, `${leftMs}`);
      await lease.close();
      t.deepEqual(await all(store.keys({ prefix: '' })), ['b/plain', 'b/ttl']);
    },
  );

  fact("move() sees its client's earlier writes, and none of its later ones", async (t, stage) => {
    const store = stage.store as Store;

    const [, { moved }] = await Promise.all([
      store.set('a/2', 'before'),
      store.atomic().move({ prefix: 'a/', limit: 8 }, 'b/').commit(),
      store.set('a/1', 'after'),
      store.set('b/2', 'after'),
    ]);

    t.like(moved, [{ key: 'b/2', value: 'before' }]);
    t.deepEqual(await store.getMany(['a/1', 'a/2', 'b/2']), ['after', undefined, 'after']);
  });
}

function testGuards(fact: Fact): void {
  fact('move() moves nothing if a check of its atomic write fails', async (t, stage) => {
    const store = stage.store as Store;
    await store.set('a/1', 1);
    const { revision } = await store.set('owner', 'ann');
    const write = store.atomic().check({ key: 'owner' }).check({ key: 'other' });

    const result = await write.move({ prefix: 'a/', limit: 1 }, 'b/').commit();

    t.like(result, { succeeded: false, moved: [], hasMore: false });
    t.deepEqual(
      result.entries?.map((entry) => entry?.revision),
      [revision, undefined],
    );
    t.deepEqual(await all(store.keys({ prefix: '' })), ['a/1', 'owner']);
  });

  fact('a fenced move() fails with RAFT_LEASE_ENDED once the lock is lost', async (t, stage) => {
    const store = stage.store as Store;
    const other = await stage.open();
    await store.setMany(numbered(2, 'a/'));

    const codes = await store.withLock('mover', async (locked) => {
      const move = () => locked.atomic().move({ prefix: 'a/', limit: 1 }, 'b/').commit();
      const held = await codeOf(move);
      await other.breakLock('mover');
      return [held, await codeOf(move)];
    });

    t.deepEqual(codes, ['done', 'RAFT_LEASE_ENDED']);
    t.deepEqual(await all(store.keys({ prefix: '' })), ['a/0001', 'b/0000']);
  });

  fact('move() does not touch a lock whose name is under its prefix', async (t, stage) => {
    const store = stage.store as Store;
    await using lock = await store.lock('a/1');
    await store.set('a/2', 2);

    const result = await store.atomic().move({ prefix: 'a/', limit: 4 }, 'b/').commit({ lock });

    t.deepEqual([result.moved.map(({ key }) => key), result.hasMore], [['b/2'], false]);
    t.like(await store.locks(), [{ name: 'a/1' }]);
  });
}

function testRefusals(fact: Fact): void {
  fact('an invalid move() is rejected, and nothing is written', async (t, stage) => {
    const store = stage.store as Store;
    await store.set('a/1', 1);
    const begin = () => store.atomic().set('other', 1);
    const head = { prefix: 'a/', limit: 1 };
    const wrong = {
      'no limit': () => begin().move({ prefix: 'a/' } as never, 'b/'),
      'limit 0': () => begin().move({ ...head, limit: 0 }, 'b/'),
      'limit 1,025': () => begin().move({ ...head, limit: 1_025 }, 'b/'),
      'no prefix': () => begin().move({ limit: 1 } as never, 'b/'),
      'a bound': () => begin().move({ ...head, gt: 'a/0' } as never, 'b/'),
      'no range': () => begin().move(undefined as never, 'b/'),
      'no target': () => begin().move(head, undefined as never),
      'all keys': () => begin().move({ ...head, prefix: '' }, 'b/'),
      'into itself': () => begin().move(head, 'a/b/'),
      'around itself': () => begin().move(head, 'a'),
      'from the records': () => begin().move({ ...head, prefix: Uint8Array.of(255) }, 'b/'),
      'to the records': () => begin().move(head, Buffer.from('\xff\xff\xffonce/', 'latin1')),
      'a set at the source': () => begin().set('a/2', 1).move(head, 'b/'),
      'a delete at the target': () => begin().move(head, 'b/').delete('b/'),
      'two moves': () => (begin().move(head, 'b/') as ReturnType<typeof begin>).move(head, 'c/'),
    };

    for (const [name, write] of Object.entries(wrong)) {
      t.is(await codeOf(() => write().commit()), 'RAFT_INVALID_OPTION', name);
    }
    t.is(await codeOf(() => begin().move(head, 'b/').commit({ once: 'x' })), 'RAFT_INVALID_OPTION');
    t.deepEqual(await all(store.keys({ prefix: '' })), ['a/1']);
  });

  fact(
    'reserveBytes must be an integer from 0 to 1 MiB, and set() does not accept it',
    async (t, { store }) => {
      const calls = [
        (reserveBytes) => store.atomic().set('a', 1).commit({ reserveBytes }),
        (reserveBytes) => store.transaction((tx) => tx.set('a', 1), { reserveBytes }),
        (reserveBytes) => store.lease({ reserveBytes }),
      ];

      for (const call of calls) {
        for (const right of [0, 2 ** 20]) t.is(await codeOf(() => call(right)), 'done');
        for (const wrong of [-1, 0.5, 2 ** 20 + 1, '1']) {
          t.is(await codeOf(() => call(wrong)), 'RAFT_INVALID_OPTION');
        }
      }
      t.is(
        await codeOf(() => store.set('a', 1, { reserveBytes: 0 } as never)),
        'RAFT_INVALID_OPTION',
      );
    },
  );

  fact(
    'if a renamed key would be too long, the whole write fails with RAFT_KEY_TOO_LONG',
    async (t, stage) => {
      const store = stage.store as Store;
      const keys = ['a/1', `a/${'x'.repeat(1_021)}`];
      await store.setMany(keys.map((key) => [key, 1]));
      const move = (to: string) =>
        store.atomic().increment('n').move({ prefix: 'a/', limit: 2 }, to).commit();

      const error = await t.throwsAsync(move('bbb/'), { code: 'RAFT_KEY_TOO_LONG' });

      t.like(error, { details: { outcome: 'rejected', byteLength: 1_025, keyBytesMax: 1_024 } });
      t.deepEqual(await all(store.keys({ prefix: '' })), keys);
      t.is((await move('bb/')).moved[1]?.key.length, 1_024);
    },
  );
}

function testSizes(longFact: Fact): void {
  longFact(
    'move() takes fewer keys if their values are large, but always at least one',
    async (t, stage) => {
      const store = stage.store as Store;
      const sizes = [300_000, 100_000, 100_000, 100_000];
      for (const [at, size] of sizes.entries()) await store.set(`a/${at}`, 'x'.repeat(size));

      const steps = [];
      for (let left = 3; left > 0; left -= 1) {
        const result = await store.atomic().move({ prefix: 'a/', limit: 8 }, 'b/').commit();
        steps.push([...result.moved.map(({ value }) => (value as string).length), result.hasMore]);
      }

      t.deepEqual(steps, [
        [300_000, true],
        [100_000, 100_000, true],
        [100_000, false],
      ]);
    },
  );

  longFact('repeated moves with the highest limit move all keys in order', async (t, stage) => {
    const store = stage.store as Store;
    const entries = numbered(300, 'a/');
    for (const at of [0, 100, 200]) await store.setMany(entries.slice(at, at + 100));

    const values = [];
    for (let hasMore = true; hasMore;) {
      const write = store.atomic().check({ key: 'stop' }).increment('n');
      const result = await write.move({ prefix: 'a/', limit: 1_024 }, 'b/').commit();
      values.push(...result.moved.map(({ value }) => value));
      hasMore = result.hasMore;
    }

    t.deepEqual(values, [...entries.keys()]);
  });

  longFact('concurrent clients move each key exactly once, in key order', async (t, stage) => {
    const clients = (await Promise.all([1, 2, 3, 4].map(stage.open))) as Store[];
    await stage.store.setMany(numbered(100, 'a/'));
    const taken: { revision: number; value: unknown }[] = [];

    const work = async (client: Store, at: number): Promise<void> => {
      for (let hasMore = true; hasMore;) {
        const result = await client.atomic().move({ prefix: 'a/', limit: 3 }, `b/${at}/`).commit();
        taken.push(...result.moved);
        hasMore = result.hasMore;
      }
    };
    await Promise.all(clients.map(work));

    const values = taken.sort((a, b) => a.revision - b.revision).map(({ value }) => value);
    t.deepEqual(values, [...numbered(100, '').keys()]);
    t.is(await stage.store.count({ prefix: 'b/' }), 100);
  });
}
