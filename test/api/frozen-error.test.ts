/**
 * Tests that store callbacks work when stack traces cannot be configured, as with `node
 * --frozen-intrinsics`.
 */
import { once } from 'node:events';
import { Worker } from 'node:worker_threads';
import test from 'ava';
import { hangMs } from '../support/hang.js';

test('the store can be called inside withLock() and transaction() callbacks when Error is frozen', async (t) => {
  const program = `
    import(${JSON.stringify(import.meta.resolve('../../src/index.js'))}).then(async ({ openStore }) => {
      const store = await openStore({ size: 1, threads: 0 });
      Object.freeze(Error);
      await store.withLock('lock', () => store.set('a', 1));
      await store.transaction(async (tx) => tx.set('b', (await store.get('a')) + 1));
      require('node:worker_threads').parentPort.postMessage(await store.get('b'));
      await store.close();
    });`;
  const worker = new Worker(program, { eval: true });
  t.teardown(() => worker.terminate());

  t.deepEqual(await once(worker, 'message', { signal: AbortSignal.timeout(hangMs) }), [2]);
});
