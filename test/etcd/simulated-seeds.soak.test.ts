/**
 * Tests the store, the queue and the cache on a simulated etcd, with faults and very small internal
 * limits. Each test makes random calls, and checks their results against a simple reference model
 * (see test/generated/rounds.ts).
 */
import test from 'ava';
import { seedsOf } from '../support/seeds.ts';
import { runGenerated } from './simulated/generated.ts';

const seeds = {
  store: seedsOf('generated store on etcd', { quick: 1, fresh: 1, full: 240 }),
  queue: seedsOf('generated queue on etcd', { quick: 1, fresh: 1, full: 60 }),
  cache: seedsOf('generated cache on etcd', { quick: 1, fresh: 1, full: 60 }),
};

for (const name of ['store', 'queue', 'cache'] as const) {
  test.serial(
    `random ${name} calls on the simulated etcd make progress and match the reference model`,
    async (t) => {
      let calls = 0;
      for (const seed of seeds[name]) calls += (await runGenerated(name, seed, 20)).calls.length;

      t.true(calls > 20 * seeds[name].length);
    },
  );
}
