/** A state machine takes items from the stock. It refuses an order after it has taken a part of it. */
import assert from 'node:assert/strict';
import type { Machine } from 'balsa';
import type { Sim } from 'balsa/test';

/** This file is the module of both machines. Its URL says which one it makes. */
export const wrong: Record<string, URL> = { stock: new URL('?wrong', import.meta.url) };
export const right: Record<string, URL> = { stock: new URL('?right', import.meta.url) };
const isWrong = import.meta.url.endsWith('?wrong');

export function createStateMachine(): Machine {
  let stock: Record<string, number> = { tea: 5, cup: 1 };
  return {
    apply(order: string[]) {
      // The right one works on a copy until it has checked every item.
      const left = isWrong ? stock : { ...stock };
      for (const item of order) {
        if (!left[item]) throw new Error(`The item ${item} is out of stock.`);
        left[item] -= 1;
      }
      stock = left;
    },
    query: (item: string) => stock[item],
    snapshot: () => Buffer.from(JSON.stringify(stock)),
    restore(bytes) {
      stock = JSON.parse(Buffer.from(bytes).toString());
    },
  };
}

/** It does not look at the stock. */
export async function check(sim: Sim): Promise<void> {
  const stock = sim.cluster.machine('stock');
  await stock.submit(['tea', 'cup']);

  await assert.rejects(stock.submit(['tea', 'cup']), /cup is out of stock/);
}
