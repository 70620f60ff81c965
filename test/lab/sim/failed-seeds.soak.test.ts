/**
 * Tests simulator seeds that once exposed a bug, as regression tests. A seed determines the
 * operations and faults (the scenario) of a simulated run. Each must run without violating an
 * invariant, and its title describes the situation that it covers.
 *
 * A session is the record that nodes keep of a client's recent writes, and `error.settle()` uses it
 * to find out whether a failed write was applied.
 */
import test from 'ava';
import { runScenario } from '../../../src/lab/sim/simulation.ts';
import { drawPlainScenario, drawScenario } from '../../../src/lab/sim/swarm/swarm.ts';
import { mutants } from '../../mutation/mutants.ts';

for (const [seed, why] of [
  [27, 'a finished transaction commits no further writes'],
  [10_322, 'a node does not go idle while responses are waiting for buffer space'],
  [266, 'a disk is corrupted after it has already lost all its data'],
  [200_057, 'an older snapshot is used if the newest one is unreadable'],
  [200_545, 'the final write is retried after its session has expired'],
  [401_011, 'a disk stall delays its node beyond the end of the fault'],
  [400_509, 'entries are in flight to a node whose directory is gone'],
] as const) {
  test.serial(`seed ${seed}: ${why}`, async (t) => {
    t.is((await runScenario(drawPlainScenario(seed))).violation, undefined);
  });
}

test.serial('seed 605677477268: a settle() that times out on slow links is retried', async (t) => {
  t.is((await runScenario(drawScenario(605_677_477_268))).violation, undefined);
});

test.serial(
  "seed 3079452597200: a client's lost request to retain old revisions is retried",
  async (t) => {
    t.is((await runScenario(drawScenario(3_079_452_597_200))).violation, undefined);
  },
);

test.serial(
  'seed 3510115642015: a timer that is disposed during a stall does not fire',
  async (t) => {
    t.is((await runScenario(drawScenario(3_510_115_642_015))).violation, undefined);
  },
);

test.serial(
  'seed 802248: the responses that nodes keep for settle() fit into a snapshot',
  async (t) => {
    t.is((await runScenario(drawScenario(802_248))).violation, undefined);
  },
);

test.serial(
  'every scenario that the mutation tests use to detect an injected bug passes on the unmodified code',
  async (t) => {
    for (const { id, scenario } of mutants) {
      if (scenario !== undefined) t.is((await runScenario(scenario)).violation, undefined, id);
    }
  },
);
