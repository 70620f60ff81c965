/**
 * Tests the embedded store, in virtual time, with generated programs: random calls and faults whose
 * results are checked against a reference model. `rounds.ts` explains how they work.
 */
import { seedsOf } from '../support/seeds.ts';
import { sized, times } from '../support/soak.ts';
import { runEmbedded } from './embedded.ts';
import { seen } from './machine/fixtures/journal-machine.ts';
import { raftPrograms } from './programs.ts';

const seeds = {
  store: seedsOf('generated store', { quick: 1, fresh: 2, full: 600 }),
  queue: seedsOf('generated queue', { quick: 1, fresh: 2, full: 800 }),
  cache: seedsOf('generated cache', { quick: 1, fresh: 2, full: 200 }),
  machine: seedsOf('generated machine', { quick: 1, fresh: 2, full: 200 }),
};

/**
 * Small batches keep a failure from hiding later seeds, and keep each test within AVA's timeout.
 */
function batchesOf(all: number[]): number[][] {
  const size = Math.ceil(all.length / Math.ceil(all.length / 30));
  return all.flatMap((_, at) => (at % size === 0 ? [all.slice(at, at + size)] : []));
}

for (const [name, program] of Object.entries(raftPrograms)) {
  for (const [at, batch] of batchesOf(seeds[name]).entries()) {
    const title = `random ${name} calls on an embedded store make progress and match the model @slow`;
    sized(at === 0 ? title : `${title}, from seed ${batch[0]} on`, async (t) => {
      const rounds = times(12, 40);
      let played = 0;

      for (const seed of batch)
        played += (await runEmbedded({ seed, rounds, program })).rounds.length;

      t.true(played > 0.8 * rounds * batch.length, 'few seeds may end early');
      if (name === 'machine' && batch.length >= 10) t.true(seen.restores > 0);
    });
  }
}
