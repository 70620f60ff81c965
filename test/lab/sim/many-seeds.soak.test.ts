/**
 * Tests many randomly generated fault scenarios in the deterministic simulator, using all cores.
 * Each scenario is generated from a seed, and the simulator checks Raft's and the store's
 * invariants while it runs.
 */
import { availableParallelism } from 'node:os';
import test from 'ava';
import { Piscina } from 'piscina';
import type { RunResult } from '../../../src/lab/sim/simulation.ts';
import { drawScenario } from '../../../src/lab/sim/swarm/swarm.ts';
import { hangMs } from '../../support/hang.ts';
import { seedsOf } from '../../support/seeds.ts';

const filename = new URL('../../../src/lab/sim/simulation.ts', import.meta.url).href;

test.serial(
  'scenarios from new seeds and from seeds that once failed violate no invariant, stay linearizable and commit writes',
  async (t) => {
    const threads = availableParallelism();
    const pool = new Piscina({
      filename,
      name: 'runScenario',
      maxThreads: threads,
      idleTimeout: 1e4,
    });
    t.teardown(() => pool.destroy());
    const seeds = seedsOf('swarm', { quick: 10, full: 1_200, first: 12 }).values();

    const lane = async (): Promise<void> => {
      for (const seed of seeds) {
        t.timeout(hangMs);
        const { violation, verdict, counts }: RunResult = await pool.run(drawScenario(seed));

        t.is(violation, undefined, `seed ${seed}`);
        t.is(verdict, 'linearizable', `seed ${seed}`);
        t.true(counts.ok > 0 && counts.elections > 0 && counts.committed > 0, `seed ${seed}`);
      }
    };
    await Promise.all(Array.from({ length: threads }, lane));
  },
);
