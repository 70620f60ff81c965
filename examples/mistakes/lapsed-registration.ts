/** A service registers under a lease. When the lease ends, it runs on, and nobody can find it. */
import assert from 'node:assert/strict';
import { setTimeout as sleep } from 'node:timers/promises';
import type { Lease, Store } from 'balsa';
import type { Sim } from 'balsa/test';
import { retry } from './retry.ts';

async function register(store: Store): Promise<Lease> {
  const lease = await store.lease({ ttlMs: 3000 });
  await store.set('service/mail', 'port 25', { leaseId: lease.id });
  return lease;
}

export async function wrong(store: Store, stop: AbortSignal): Promise<void> {
  await retry(() => register(store));
  while (!stop.aborted) {
    await sleep(1000);
  }
}

/** Registers again when the lease has ended. */
export async function right(store: Store, stop: AbortSignal): Promise<void> {
  let lease = await retry(() => register(store));
  while (!stop.aborted) {
    if (lease.signal.aborted) lease = await retry(() => register(store));
    await sleep(1000);
  }
}

export async function check(sim: Sim, serve: typeof right): Promise<void> {
  const stop = new AbortController();
  const service = sim.run('mail', (store) => serve(store, stop.signal));

  // The service may be missing during a fault. It has five minutes to come back.
  await sleep(5000);
  const deadline = Date.now() + 300_000;
  while ((await sim.cluster.get('service/mail')) === undefined) {
    assert.ok(Date.now() < deadline, 'The service is running but is not registered.');
    await sleep(1000);
  }
  stop.abort();
  await service;
}
