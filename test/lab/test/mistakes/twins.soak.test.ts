/** `simulate` accuses no correct twin of a mistake. */
import test from 'ava';
import { seedsOf } from '../../../support/seeds.js';
import { isCleared, mistakes } from './catalogue.js';

const seeds = seedsOf('simulated programs', { quick: 20, full: 2_000 });

for (const name of mistakes) {
  test.serial(`no seed accuses the twin of ${name}`, isCleared, name, seeds);
}
