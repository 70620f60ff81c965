/**
 * A workload: each call places one random order.
 *
 *     balsa bench --machine ./order-book.ts --workload ./orders.ts
 */
import type { Client } from 'balsa';
import type { Order } from './order-book.ts';

// biome-ignore lint/style/noDefaultExport: `balsa bench` calls the default export.
export default function placeOrder(
  store: Client,
  { random }: { random(): number },
): Promise<unknown> {
  const order: Order = {
    side: random() < 0.5 ? 'buy' : 'sell',
    price: 45 + Math.floor(10 * random()),
    quantity: 1 + Math.floor(100 * random()),
  };
  return store.submit(order);
}
