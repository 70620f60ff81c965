/** Tests the documentation's publish/subscribe recipe under simulated faults and client crashes. */
import assert from 'node:assert/strict';
import { setTimeout as sleep } from 'node:timers/promises';
import type { Sim } from '../../../../src/lab/test/index.ts';
import { holds, isFound, restarting } from './crashes.ts';
import { functionOf, type Mistake } from './recipe-code.ts';

const messages = 6;

/** Each commit publishes the next two numbers. A subscriber must receive consecutive numbers. */
function topics(mistake?: Mistake) {
  const [publish, subscribe] = ['publish', 'subscribe'].map((name) => functionOf(name, mistake));
  return async (sim: Sim) => {
    // In some seeds, earlier messages expire while a subscriber still waits.
    const pauseMs = sim.seed % 8 === 0 ? 6_000 : 200;
    let isOver = false;
    const announce = async (tx) => {
      const count = (await tx.get('count')) ?? 0;
      tx.set('count', count + 2);
      publish(tx, 'shop', count);
      publish(tx, 'shop', count + 1);
    };
    const giveUp = (tx) => {
      publish(tx, 'shop', 'not committed');
      throw new RangeError('out of stock');
    };
    const write = async (store) => {
      while (!isOver) {
        await store.transaction(announce);
        await store.transaction(giveUp).catch((error) => {
          if (!(error instanceof RangeError)) throw error;
        });
        await publish(store, 'shop/other', 'another topic');
        await sleep(pauseMs);
      }
    };
    const read = async (store) => {
      const stop = new AbortController();
      const got: unknown[] = [];
      const listener = (message) => got.push(message) === messages && stop.abort();
      try {
        await subscribe(store, 'shop', listener, stop.signal);
      } catch (error) {
        // A fault has compacted the history, which the recipe reports instead of hiding the gap.
        if (error.code !== 'RAFT_COMPACTED') throw error;
        return await read(store);
      }
      return got;
    };

    const writing = restarting(sim, 'publisher', write);
    const rows = await Promise.all(['a', 'b'].map((name) => restarting(sim, name, read)));
    isOver = true;
    await writing;

    for (const row of rows) {
      const expected = Array.from({ length: messages }, (_, at) => Number(row[0]) + at);
      assert.deepEqual(row.slice(0, messages), expected, 'a subscriber gets other messages');
    }
  };
}

holds("a subscriber receives its topic's committed messages once and in order @slow", topics());

for (const [name, mistake] of [
  ['a topic that stores all its messages under one key', ['crypto.randomUUID()', "''"]],
  ['a subscriber that mistakes an expiry for a message', ["type === 'set'", 'true']],
  ['a topic whose key prefix also covers another topic', ['encodeURIComponent(topic)', 'topic']],
] as const) {
  isFound(name, /a subscriber gets other messages/, topics(mistake));
}
