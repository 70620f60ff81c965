/**
 * Tests a store that several processes share, by running its real code, including host failover, on
 * a simulated machine with random faults.
 */
import test from 'ava';
import { type WorkloadName, workloads } from '../../support/open-loop.ts';
import { seedsOf } from '../../support/seeds.ts';
import { sized, soak } from '../../support/soak.ts';
import { runSharedOpenLoop } from './sharing/open-loop.ts';
import { runSeeds, runSharingSeed } from './sharing/simulation.ts';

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

// The queue needs the ambient timers, so sharing/peer/open-loop.soak.test.ts tests its workers.
for (const workload of Object.keys(workloads).filter((name) => name !== 'jobs') as WorkloadName[]) {
  const register = workload === 'increments' ? sized : soak;
  register(
    `an open-loop client recovers from an outage of its host: ${workload} @slow`,
    async (t) => {
      t.timeout(3_600_000);
      for (const seed of seedsOf('open-loop clients of a shared store', { quick: 1, full: 60 })) {
        const { description, failedAfterMs, violation } = await runSharedOpenLoop(seed, workload);

        t.is(violation, undefined, description);
        // A process that takes over may need 900 ms to replay the log, and then holds an election.
        t.true(failedAfterMs < 3_000, `${description}: calls failed for ${failedAfterMs} ms`);
      }
    },
  );
}
