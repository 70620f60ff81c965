/**
 * Tests a store that several processes share, by running its real code, including host failover, on
 * a simulated machine with random faults.
 */
import test from 'ava';
import { seedsOf } from '../../support/seeds.js';
import { runSeeds, runSharingSeed } from './sharing/simulation.js';

test('a shared store stays linearizable and violates no invariant through faults and host failovers @slow', async (t) => {
  t.timeout(3_600_000);
  const reached = new Set<string>();

  for (const seed of seedsOf('shared stores', { quick: 3, full: 1_000 })) {
    const { violation, verdict, counts } = await runSharingSeed(seed);
    t.deepEqual(
      { seed, violation, verdict },
      { seed, violation: undefined, verdict: 'linearizable' },
    );
    for (const what of Object.keys(counts.reached)) reached.add(what);
  }

  t.true(reached.has('takeover') && reached.has('lock taken'));
});

test('the same seed produces the same run of a shared store @slow', async (t) => {
  const task = { firstSeed: 2, count: 1 };

  t.deepEqual(await runSeeds(task), await runSeeds(task));
});
