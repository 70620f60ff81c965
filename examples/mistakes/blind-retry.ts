/** A payment times out and is sent again. But it was done, and only its reply was lost. */
import assert from 'node:assert/strict';
import type { Store } from 'balsa';
import type { Sim } from 'balsa/test';
import { retry } from './retry.ts';

export async function wrong(store: Store, payment: { id: string; amount: number }): Promise<void> {
  await retry(() => store.increment('balance', payment.amount));
}

/** Gives the write an idempotency key, so that a repeat changes nothing. */
export async function right(store: Store, payment: { id: string; amount: number }): Promise<void> {
  await retry(() => store.increment('balance', payment.amount, { once: payment.id }));
}

export async function check(sim: Sim, deposit: typeof right): Promise<void> {
  await sim.run('till', async (store) => {
    for (const id of ['p1', 'p2', 'p3']) await deposit(store, { id, amount: 10 });
  });

  assert.equal(await sim.cluster.get('balance'), 30, 'A payment was not counted exactly once.');
}
