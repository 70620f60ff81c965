/** The real survey, decision and recovery, under lost, unmounted and restored disks. */

import { seedsOf } from '../../support/seeds.js';
import { sized, test } from '../../support/soak.js';
import { runSeeds } from './directories/simulation.js';

sized('harmed disks never give an empty store, an old one, or advice that fails @slow', (t) => {
  t.timeout(3_600_000);
  const seen = new Set<string>();

  for (const firstSeed of seedsOf('harmed disks', { quick: 12, full: 2_000 })) {
    const [{ violation, counts }] = runSeeds({ firstSeed, count: 1 });

    t.is(violation, undefined, `seed ${firstSeed}`);
    for (const [name, count] of Object.entries(counts)) if (count > 0) seen.add(name);
  }

  t.deepEqual([...seen].sort(), ['changed', 'opened', 'recovered', 'refused']);
});

test('a seed of harmed disks repeats its run', (t) => {
  const task = { firstSeed: 3, count: 2 };

  t.deepEqual(runSeeds(task), runSeeds(task));
});
