/** The promises of the queue, under all faults and crashes of its processes. */
import { simulateEach } from '../lab/test/many-seeds.js';
import { seedsOf } from '../seeds.js';
import { sized } from '../soak.js';
import { faults, programs } from './programs.js';

for (const [title, program] of Object.entries(programs)) {
  const seeds = seedsOf('queue', {
    quick: 1,
    full: title.includes('schedule') ? 500 : 2_000,
    first: 6,
  });
  sized(title, async (t) => {
    t.is((await simulateEach({ seeds, faults }, program)).seeds, seeds.length);
  });
}
