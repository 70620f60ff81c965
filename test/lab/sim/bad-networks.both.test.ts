/**
 * Tests the speed and traffic of a simulated cluster on links with packet loss, high latency or low
 * bandwidth. Each seed selects an experiment, whose result is compared with a theoretical
 * prediction.
 */
import test from 'ava';
import { experimentCount, runSeed } from '../../mutation/network-seeds.ts';
import { seedsOf } from '../../support/seeds.ts';

for (const seed of seedsOf('bad networks', { quick: experimentCount, full: 500 })) {
  // The two experiments with packet loss need many writes for a stable mean.
  const tag = seed === 1 || seed === 3 ? ' @slow' : '';
  test(`a cluster on a bad network performs as theory predicts, seed ${seed}${tag}`, async (t) => {
    t.is((await runSeed(seed)).violation, undefined);
  });
}
