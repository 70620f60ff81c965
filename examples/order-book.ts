/** A custom state machine: an order book that matches buyers and sellers. `orders.ts` is its load. */
import type { Machine } from 'balsa';

export interface Order {
  readonly side: 'buy' | 'sell';
  /** An integer from 0 to 99. */
  readonly price: number;
  readonly quantity: number;
}

const prices = 100;

export function createStateMachine(): Machine {
  /** For each side, the quantity that waits at each price. */
  let book = { buy: new Array<number>(prices).fill(0), sell: new Array<number>(prices).fill(0) };
  return {
    /** Trades at the best prices first, and returns the traded quantity. The rest waits. */
    apply({ side, price, quantity }: Order) {
      const [offers, best, step] = side === 'buy' ? [book.sell, 0, 1] : [book.buy, prices - 1, -1];
      let left = quantity;
      for (let at = best; left > 0 && step * at <= step * price; at += step) {
        const offered = offers[at] ?? 0;
        offers[at] = Math.max(0, offered - left);
        left = Math.max(0, left - offered);
      }
      book[side][price] = (book[side][price] ?? 0) + left;
      return quantity - left;
    },
    query: () => book,
    snapshot: () => Buffer.from(JSON.stringify(book)),
    restore(bytes) {
      book = JSON.parse(Buffer.from(bytes).toString());
    },
  };
}
