/**
 * Tests that a simulated cluster on disk stays consistent through power failures and silent data
 * corruption. "Pitfall N" refers to a row of the table in docs/internals/mutation-tests.md.
 */
import test from 'ava';
import type { FaultSpec } from '../../../src/lab/faults/fault.ts';
import type { Scenario } from '../../../src/lab/sim/scenario.ts';
import { runScenario } from '../../../src/lab/sim/simulation.ts';
import { drawScenario } from '../../../src/lab/sim/swarm/swarm.ts';

/** A scenario of three nodes on disk, whose only faults are those that `faultsOf` returns. */
function onDisks(seed: number, faultsOf: (at: number) => FaultSpec): Scenario {
  const { options, ...scenario } = drawScenario(seed);
  const { syncMs: _none, ...rest } = options;
  return {
    ...scenario,
    nodes: 3,
    clockRates: [1, 1, 1],
    absent: [],
    options: { ...rest, disk: { segmentBytes: 2 ** 13 } },
    faults: [1, 2, 3, 4].map((round) => ({
      at: round * 250,
      until: round * 250 + 100,
      fault: faultsOf(round),
    })),
  };
}

test('no acknowledged write is lost when all nodes lose power at an arbitrary disk operation (pitfall 38)', async (t) => {
  let lost = 0;
  for (let seed = 0; seed < 12; seed += 1) {
    const scenario = onDisks(seed, (round) => ({
      kind: 'power-loss',
      nodes: 'all',
      changes: (seed * 7 + round * 3) % 24,
    }));

    const { violation, verdict, counts } = await runScenario(scenario);

    t.is(violation, undefined, `seed ${seed}`);
    t.is(verdict, 'linearizable', `seed ${seed}`);
    lost += counts.reached['power lost'] ?? 0;
  }
  t.true(lost > 60, `power was lost ${lost} times`);
});

test("bit flips on one node's disk are detected, and do not spread to the other nodes (pitfall 38)", async (t) => {
  let refused = 0;
  for (let seed = 0; seed < 10; seed += 1) {
    const scenario = onDisks(seed, () => ({ kind: 'rot', nodes: 'n2', loses: 'bit' }));
    const crash = { kind: 'crash', nodes: 'n2' } as const;
    const faults = [...scenario.faults, { at: 1_100, until: 1_200, fault: crash }];

    const { violation, verdict, counts } = await runScenario({ ...scenario, faults });

    t.is(violation, undefined, `seed ${seed}`);
    t.is(verdict, 'linearizable', `seed ${seed}`);
    refused += counts.reached['refused: RAFT_STORAGE_CORRUPT'] ?? 0;
  }
  t.true(refused > 0, `${refused} refused`);
});
