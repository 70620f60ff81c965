/**
 * Tests the timeout error of a slow transaction that keeps conflicting with another client's plain
 * writes, which never wait for it.
 */
import test from 'ava';
import { simulate } from '../../../src/lab/test/index.ts';

/** Resolves to the error of `slow`, which runs while another client calls `busy` without a pause. */
async function errorOf(busy, slow) {
  let error: unknown;
  await simulate({ seed: 1, faults: 'none' }, async (sim) => {
    let isOver = false;
    const loop = sim.run('busy', async (store) => {
      while (!isOver) await busy(store);
    });
    error = await sim.run('slow', slow).then(
      () => undefined,
      (reason) => reason,
    );
    isOver = true;
    await loop;
  });
  return error;
}

const limit = { timeoutMs: 400 };
const work = () => new Promise((resolve) => setTimeout(resolve, 40));
const count = (store) => store.increment('hits');
const readAndWrite = (store) =>
  store.transaction(async (tx) => {
    const [, hits = 0] = await tx.getMany(['quiet', 'hits']);
    await work();
    tx.set('hits', hits + 1);
  }, limit);
const readRange = (store) =>
  store.transaction(async (tx) => {
    const keys = await tx.count({ prefix: 'hit' });
    await work();
    tx.set('keys', keys);
  }, limit);

test.serial(
  'a transaction that times out because of conflicts names the contended key @slow',
  async (t) => {
    const error = await errorOf(count, readAndWrite);

    t.like(error, { code: 'RAFT_TIMEOUT', details: { key: 'hits' } });
    t.true(error.details.conflicts > 2);
    t.regex(error.message, /other writes to the key 'hits'.*tx\.increment.*withLock/);
  },
);

test.serial(
  'a transaction that times out because of conflicts in a range says that a key range was contended @slow',
  async (t) => {
    const error = await errorOf(count, readRange);

    t.like(error, { code: 'RAFT_TIMEOUT', details: { key: undefined } });
    t.regex(error.message, /other writes to a key range.*withLock/);
  },
);

test.serial(
  'each remedy that the timeout error suggests lets the transaction commit @slow',
  async (t) => {
    const locked = (call) => (store) => store.withLock('hits', call);
    const slowly = (write) => (store, before) =>
      store.transaction(async (tx) => {
        await work();
        write(tx, before);
      }, limit);
    const adds = slowly((tx) => tx.increment('hits'));
    const copies = slowly((tx, hits) => tx.set('seen', hits ?? 0));

    t.is(await errorOf(count, adds), undefined);
    t.is(await errorOf(locked(count), locked(readAndWrite)), undefined);
    t.is(await errorOf(locked(count), locked(readRange)), undefined);
    t.is(await errorOf(count, async (store) => copies(store, await store.get('hits'))), undefined);
  },
);
