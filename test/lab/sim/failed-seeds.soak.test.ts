/** Runs that have once shown a bug. Every run of CI repeats them. */
import test from 'ava';
import { runScenario } from '../../../src/lab/sim/simulation.js';
import { drawPlainScenario, drawScenario } from '../../../src/lab/sim/swarm/swarm.js';
import { mutants } from '../../mutation/mutants.js';

for (const [seed, why] of [
  [27, 'a transaction that is over commits nothing more'],
  [10_322, 'a node is not quiescent while answers wait for room'],
  [266, 'a disk that has lost everything has nothing left to damage'],
  [200_057, 'an older snapshot will do where the newest cannot be read'],
  [200_545, 'a last write whose session has expired is repeated'],
  [401_011, 'a disk that stalled keeps its node waiting after the fault'],
  [400_509, 'entries are under way to a node whose directory is gone'],
] as const) {
  test.serial(`seed ${seed}: ${why}`, async (t) => {
    t.is((await runScenario(drawPlainScenario(seed))).violation, undefined);
  });
}

test.serial(
  'seed 605677477268: a settle() that times out on slow links is asked again',
  async (t) => {
    t.is((await runScenario(drawScenario(605_677_477_268))).violation, undefined);
  },
);

test.serial(
  "seed 3079452597200: a lost request for a client's history holds is retried",
  async (t) => {
    t.is((await runScenario(drawScenario(3_079_452_597_200))).violation, undefined);
  },
);

test.serial(
  'seed 3510115642015: a timer that is disposed during a stall does not ring',
  async (t) => {
    t.is((await runScenario(drawScenario(3_510_115_642_015))).violation, undefined);
  },
);

test.serial(
  'seed 802248: responses that are waiting to be settled fit into a snapshot',
  async (t) => {
    t.is((await runScenario(drawScenario(802_248))).violation, undefined);
  },
);

test.serial('no scenario of the mutation tests breaks the code without its bug', async (t) => {
  for (const { id, scenario } of mutants) {
    if (scenario !== undefined) t.is((await runScenario(scenario)).violation, undefined, id);
  }
});
