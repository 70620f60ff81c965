/**
 * Tests that `simulate()` varies the order of concurrent calls between seeds, and lists that order
 * when a seed fails. Before it does, it shrinks the failure, by looking for a simpler order that
 * still fails.
 */
import assert from 'node:assert/strict';
import test from 'ava';
import { Prng } from '../../../src/base/prng.ts';
import { type Sim, simulate } from '../../../src/lab/test/index.ts';
import { seedsOf } from '../../support/seeds.ts';
import { failureOf } from './programs.ts';

const races = { faults: 'none', checkRepeat: false } as const;
const withoutLines = (calls: readonly string[]) =>
  calls.map((line) => line.replace(/ +\(order\.test\.\w+:\d+\)$/, '').replace(/ +/g, ' '));

function counting(rounds: number) {
  return async (sim: Sim) => {
    const count = async (store) => {
      for (let round = 0; round < rounds; round += 1)
        await store.set('n', ((await store.get('n')) ?? 0) + 1);
    };
    await Promise.all(['a', 'b'].map((name) => sim.run(name, count)));
    assert.equal(await sim.cluster.get('n'), 2 * rounds);
  };
}

test('the error for a race lists the calls with their clients, results and source lines', async (t) => {
  const error = await failureOf(races, counting(1));

  t.deepEqual(withoutLines(error.calls), [
    " a get('n'): undefined",
    " b get('n'): undefined",
    " b set('n', 1)",
    " a set('n', 1)",
    " the test get('n'): 1",
  ]);
  t.true(error.message.includes(error.calls.join('\n')));
  t.true(error.calls.every((line) => /\(order\.test\.\w+:\d+\)$/.test(line)));
});

test('a long race is shrunk to two switches between clients, and only the calls around them are listed', async (t) => {
  const { calls } = await failureOf(races, counting(12));

  const clients = calls.filter((line) => /^ {2}[ab] /.test(line)).map((line) => line[2]);
  t.regex(clients.join(''), /^(a+b+a+|b+a+b+)$/);
  t.true(clients.length <= 30);
  t.true(calls.some((line) => /^ {2}… \d+ more calls$/.test(line)));
});

test('the calls are also listed with shrink: false', async (t) => {
  for (const options of [{}, { seed: 1 }])
    t.is((await failureOf({ ...races, ...options, shrink: false }, counting(1))).calls.length, 5);
});

test('twenty seeds try all six orders of three clients', async (t) => {
  const orders = new Set<string>();

  await simulate({ ...races, seeds: 20 }, async (sim) => {
    const count = (name: string) => sim.run(name, (store) => store.increment('n'));
    orders.add((await Promise.all(['a', 'b', 'c'].map(count))).join());
  });

  t.is(orders.size, 6);
});

test('a race is detected even if one client must make twenty calls between two calls of another', async (t) => {
  const error = await failureOf({ ...races, seeds: 30, shrink: false }, async (sim) => {
    const look = async (store) => [await store.get('n'), await store.get('n')];
    const count = async (store) => {
      for (let round = 0; round < 20; round += 1) await store.increment('n');
    };
    const [seen] = await Promise.all([sim.run('a', look), sim.run('b', count)]);
    assert.notDeepEqual(seen, [undefined, 20]);
  });

  t.is(error.cause.code, 'ERR_ASSERTION');
});

test('a busy client delays the call of another by at most about 20 ms', async (t) => {
  let longestMs = 0;

  // In these seeds, the clients take turns.
  for (const seed of [2, 3, 6]) {
    await simulate({ ...races, seed }, async (sim) => {
      const work = async (store) => {
        for (let round = 0; round < 150; round += 1) {
          const beganMs = performance.now();
          await store.get('n');
          longestMs = Math.max(longestMs, performance.now() - beganMs);
        }
      };
      await Promise.all(['a', 'b', 'c'].map((name) => sim.run(name, work)));
    });
  }

  t.true(longestMs > 15 && longestMs < 22, `${longestMs}`);
});

test('for a random program, replaying the listed calls in order gives the listed results', async (t) => {
  for (const number of seedsOf('simulated programs', { quick: 12, full: 300 })) {
    const prng = new Prng(number);
    const programs = ['a', 'b', 'c'].map((name) => ({
      name,
      steps: Array.from({ length: prng.int(1, 6) }, () => ({
        method: prng.pick(['get', 'increment']),
        key: prng.pick(['x', 'y']),
      })),
    }));
    // In these seeds, the clients take turns, so no two calls overlap.
    const seed = 8 * prng.int(0, 1_000) + prng.pick([1, 2, 3, 5, 6, 7]);
    const { calls } = await failureOf({ ...races, seed, shrink: false }, async (sim) => {
      const run = ({ name, steps }) =>
        sim.run(name, async (store) => {
          for (const { method, key } of steps) await store[method](key);
        });
      await Promise.all(programs.map(run));
      throw new Error('list the calls');
    });

    const model = new Map<string, number>();
    const counts = calls.map((line) => Number(/(\d+) times$/.exec(line)?.[1] ?? 1));
    t.is(
      counts.reduce((sum, count) => sum + count),
      programs.flatMap(({ steps }) => steps).length,
    );
    for (const line of calls) {
      const [, method, key, result] = /(\w+)\('(\w)'\): (\w+)/.exec(line);
      if (method === 'increment') model.set(key, (model.get(key) ?? 0) + 1);
      t.is(result, String(model.get(key)), `program ${number}:\n${calls.join('\n')}`);
    }
  }
});
