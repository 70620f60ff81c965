/**
 * Tests that `simulate()` detects the classic concurrency mistakes in examples/mistakes.
 * `twins.soak.test.ts` tests that their corrected versions pass.
 */
import { readFileSync } from 'node:fs';
import test from 'ava';
import { seedsOf } from '../../../support/seeds.ts';
import { soak } from '../../../support/soak.ts';
import { isCleared, isFound, mistakes, ofMachines, simulateProgram } from './catalogue.ts';

test.serial('the blind-retry example fails, and its corrected version passes @slow', async (t) => {
  await isFound(t, 'blind-retry');
  await isCleared(t, 'blind-retry', seedsOf('simulated programs', { quick: 20, full: 20 }));
});

test.serial('examples/mistakes/README.md has a table row for each example', (t) => {
  const page = new URL('../../../../examples/mistakes/README.md', import.meta.url);

  const rows = readFileSync(page, 'utf8').matchAll(/^\| \[([\w-]+)\]/gm);

  t.deepEqual(
    Array.from(rows, ([, name]) => name),
    mistakes,
  );
});

for (const name of mistakes)
  soak(`the bug in the ${name} example is detected within 50 seeds`, isFound, name);

/** Races and state machine bugs appear even without faults. */
const faultless = ['lost-update', 'watch-gap', ...ofMachines];

for (const name of mistakes.filter((name) => !faultless.includes(name))) {
  soak(`the buggy ${name} example passes when no faults are injected`, async (t) => {
    t.like(await simulateProgram(name, { seeds: 20, faults: 'none' }), { seeds: 20 });
  });
}
