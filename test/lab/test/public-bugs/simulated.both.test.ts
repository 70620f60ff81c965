/**
 * Tests that `simulate()`, with its default seeds and faults, detects concurrency bugs that were
 * reported in other projects on GitHub (see `bugs.ts`), and that the fixed programs pass.
 */
import { simulate } from '../../../../src/lab/test/index.ts';
import { seedsOf } from '../../../support/seeds.ts';
import { sized, soak } from '../../../support/soak.ts';
import { simulateEach } from '../many-seeds.ts';
import { bugs } from './bugs.ts';

const seeds = seedsOf('simulated programs', { quick: 2, full: 2_000 });

for (const { report, title, program, wrong, cure } of bugs) {
  const testOf = (code) => (sim) => program(code, { run: sim.run, store: sim.cluster });

  soak(`the bug from ${report} is detected: ${title}`, async (t) => {
    const error = await t.throwsAsync(simulate({ retry: true }, testOf(wrong)));

    t.like(error, { code: 'RAFT_SIMULATION_FAILED', cause: { code: 'ERR_ASSERTION' } });
    t.log(`seed ${error.seed}`);
  });

  sized(`the fix for ${report} passes every seed`, async (t) => {
    t.is((await simulateEach({ seeds, retry: true }, testOf(cure))).seeds, seeds.length);
  });
}
