/** `simulate` finds classic mistakes. The file beside this one shows that it accuses no twin. */
import { readFileSync } from 'node:fs';
import test from 'ava';
import { seedsOf } from '../../../support/seeds.js';
import { soak } from '../../../support/soak.js';
import { isCleared, isFound, mistakes, ofMachines, simulateProgram } from './catalogue.js';

test.serial('a blind retry is found, and its twin passes @slow', async (t) => {
  await isFound(t, 'blind-retry');
  await isCleared(t, 'blind-retry', seedsOf('simulated programs', { quick: 20, full: 20 }));
});

test.serial('the README of the mistakes has a row for each', (t) => {
  const page = new URL('../../../../../examples/mistakes/README.md', import.meta.url);

  const rows = readFileSync(page, 'utf8').matchAll(/^\| \[([\w-]+)\]/gm);

  t.deepEqual(
    Array.from(rows, ([, name]) => name),
    mistakes,
  );
});

for (const name of mistakes) soak(`50 seeds find the mistake of ${name}`, isFound, name);

/** Races and the mistakes of machines need no fault. */
const faultless = ['lost-update', 'watch-gap', ...ofMachines];

for (const name of mistakes.filter((name) => !faultless.includes(name))) {
  soak(`the mistake of ${name} does not show without a fault`, async (t) => {
    t.like(await simulateProgram(name, { seeds: 20, faults: 'none' }), { seeds: 20 });
  });
}
