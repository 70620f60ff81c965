/** Tests that code that awaits a worker's event runs before the worker starts its next job. */
import { once } from 'node:events';
import { openQueue } from '../../../src/features/queue/index.ts';
import { hangMs } from '../../support/hang.ts';
import { hourMs, onEachStore } from '../adapters/stores.ts';

const fail = () => Promise.reject(new Error('no'));

const cases = [
  ['failed', { attemptsMax: 1 }, fail],
  ['failed', { backoffMs: hourMs }, fail],
  ['failed', { backoffMs: 0 }, fail],
  ['failed', { attemptsMax: 1, timeoutMs: 1 }, ({ signal }) => once(signal, 'abort')],
  ['completed', {}, () => {}],
  ['completed', { keepMs: hourMs }, ({ finish }) => finish(() => {})],
  ['error', { keepMs: hourMs }, () => Symbol('no value')],
] as const;

onEachStore(
  'a worker that is closed in response to an event starts no further job @slow',
  async (t, store) => {
    for (const [at, [event, options, handler]] of cases.entries()) {
      const queue = openQueue(store, `q${at}`);
      const [, next] = await queue.addMany(['first', 'next'], options);
      const ran = [];
      const worker = queue.work((job) => ran.push(job.data) && handler(job));

      await once(worker, event, { signal: AbortSignal.timeout(hangMs) });
      for (let layer = 0; layer < 50; layer += 1) await undefined;
      await worker.close();

      t.deepEqual(ran, ['first'], `case ${at}`);
      t.like(await queue.job(next), { state: 'waiting', attempts: 0 }, `case ${at}`);
    }
  },
);

onEachStore(
  "if there is a 'failed' listener, the worker does not take the next job in the commit that records a failure",
  async (t, store) => {
    const queue = openQueue(store, 'q');
    const [first, next] = await queue.addMany([1, 2], { attemptsMax: 1 });
    const key = `balsa-queue/v1/q/waiting/${next}`;
    const { revision } = await store.entry(key);
    const worker = queue.work(fail);

    await once(worker, 'failed', { signal: AbortSignal.timeout(hangMs) });
    const [failed] = await Promise.all([queue.job(first), worker.close()]);

    t.is(failed.state, 'failed');
    t.like(await store.entry(key), { revision });
  },
);
