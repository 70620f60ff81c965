/**
 * Runs the generated programs on processes of this checkout and of the previous release, which it
 * builds from git: node test/generated/releases/run.ts COMMIT [SEEDS] [FIRST_SEED] [PROGRAM...]
 */

import { buildRelease } from '../../releases/checkout.ts';
import { raftPrograms } from '../programs.ts';
import { thisCheckout as newer, runMixed } from './mixed.ts';

/** The old host needs a long log before the failover, because few calls differ between releases. */
const lengths = {
  store: { rounds: 300, faultRound: 270 },
  queue: { rounds: 40 },
  cache: { rounds: 40 },
  machine: { rounds: 80 },
};

const [commit, count = '10', first = '1', ...names] = process.argv.slice(2);
const older = buildRelease(commit);

for (const [name, program] of Object.entries(raftPrograms)) {
  if (names.length > 0 && !names.includes(name)) continue;
  for (const firstHost of ['older', 'newer'] as const) {
    for (let seed = Number(first); seed < Number(first) + Number(count); seed += 1) {
      process.stdout.write(`${name}, seed ${seed}, the ${firstHost} release hosts first: `);
      const { calls, hosts } = await runMixed({
        seed,
        ...lengths[name],
        program,
        older,
        newer,
        firstHost,
      });
      console.log(`${calls} calls, ${hosts.length - 1} takeovers`);
    }
  }
}
