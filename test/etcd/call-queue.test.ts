/** Tests how many calls the etcd store's queue runs concurrently under a memory budget. */
import test from 'ava';
import { BudgetShare } from '../../src/api/call-budget.ts';
import { OutstandingBytes } from '../../src/api/client-limits.ts';
import { systemClock } from '../../src/base/time/clock.ts';
import { CallQueue } from '../../src/etcd/call-queue.ts';
import { etcdLimits } from '../../src/etcd/limits.ts';

/** Queues 1,000 calls, waits for all of them, and returns how many started immediately. */
async function begun(bytes: number, share?: BudgetShare): Promise<number> {
  const outstanding = new OutstandingBytes(2 ** 29, share);
  const queue = new CallQueue({ clock: systemClock, outstanding, limits: etcdLimits });
  const call = { timeoutMs: 60_000, signal: undefined, node: undefined };
  const queued = { call, bytes, closing: new AbortController().signal };
  let count = 0;
  const calls = Array.from({ length: 1_000 }, () => queue.run(queued, async () => count++));
  const atOnce = count;
  await Promise.all(calls);
  return atOnce;
}

test('under a memory budget, at most 512 calls or 4 MiB are in flight, and the other calls wait', async (t) => {
  const share = new BudgetShare({ bytesMax: 2 ** 29 }, 'writes');

  t.deepEqual([await begun(10, share), await begun(2 ** 18, share)], [512, 16]);
  t.is(await begun(2 ** 18), 1_000);
});
