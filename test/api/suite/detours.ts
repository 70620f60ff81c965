/**
 * Provides the ways in which real programs make a call indirectly, and a background load. The rules
 * for calls inside a callback must give the same verdict through all of them.
 */
import { Readable, Writable } from 'node:stream';
import { pipeline } from 'node:stream/promises';
import DataLoader from 'dataloader';
import pLimit from 'p-limit';
import type { Store } from '../../../src/api/store.ts';
import type { Fact, Stage } from './stage.ts';

export type Detour = (call: () => unknown) => Promise<unknown>;

export const detours: Record<string, Detour> = {
  directly: async (call) => await call(),
  'through p-limit': async (call) => {
    const limit = pLimit(1);
    return (await Promise.all([limit(() => undefined), limit(call)]))[1];
  },
  'through DataLoader': (call) => new DataLoader(async () => [await call()]).load('key'),
  'through a stream': async (call) => {
    let result: unknown;
    const write = async (_item, _encoding, done) => {
      try {
        result = await call();
        done();
      } catch (error) {
        done(error);
      }
    };
    await pipeline(Readable.from(['item']), new Writable({ objectMode: true, write }));
    return result;
  },
  'through a timer': (call) =>
    new Promise((resolve) => setImmediate(() => resolve((async () => await call())()))),
};

/**
 * Registers a test twice: on an idle store, and beside unrelated callers that keep reading, writing
 * and running transactions on the same handle. None of their calls may fail.
 */
export function idleAndBusy(fact: Fact, longFact: Fact): Fact {
  return (title, check) => {
    fact(title, check);
    longFact(`${title}, under load`, async (t, stage: Stage) => {
      const state = { isOver: false };
      const callers = Array.from({ length: 8 }, (_, at) => keepBusy(stage.store, at, state));
      try {
        await check(t, stage);
      } finally {
        state.isOver = true;
        await Promise.all(callers);
      }
    });
  };
}

async function keepBusy(store: Store, at: number, state: { isOver: boolean }): Promise<void> {
  const key = `~load/${at}`;
  while (!state.isOver) {
    await Promise.all(Array.from({ length: 40 }, () => store.get(key)));
    await store.transaction(async (tx) => tx.set(key, await tx.has(key)));
    await store.set(key, at);
  }
}
