/**
 * Each shop adds an order, and then renews the report under a lock. A holder that has lost the lock
 * does not know it yet, and writes its old report over a newer one.
 */
import assert from 'node:assert/strict';
import { setTimeout as sleep } from 'node:timers/promises';
import type { Store } from 'balsa';
import type { Sim } from 'balsa/test';
import { retry } from './retry.ts';

interface Report {
  readonly orders: number;
  readonly token?: number;
}

async function makeReport(store: Store): Promise<Report> {
  const orders = await store.count({ prefix: 'order/' });
  await sleep(500);
  return { orders };
}

export async function wrong(store: Store): Promise<void> {
  const lock = await store.lock('report', { ttlMs: 3000 });
  try {
    const report = await makeReport(store);
    await store.set('report', report);
  } finally {
    await lock.release();
  }
}

/** Stores the fencing token with the report, and never overwrites a higher one. */
export async function right(store: Store): Promise<void> {
  const lock = await store.lock('report', { ttlMs: 3000 });
  try {
    const report = await makeReport(store);
    await store.transaction(async (tx) => {
      const { token = 0 } = (await tx.get<Report>('report')) ?? {};
      if (token < lock.token) tx.set('report', { ...report, token: lock.token });
    });
  } finally {
    await lock.release();
  }
}

export async function check(sim: Sim, renewReport: typeof right): Promise<void> {
  const shops = ['north', 'south', 'west'];
  const sell = async (store: Store, shop: string): Promise<void> => {
    await sleep(Math.random() * 1000);
    await retry(() => store.set(`order/${shop}`, 'tea'));
    await retry(() => renewReport(store));
  };
  await Promise.all(shops.map((shop) => sim.run(shop, (store) => sell(store, shop))));

  const report = await sim.cluster.get<Report>('report');
  assert.equal(report?.orders, shops.length, 'An old report overwrote a newer one.');
}
