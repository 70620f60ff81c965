/**
 * Tests the coordinator, which carries out a cluster's membership changes, by running its real code
 * in the deterministic simulator. Each seed generates a scenario of changes and faults, and a run's
 * trace is the list of all its events.
 */
import test from 'ava';
import { runScenario } from '../../../src/lab/sim/simulation.ts';
import { drawScenario } from '../../../src/lab/sim/swarm/swarm.ts';
import { hangMs } from '../../support/hang.ts';
import { seedsOf } from '../../support/seeds.ts';

const run = (seed: number) => runScenario(drawScenario(seed, { coordinator: true }));

test.serial(
  'membership changes violate no invariant when the coordinator is killed or frozen, or nodes fail @slow',
  async (t) => {
    const reached = new Set<string>();

    for (const seed of seedsOf('swarm with the coordinator', { quick: 6, full: 1_000 })) {
      t.timeout(hangMs);
      const { violation, verdict, counts } = await run(seed);

      t.is(violation, undefined, `seed ${seed}`);
      t.is(verdict, 'linearizable', `seed ${seed}`);
      for (const what of Object.keys(counts.reached)) reached.add(what);
    }

    const wanted = ['order done', 'order rejected', 'change killed', 'start with an open change'];
    for (const what of [...wanted, 'changed after healing']) t.true(reached.has(what), what);
  },
);

test.serial(
  'running a coordinator scenario twice with the same seed produces the same trace @slow',
  async (t) => {
    t.is((await run(2)).digest, (await run(2)).digest);
  },
);
