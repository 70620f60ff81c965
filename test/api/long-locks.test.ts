/** Writes that a long-running `withLock` callback makes on the store instead of on `locked`. */
import { setTimeout as sleep } from 'node:timers/promises';
import test from 'ava';
import { openStore } from '../../src/index.js';

test('a holder that has made many writes is fenced again after a pause', async (t) => {
  await using store = await openStore({ size: 1, threads: 0 });

  const holding = store.withLock('lock', async () => {
    // More writes than are traced at once, and a longer pause than the ration needs.
    await Promise.all(Array.from({ length: 600 }, (_, at) => store.set(`key/${at}`, at)));
    await sleep(300);
    // The store ends the lock before it applies the write, but the holder does not know yet.
    await Promise.all([store.breakLock('lock'), store.set('late', true)]);
  });

  await t.throwsAsync(holding, { code: 'RAFT_LEASE_ENDED' });
  t.false(await store.has('late'));
});
