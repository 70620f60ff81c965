/** The generated programs on the embedded engine, under virtual time. */
import { seedsOf } from '../seeds.js';
import { sized, times } from '../soak.js';
import { runEmbedded } from './embedded.js';
import { programs } from './programs.js';

const seeds = {
  store: seedsOf('generated store', { quick: 1, full: 600 }),
  queue: seedsOf('generated queue', { quick: 1, full: 800 }),
  cache: seedsOf('generated cache', { quick: 1, full: 200 }),
};

for (const [name, program] of Object.entries(programs)) {
  sized(`embedded: random calls of a ${name} make progress, and fit the model`, async (t) => {
    const rounds = times(12, 40);
    let played = 0;

    for (const seed of seeds[name])
      played += (await runEmbedded({ seed, rounds, program })).rounds.length;

    t.true(played > 0.8 * rounds * seeds[name].length, 'few seeds may end early');
  });
}
