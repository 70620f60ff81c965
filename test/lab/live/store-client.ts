/** Provides a client that queries the dashboard's server about the store, as the page does. */
import type { Order, OrderResult } from '../../../src/lab/recording/live.ts';
import type { Part, StoreQueries, StoreResponses } from '../../../src/lab/recording/store-view.ts';
import { ask, pathOf } from './request.ts';

export interface StoreClient {
  /** Sends a query, and rejects with the server's reason if it fails. */
  ask<Name extends Part>(part: Name, question: StoreQueries[Name]): Promise<StoreResponses[Name]>;
  order(order: Order): Promise<OrderResult>;
}

export function storeClient(url: string): StoreClient {
  const post = async (path: string, json: object) =>
    JSON.parse((await ask(pathOf(url, path), { method: 'POST', body: JSON.stringify(json) })).text);
  return {
    ask: async (part, question) => {
      const { isDone, answer: response, text } = await post('/store', { part, ...question });
      if (!isDone) throw new Error(text);
      return response;
    },
    order: (order) => post('/order', order),
  };
}
