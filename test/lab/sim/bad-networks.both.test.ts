/** The speed and the traffic of a cluster on lossy, slow and narrow links, in virtual time. */
import test from 'ava';
import { experimentCount, runSeed } from '../../mutation/network-seeds.js';
import { seedsOf } from '../../support/seeds.js';

for (const seed of seedsOf('bad networks', { quick: experimentCount, full: 500 })) {
  // The two experiments with packet loss need many writes for a stable mean.
  const tag = seed === 1 || seed === 3 ? ' @slow' : '';
  test(`a cluster on a bad network performs as theory predicts, seed ${seed}${tag}`, async (t) => {
    t.is((await runSeed(seed)).violation, undefined);
  });
}
