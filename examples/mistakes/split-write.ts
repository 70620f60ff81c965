/** A sale is two writes. If the store fails between them, an item is gone without an order. */
import assert from 'node:assert/strict';
import type { Store } from 'balsa';
import type { Sim } from 'balsa/test';
import { isPassing } from './retry.ts';

export async function wrong(store: Store, order: string): Promise<void> {
  await store.increment('stock', -1);
  await store.set(`order/${order}`, 'tea');
}

/** Does both writes, or none. */
export async function right(store: Store, order: string): Promise<void> {
  await store.atomic().increment('stock', -1).set(`order/${order}`, 'tea').commit();
}

export async function check(sim: Sim, sell: typeof right): Promise<void> {
  await sim.cluster.set('stock', 10);
  await sim.run('shop', async (store) => {
    for (const order of ['1', '2', '3']) {
      // The customer sees an error page, and the shop goes on.
      await sell(store, order).catch((error) => assert.ok(isPassing(error), error));
    }
  });

  // One read, because a sale that has timed out may still be done.
  const [stock, ...orders] = await sim.cluster.getMany(['stock', 'order/1', 'order/2', 'order/3']);
  assert.equal(stock, 10 - orders.filter(Boolean).length, 'The stock does not match the orders.');
}
