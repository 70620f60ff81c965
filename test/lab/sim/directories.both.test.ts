/**
 * Tests how a cluster inspects, opens and recovers its data directories, using simulated disks that
 * are lost, unmounted or restored from old copies.
 */

import { seedsOf } from '../../support/seeds.ts';
import { sized, test } from '../../support/soak.ts';
import { runSeeds } from './directories/simulation.ts';

sized(
  'damaged disks never cause an empty or outdated store to open, and the recovery advice in errors works @slow',
  (t) => {
    t.timeout(3_600_000);
    const seen = new Set<string>();

    for (const firstSeed of seedsOf('harmed disks', { quick: 12, full: 2_000 })) {
      const [{ violation, counts }] = runSeeds({ firstSeed, count: 1 });

      t.is(violation, undefined, `seed ${firstSeed}`);
      for (const [name, count] of Object.entries(counts)) if (count > 0) seen.add(name);
    }

    t.deepEqual([...seen].sort(), ['changed', 'opened', 'recovered', 'refused']);
  },
);

test('the same seed produces the same run of disk damage', (t) => {
  const task = { firstSeed: 3, count: 2 };

  t.deepEqual(runSeeds(task), runSeeds(task));
});
