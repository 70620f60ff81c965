/** A test of a correct embedded program that passed in an earlier release still passes. */
import { seedsOf } from '../../support/seeds.js';
import { sized } from '../../support/soak.js';
import { programs } from './embedded-programs.js';
import { simulateEach } from './many-seeds.js';

const seeds = seedsOf('simulated programs', { quick: 5, full: 500 });

for (const [title, { options, run }] of Object.entries(programs)) {
  sized(`no default fault accuses ${title} @slow`, async (t) => {
    t.is((await simulateEach({ ...options, seeds }, run)).seeds, seeds.length);
  });
}
