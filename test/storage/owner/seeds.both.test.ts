/**
 * Tests the data directory lock in a simulation with killed and frozen processes, cleanup jobs that
 * delete files, and operators who unlock a directory by mistake. The owner is the process that
 * holds the lock.
 */
import test from 'ava';
import { runSeeds } from '../../lab/sim/ownership/simulation.ts';
import { seedsOf } from '../../support/seeds.ts';

test('a directory never has two owners, and a dead owner never blocks it permanently @slow', async (t) => {
  t.timeout(600_000);
  const seen = new Set<string>();

  for (const firstSeed of seedsOf('ownership', { quick: 20, full: 10_000 })) {
    const [{ violation, counts }] = await runSeeds({ firstSeed, count: 1 });

    t.is(violation, undefined, `seed ${firstSeed}`);
    for (const [name, count] of Object.entries(counts)) if (count > 0) seen.add(name);
  }

  const all = ['acknowledged', 'fenced', 'revoked', 'simulatedMs', 'taken', 'unproven'];
  t.deepEqual([...seen].sort(), all);
});

test('the same seed gives the same result in the ownership simulation', async (t) => {
  const task = { firstSeed: 3, count: 2 };

  t.deepEqual(await runSeeds(task), await runSeeds(task));
});
