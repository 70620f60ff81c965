/**
 * Tests that locks have one holder at a time, are granted in order, are separate from keys, and
 * leave nothing behind. `../suite.ts` runs these tests on every kind of store.
 */
import { once } from 'node:events';
import type { Lock, Store } from '../../../src/api/store.ts';
import { until } from '../../support/until.ts';
import { all, codeOf, type Fact, inShort } from './stage.ts';

/** Resolves when a lock has `count` waiters. */
async function haveQueued(store: Store, name: string, count: number): Promise<void> {
  await until(
    async () => (await store.locks()).find((lock) => lock.name === name)?.waiters === count,
  );
}

/** Requests a lock that is held, and resolves once the request is in the wait queue. */
async function queueUp(store: Store, name: string): Promise<{ readonly lock: Promise<Lock> }> {
  const { waiters = 0 } = (await store.locks()).find((lock) => lock.name === name) ?? {};
  const lock = store.lock(name);
  await haveQueued(store, name, waiters + 1);
  return { lock };
}

export function testLocks(fact: Fact): void {
  // A shared error would carry one caller's annotations to the next, and its stack trace would keep
  // the first caller's data in memory.
  fact("each released lock's signal has a separate abort reason object", async (t, { store }) => {
    const first = await store.withLock('l', (_, signal) => signal);
    const second = await store.withLock('l', (_, signal) => signal);

    // The embedded store aborts with a DOMException, and etcd with RAFT_LEASE_ENDED.
    t.true(first.reason.name === 'AbortError' || first.reason.code === 'RAFT_LEASE_ENDED');
    t.not(first.reason, second.reason);
  });

  fact(
    'a lock has one holder at a time, and each holder gets a higher token',
    async (t, { store, open }) => {
      const clients = [store, await open()];
      const tokens: number[] = [];
      let holders = 0;

      await Promise.all(
        Array.from({ length: 20 }, async (_, at) => {
          const lock = await clients[at % 2]?.lock('l');
          holders += 1;
          t.is(holders, 1);
          tokens.push(lock?.token ?? 0);
          await store.get('something');
          holders -= 1;
          await lock?.release();
        }),
      );

      t.is(tokens.length, 20);
      t.deepEqual(
        tokens,
        [...new Set(tokens)].sort((a, b) => a - b),
      );
      t.deepEqual(await store.locks(), []);
    },
  );

  fact(
    "waiters acquire a lock in request order, and don't block other locks",
    async (t, { store, open }) => {
      const other = await open();
      const order: number[] = [];
      const first = await store.lock('l');
      const waiting: Promise<unknown>[] = [];
      for (let at = 0; at < 6; at++) {
        const { lock } = await queueUp(at % 2 === 0 ? store : other, 'l');
        waiting.push(
          lock.then(async (held) => {
            order.push(at);
            await held.release();
          }),
        );
      }
      await using free = await store.lock('other');

      t.is(free.name, 'other');
      t.deepEqual(order, []);
      await first.release();
      await Promise.all(waiting);

      t.deepEqual(order, [0, 1, 2, 3, 4, 5]);
    },
  );

  fact(
    "keys and locks under a lock's name, such as user/ann for user, don't block that lock",
    async (t, { store }) => {
      await store.set('user/ann', 1);
      await using _below = await store.lock('user/bob');

      await using lock = await store.lock('user', { timeoutMs: 30_000 });

      t.is(lock.name, 'user');
    },
  );

  fact(
    'a lock is invisible to ranges and watches, and survives a delete of all keys',
    async (t, stage) => {
      const { store } = stage;
      const { revision: since } = await store.set('job/0', 0);
      await using lock = await store.lock('job');
      await store.set('job/1', 1);

      t.deepEqual(await all(store.keys({ prefix: 'job/' })), ['job/0', 'job/1']);
      t.is(await store.count(), 2);
      t.like(await store.delete({ prefix: '' }), { deleted: 2 });

      t.deepEqual(await store.locks(), [{ name: 'job', token: lock.token, waiters: 0 }]);
      t.false(lock.signal.aborted);
      const watch = store.watch({}, { since });
      t.is(inShort((await watch.next()).value), 'job/1=1');
      t.is(inShort((await watch.next()).value), '-job/0 -job/1');
      await watch.return?.();
    },
  );

  fact(
    'locks() lists the locks by name, with their tokens and numbers of waiters',
    async (t, { store }) => {
      await using second = await store.lock('b');
      const first = await store.lock('a');
      const { lock: next } = await queueUp(store, 'a');

      t.deepEqual(await store.locks(), [
        { name: 'a', token: first.token, waiters: 1 },
        { name: 'b', token: second.token, waiters: 0 },
      ]);
      await first.release();
      await (await next).release();
    },
  );

  fact(
    'a waiter that aborts or times out leaves the wait queue, and the next waiter gets the lock',
    async (t, { store }) => {
      const reason = new Error('enough');
      const controller = new AbortController();
      const first = await store.lock('l');
      const aborted = store.lock('l', { signal: controller.signal });
      await haveQueued(store, 'l', 1);
      const { lock: last } = await queueUp(store, 'l');

      controller.abort(reason);

      t.is(await t.throwsAsync(aborted), reason);
      const late = store.lock('l', { timeoutMs: 1_000 });
      const error = await t.throwsAsync(late, { code: 'RAFT_TIMEOUT' });
      t.like(error, { details: { outcome: 'rejected', timeoutMs: 1_000 } });
      await haveQueued(store, 'l', 1);
      await first.release();
      await (await last).release();
      t.deepEqual(await store.locks(), []);
    },
  );

  fact("a lock is released when its holder's client closes", async (t, { store, open }) => {
    const holder = await open();
    const lock = await holder.lock('l', { ttlMs: 5_000 });
    const { lock: next } = await queueUp(store, 'l');

    await holder.close();

    t.true((await next).token > lock.token);
    t.true(lock.signal.aborted);
    await (await next).release();
  });

  fact(
    "breakLock() aborts the holder's signal, and passes the lock to the next waiter",
    async (t, stage) => {
      const { store, open } = stage;
      const lock = await store.lock('l');
      const lost = once(lock.signal, 'abort');
      const other = await open();
      const { lock: waiting } = await queueUp(other, 'l');

      t.true(await other.breakLock('l'));

      await lost;
      await using next = await waiting;
      t.true(next.token > lock.token);
      await lock.release();
      t.deepEqual(await store.locks(), [{ name: 'l', token: next.token, waiters: 0 }]);
    },
  );

  fact(
    'breakLock() with a token breaks the lock only if the current holder has that token',
    async (t, { store }) => {
      t.false(await store.breakLock('l'));
      const old = await store.lock('l');
      await old.release();
      await using lock = await store.lock('l');

      t.false(await store.breakLock('l', { token: old.token }));
      t.false(lock.signal.aborted);
      t.true(await store.breakLock('l', { token: lock.token }));
      t.deepEqual(await store.locks(), []);
    },
  );

  fact('lock() and breakLock() reject an invalid lock name', async (t, { store }) => {
    for (const name of ['', 1, undefined, 'half \ud800']) {
      t.is(await codeOf(() => store.lock(name as string)), 'RAFT_INVALID_OPTION');
      t.is(await codeOf(() => store.breakLock(name as string)), 'RAFT_INVALID_OPTION');
    }
    t.is(await codeOf(() => store.lock('n'.repeat(1_024))), 'RAFT_KEY_TOO_LONG');
    t.is(await codeOf(() => store.lock('l', { ttlMs: 0 })), 'RAFT_INVALID_OPTION');
    t.deepEqual(await store.locks(), []);
  });
}
