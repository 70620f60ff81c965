/** The generated programs on the embedded engine, under virtual time. */
import { simulateEach } from '../lab/test/many-seeds.js';
import { seedsOf } from '../seeds.js';
import { sized, times } from '../soak.js';
import { programs } from './programs.js';
import { runProgram } from './rounds.js';
import { embeddedStage } from './stage.js';

const seeds = {
  store: seedsOf('generated store', { quick: 1, full: 400 }),
  queue: seedsOf('generated queue', { quick: 1, full: 400 }),
};

for (const [name, program] of Object.entries(programs)) {
  sized(`embedded: random calls of a ${name} make progress, and fit the model`, async (t) => {
    let calls = 0;
    for (const seed of seeds[name]) {
      const options = { seeds: [seed], faults: 'none', shrink: false, retry: seed % 3 === 0 };
      await simulateEach(options, async (sim) => {
        const plan = { seed, rounds: times(10, 20), program };
        calls += (await runProgram(embeddedStage(sim), plan)).calls.length;
      });
    }

    t.true(calls > 20 * seeds[name].length);
  });
}
