/**
 * Tests that `simulate()` raises no false alarm for the corrected version (the twin) of each buggy
 * program in examples/mistakes.
 */
import test from 'ava';
import { seedsOf } from '../../../support/seeds.ts';
import { isCleared, mistakes } from './catalogue.ts';

const seeds = seedsOf('simulated programs', { quick: 20, full: 2_000 });

for (const name of mistakes) {
  test.serial(
    `the corrected version of the ${name} example passes every seed`,
    isCleared,
    name,
    seeds,
  );
}
