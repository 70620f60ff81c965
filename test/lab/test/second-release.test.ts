/** Tests that releasing a lock or closing a lease can be retried after it has failed. */
import test from 'ava';
import { simulate } from '../../../src/lab/test/index.ts';

test('lock.release() and lease.close() fail while the client is cut off, and succeed when called again', async (t) => {
  await simulate({ seed: 1, faults: 'none', requestTimeoutMs: 100 }, (sim) =>
    sim.run('a', async (store) => {
      const [lock, lease] = await Promise.all([store.lock('l'), store.lease()]);
      const end = () => Promise.allSettled([lock.release(), lease.close()]);
      const fault = sim.cutOff('a');
      const first = await end();
      fault.release();

      const second = await end();

      t.like(first, [{ status: 'rejected' }, { status: 'rejected' }]);
      t.like(second, [{ status: 'fulfilled' }, { status: 'fulfilled' }]);
      t.deepEqual(await store.locks(), []);
    }),
  );
});
