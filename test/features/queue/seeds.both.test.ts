/**
 * Tests the queue's guarantees by running the programs in `programs.ts` under all simulated faults,
 * including process crashes.
 */
import { simulateEach } from '../../lab/test/many-seeds.ts';
import { seedsOf } from '../../support/seeds.ts';
import { sized } from '../../support/soak.ts';
import { faults, programs } from './programs.ts';

/** Split the seeds into several tests, because AVA times out if no test finishes for a while. */
const seedsPerTest = 25;

for (const [title, program] of Object.entries(programs)) {
  const seeds = seedsOf('queue', {
    quick: 1,
    full: title.includes('schedule') ? 500 : 2_000,
    first: 6,
    rotating: title.includes('schedule') ? 6 : 24,
  });
  for (let at = 0; at < seeds.length; at += seedsPerTest) {
    const some = seeds.slice(at, at + seedsPerTest);
    sized(at === 0 ? title : `${title} (after ${at} seeds)`, async (t) => {
      t.is((await simulateEach({ seeds: some, faults }, program)).seeds, some.length);
    });
  }
}
