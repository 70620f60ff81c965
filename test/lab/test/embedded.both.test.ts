/**
 * Tests that the default faults of `simulate()` cause no false alarms for applications that are
 * correct on an embedded store and passed in an earlier release.
 */
import { seedsOf } from '../../support/seeds.ts';
import { sized } from '../../support/soak.ts';
import { programs } from './embedded-programs.ts';
import { simulateEach } from './many-seeds.ts';

const seeds = seedsOf('simulated programs', { quick: 5, full: 500 });

for (const [title, { options, run }] of Object.entries(programs)) {
  sized(`the default faults cause no false alarm for ${title} @slow`, async (t) => {
    t.is((await simulateEach({ ...options, seeds }, run)).seeds, seeds.length);
  });
}
