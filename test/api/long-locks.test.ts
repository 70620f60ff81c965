/**
 * Tests fencing in a long-running `withLock` callback: once the lock is lost, the callback's writes
 * must fail, even if it makes them on the store instead of on its `locked` argument. balsa
 * recognizes such writes by their stack traces. It captures those only at a limited rate, so a
 * burst of writes suspends the check for a moment.
 */
import { setTimeout as sleep } from 'node:timers/promises';
import test from 'ava';
import { openStore } from '../../src/index.js';

test('after a burst of 600 writes and a pause, a write inside withLock() is fenced again', async (t) => {
  await using store = await openStore({ size: 1, threads: 0 });

  const holding = store.withLock('lock', async () => {
    // Make more writes than are traced in one burst, and pause until tracing is available again.
    await Promise.all(Array.from({ length: 600 }, (_, at) => store.set(`key/${at}`, at)));
    await sleep(300);
    // The store breaks the lock before it applies the write, but the holder does not know yet.
    await Promise.all([store.breakLock('lock'), store.set('late', true)]);
  });

  await t.throwsAsync(holding, { code: 'RAFT_LEASE_ENDED' });
  t.false(await store.has('late'));
});
