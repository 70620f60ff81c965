/**
 * Tests the timeouts of the adapters and the queue while the store's host process, or etcd, is
 * frozen with SIGSTOP.
 */
import { setTimeout as sleep } from 'node:timers/promises';
import test, { type ExecutionContext } from 'ava';
import { balsaDriver } from '../../../src/features/adapters/unstorage/index.ts';
import { openQueue } from '../../../src/features/queue/index.ts';
import { openStore } from '../../../src/index.ts';
import { etcdOfFile, quickEtcd, soakWithEtcd, urlOf } from '../../etcd/members.ts';
import { directoryOf } from '../../support/directory.ts';
import { adapters, callAdapters, callQueue, endingOf, notTimedOut } from './calls.ts';
import { startCounter } from './stores.ts';

const timeoutMs = 300;
const etcd = etcdOfFile(quickEtcd);

async function checkFrozen(t: ExecutionContext, store, freeze: () => () => void): Promise<void> {
  const jobs = openQueue(store, 'busy');
  await jobs.add(1);
  let worker: ReturnType<typeof jobs.work>;
  const job = await new Promise((resolve) => {
    const handler = (one) => new Promise(() => resolve(one));
    worker = jobs.work(handler, { leaseTtlMs: 60_000 }).on('error', () => {});
  });
  const sessions = adapters['express-session'].open(store, timeoutMs);

  const thaw = freeze();
  const endings = await Promise.all([
    callAdapters(store, timeoutMs),
    callQueue(store, { timeoutMs }),
    endingOf('finish', () => job.finish(() => {}, { timeoutMs })),
    endingOf('save', () => sessions.set('ann', { cookie: {} })),
  ]);
  const logout = await endingOf('logout', () => sessions.destroy('ann'));
  await worker.close({ timeoutMs });
  thaw();
  while ((await endingOf('logout', () => sessions.destroy('ann'))).error) await sleep(10);

  t.deepEqual(notTimedOut([...endings.flat(), logout]), []);
  // The logout is queued behind a save that may still be applied. On etcd, the save may instead
  // fail earlier, while it requests its lease.
  const isHeldBack = endings[3].error.details.outcome === 'unknown';
  t.is(logout.error.details.outcome, isHeldBack ? 'rejected' : 'unknown');
  t.false(await store.has('express-session/default/ann'));
  t.is((await openQueue(store, 'q').counts()).waiting, 0);
}

test.serial(
  'every adapter and queue call fails at its timeout while the host process is frozen',
  async (t) => {
    const dataDir = directoryOf(t);
    await using host = await startCounter(dataDir);
    await using store = await openStore({ dataDir, shared: true, retry: true });
    const options = { dataDir, storeOptions: { retry: true }, timeoutMs };
    const [joined, fresh] = [
      balsaDriver({ ...options, namespace: 'default', timeoutMs: 30_000 }),
      balsaDriver({ ...options, namespace: 'default' }),
    ];
    await joined.setItem('a', '1');
    let opening: Promise<unknown>;

    await checkFrozen(t, store, () => {
      host.kill('SIGSTOP');
      opening = endingOf('open', () => fresh.setItem('never', '1'));
      return () => host.kill('SIGCONT');
    });

    t.deepEqual(notTimedOut([await opening]), []);
    t.false(await joined.hasItem('never'));
    await joined.dispose();
    await fresh.dispose().catch(() => undefined);
  },
);

soakWithEtcd(
  'every adapter and queue call fails at its timeout while etcd is frozen',
  async (t) => {
    const members = await etcd();
    await using store = await openStore(urlOf(members), { retry: true });

    await checkFrozen(t, store, () => {
      const [processId] = members.processIds;
      const thaw = (): void => void process.kill(processId, 'SIGCONT');
      t.teardown(thaw);
      process.kill(processId, 'SIGSTOP');
      return thaw;
    });
  },
);
