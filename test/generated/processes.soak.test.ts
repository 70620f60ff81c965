/**
 * Tests a store that real processes share, while they are killed and frozen. The processes make
 * random calls, whose results are checked against a reference model (see `rounds.ts`). The `mixed`
 * CI jobs run the same calls with two different releases.
 */
import test from 'ava';
import { seedsOf } from '../support/seeds.ts';
import { raftPrograms } from './programs.ts';
import { runMixed, thisCheckout } from './releases/mixed.ts';

const seeds = seedsOf('generated processes', { quick: 1, full: 10 });
const checkouts = { older: thisCheckout, newer: thisCheckout, firstHost: 'newer' } as const;

for (const [name, program] of Object.entries(raftPrograms)) {
  test.serial(
    `random ${name} calls from several processes match the model under SIGKILL and SIGSTOP`,
    async (t) => {
      for (const seed of seeds) {
        t.log(`seed ${seed}`);
        const { hosts } = await runMixed({ seed, rounds: 20, program, ...checkouts });

        t.true(hosts.length > 1);
      }
    },
  );
}
