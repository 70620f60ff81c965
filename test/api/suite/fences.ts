/**
 * Tests fenced writes, which require a lock and which the store rejects once that lock is lost.
 * `../suite.ts` runs these tests on every kind of store.
 */

import { once } from 'node:events';
import { outside } from '../../../src/api/call-context.ts';
import { all, codeOf, type Fact } from './stage.ts';

const writes = [
  (locked) => locked.set('a', 2),
  (locked) => locked.set('a', 2, { ifAbsent: true }),
  (locked) => locked.set('b', 2, { once: `set ${locked.token}`, ttlMs: 60_000 }),
  (locked) => locked.increment('a'),
  (locked) => locked.cas('a', 3, 4),
  (locked) => locked.setMany([['a', 2]]),
  (locked) => locked.expire('a', 60_000),
  (locked) => locked.persist('a'),
  (locked) => locked.atomic().set('a', 2).commit(),
  (locked) => locked.transaction((tx) => tx.set('a', 2)),
  (locked) => locked.transaction((tx) => tx.get('a')),
  (locked) => locked.withLock('inner', (inner) => inner.set('a', 2)),
  (locked) => locked.deleteMany(['a']),
  (locked) => locked.delete('a'),
  (locked) => locked.delete({ prefix: '' }),
];

export function testFences(fact: Fact): void {
  fact(
    'withLock() runs callbacks one at a time, and releases the lock even if one throws',
    async (t, { store, open }) => {
      const clients = [store, await open()];
      const add = async (locked) => locked.set('n', ((await locked.get('n')) ?? 0) + 1);

      await Promise.all(Array.from({ length: 10 }, (_, at) => clients[at % 2].withLock('l', add)));
      const fail = () => Promise.reject(new Error('no paper'));

      t.regex(await codeOf(() => store.withLock('l', fail)), /no paper/);
      t.is(await store.withLock('l', (locked) => locked.get('n')), 10);
      t.deepEqual(await store.locks(), []);
    },
  );

  fact(
    'every kind of fenced write succeeds while the lock is held, and leaves the lock intact',
    async (t, { store }) => {
      await store.withLock('l', async (locked, signal) => {
        for (const write of writes) t.is(await codeOf(() => write(locked)), 'done', `${write}`);

        t.false(signal.aborted);
        t.deepEqual(await store.locks(), [{ name: 'l', token: locked.token, waiters: 0 }]);
      });

      t.is(await store.count(), 0);
    },
  );

  fact(
    'every kind of fenced write fails with RAFT_LEASE_ENDED before the holder notices that it lost the lock',
    async (t, stage) => {
      const { store } = stage;
      const other = await stage.open();
      await store.set('a', 1);
      const before = await all(store.entries());
      const { lock } = Object.getPrototypeOf(store);
      // Simulate a paused holder, whose signal never reports that the lock was lost.
      const deaf = async (...args) =>
        Object.defineProperty(await lock.apply(store, args), 'signal', {
          value: new AbortController().signal,
        });
      Object.defineProperty(store, 'lock', { value: deaf, configurable: true });

      await store.withLock('l', async (locked) => {
        await other.breakLock('l');
        await using _next = await outside(() => other.lock('l'));

        for (const write of writes) {
          const error = await t.throwsAsync(write(locked), undefined, `${write}`);
          t.like(error, { code: 'RAFT_LEASE_ENDED', details: { outcome: 'rejected', lock: 'l' } });
        }
        // The callback may forget to use `locked`.
        for (const write of writes)
          t.is(await codeOf(() => write(store)), 'RAFT_LEASE_ENDED', `${write}`);
      });

      t.deepEqual(await all(store.entries()), before);
    },
  );

  fact(
    'losing a lock does not affect writes in outside(), or with lock: []',
    async (t, { store }) => {
      await store.withLock('l', async (_, signal) => {
        await Promise.all([once(signal, 'abort'), store.breakLock('l')]);
        await outside(() => store.set('a', 1));
        await store.set('b', 1, { lock: [] });
      });

      t.deepEqual(await store.getMany(['a', 'b']), [1, 1]);
    },
  );

  fact(
    'the signal in withLock() aborts when the lock is lost or the caller aborts',
    async (t, { store, open }) => {
      const other = await open();
      const controller = new AbortController();

      const lost = store.withLock('l', async (locked, signal) => {
        await Promise.all([once(signal, 'abort'), other.breakLock('l')]);
        await locked.set('a', 1);
      });

      t.is(await codeOf(() => lost), 'RAFT_LEASE_ENDED');
      const aborted = (_, signal) => controller.abort('enough') ?? signal.reason;
      t.is(await store.withLock('l', aborted, { signal: controller.signal }), 'enough');
    },
  );

  fact(
    'withLock() waits for the writes that its callback started, and rejects later ones',
    async (t, { store }) => {
      const kept = await store.withLock('l', (locked) => {
        for (let count = 0; count < 5; count += 1) void locked.increment('n');
        return locked;
      });

      t.is(await codeOf(() => kept.increment('n')), 'RAFT_LEASE_ENDED');
      t.is(await store.get('n'), 5);
    },
  );

  fact('a fenced increment() resolves to the new number', async (t, { store }) => {
    await store.set('n', 2);

    t.is(await store.withLock('l', (locked) => locked.increment('n', 5)), 7);
  });

  fact(
    'the lock option accepts one or several held locks, and rejects released locks and other values',
    async (t, { store }) => {
      const [one, two] = [await store.lock('one'), await store.lock('two')];
      const set = (lock) => codeOf(() => store.atomic().set('a', 1).commit({ lock }));
      t.is(await set([one, two]), 'done');

      await two.release();

      t.deepEqual([await set(one), await set([one, two])], ['done', 'RAFT_LEASE_ENDED']);
      for (const lock of ['one', one.token, null, [null], { name: 'one' }]) {
        t.is(await set(lock), 'RAFT_INVALID_OPTION');
      }
      const twice = (locked) => locked.withLock('l', () => {});
      t.is(await codeOf(() => store.withLock('l', twice)), 'RAFT_INVALID_OPTION');
      t.is(await codeOf(() => store.withLock('l')), 'RAFT_INVALID_OPTION');
    },
  );
}
