/** The simulator finds the bugs of the mutation tests when they are brought back. */

import type { ExecutionContext } from 'ava';
import { Piscina } from 'piscina';
import { readScore } from '../../src/cli/report/mutation-score.js';
import { runScenario } from '../../src/lab/sim/simulation.js';
import { drawScenario } from '../../src/lab/sim/swarm/swarm.js';
import { hangMs } from '../support/hang.js';
import { trials } from '../support/seeds.js';
import { soak, test } from '../support/soak.js';
import { coordinator } from './bugs/coordinator.js';
import { directories } from './bugs/directories.js';
import { members } from './bugs/members.js';
import { ownership } from './bugs/ownership.js';
import { sharing } from './bugs/sharing.js';
import { hunt, reseeded } from './hunt.js';
import type { Mutant } from './mutant.js';
import { mutants } from './mutants.js';
import { base, crash } from './plan.js';
import { checkBug, findByScenario, findBySeed, searchSeedsMax, withoutBug } from './search.js';

/** Found by one of the first seeds. `npm run mutation` looks for all bugs. */
const early = [
  'vote-before-disk',
  'one-node-too-few',
  'truncate-always',
  'acknowledged-before-disk',
  'leader-counts-unstored',
  'no-noop',
  'replay-under-own-options',
];
const pinned = mutants.filter(({ scenario }) => scenario !== undefined);
const seedsMax = 32;

// A thread keeps every copy of the sources that it has loaded, so each test gets a new one.
function poolOf(t: ExecutionContext): Piscina {
  const resourceLimits = { maxOldGenerationSizeMb: 1024 };
  const pool = new Piscina({ minThreads: 1, maxThreads: 1, resourceLimits });
  t.teardown(() => pool.destroy());
  return pool;
}

const recordOf = (id: string) => readScore().bugs.find((bug) => bug.id === id);
const mutantOf = (id: string) => mutants.find((mutant) => mutant.id === id);

async function find(t: ExecutionContext, mutant: Mutant, seedsMax: number) {
  const recorded = recordOf(mutant.id)?.swarm?.seed;
  return (await findBySeed(poolOf(t), mutant, { recorded, seedsMax })) ?? {};
}

soak('the mutation score check detects a seed that no longer catches its bug', async (t) => {
  const [mutant, recorded] = [mutantOf('one-node-too-few'), recordOf('one-node-too-few')];
  const pool = poolOf(t);

  t.not((await checkBug(pool, mutant, { recorded, seedsMax })).kind, 'failed');
  t.deepEqual(await checkBug(pool, withoutBug(mutant), { recorded, seedsMax: 2 }), {
    kind: 'failed',
    text: 'none of 2 seeds finds it',
  });
});

/** A bug that only these seeds show. The simulator is replaced, so that they never move. */
function shownBy(id: string, seeds: number[], text = 'a text'): Mutant {
  const find = 'export async function runScenario(scenario, options = {}) {';
  const violation = `${JSON.stringify(seeds)}.includes(scenario.seed) ? { invariant: 'it holds', text: '${text}' } : undefined`;
  const replace = `${find} return { seed: scenario.seed, counts: { simulatedMs: 0 }, violation: ${violation} };`;
  return { id, title: '', seen: '', edits: [{ file: 'lab/sim/simulation.js', find, replace }] };
}

const swarm = { seed: 1, invariant: 'it holds' };

soak(
  'the check tries more seeds, up to its limit, when the catching seed has changed',
  async (t) => {
    const check = (seedsMax) =>
      checkBug(pool, shownBy('moved', [3]), { recorded: { swarm, pinned: null }, seedsMax });
    const pool = poolOf(t);

    t.deepEqual(await check(3), { kind: 'moved', text: "seed 3 breaks 'it holds'" });
    t.deepEqual(await check(2), { kind: 'failed', text: 'none of 2 seeds finds it' });
  },
);

soak('a recorded seed that breaks another invariant has moved, too', async (t) => {
  const recorded = { swarm: { seed: 1, invariant: 'another one' }, pinned: null };

  t.deepEqual(await checkBug(poolOf(t), shownBy('other', [1]), { recorded, seedsMax }), {
    kind: 'moved',
    text: "seed 1 breaks 'it holds'",
  });
});

soak('a scenario that misses its bug is tried with other seeds', async (t) => {
  const mutant = { ...shownBy('scenario', [3]), scenario: pinned[0].scenario };
  const recorded = { swarm: null, pinned: { invariant: 'it holds' } };

  t.deepEqual(await checkBug(poolOf(t), mutant, { recorded, seedsMax }), {
    kind: 'moved',
    text: "its scenario with seed 3 breaks 'it holds'",
  });
});

test('a scenario that the swarm has drawn is drawn again for another seed', (t) => {
  const written = { ...base, faults: [], operations: [] };

  t.deepEqual(reseeded(drawScenario(67), 68), drawScenario(68));
  t.deepEqual(reseeded(written, 68), { ...written, seed: 68 });
});

soak('a run that also breaks the code without the bug has not found the bug', async (t) => {
  // No cluster has a leader 10 ms after all of its nodes were down.
  const faults = [crash(0, base.safetyMs, 'n1', 'n2', 'n3')];
  const scenario = { ...base, faults, operations: [], livenessMs: 10 };
  const mutant = { ...shownBy('control', [3]), scenario };
  const recorded = { swarm: null, pinned: { invariant: 'it holds' } };

  const { kind, text } = await checkBug(poolOf(t), mutant, { recorded, seedsMax });

  t.is(kind, 'failed');
  t.regex(text, /seed 3 breaks 'it holds', and '.+' without the bug$/);
});

soak('an edit that uses a lost name does not count as a bug that was found', async (t) => {
  const mutant = shownBy('outdated', [1], 'n1: oldName is not defined');
  const recorded = { swarm, pinned: null };

  await t.throwsAsync(checkBug(poolOf(t), mutant, { recorded, seedsMax }), {
    message: /^outdated: its edits do not fit the source/,
  });
});

for (const id of early) {
  soak(`the swarm finds ${id} within ${seedsMax} seeds`, async (t) => {
    const { seed, invariant } = await find(t, mutantOf(id), seedsMax);

    t.log(`seed ${seed}: ${invariant}`);
    t.true(seed !== undefined);
  });
}

for (const mutant of [...members, ...coordinator, ...ownership, ...directories]) {
  soak(`the swarm with changes finds ${mutant.id} within ${searchSeedsMax} seeds`, async (t) => {
    t.timeout(hangMs);
    const { seed, invariant } = await find(t, mutant, searchSeedsMax);

    t.log(`seed ${seed}: ${invariant}`);
    t.true(seed !== undefined);
  });
}

for (const mutant of sharing) {
  soak(`the seeds of a shared store find ${mutant.id}`, async (t) => {
    t.timeout(hangMs);

    t.not((await find(t, mutant, searchSeedsMax)).seed, undefined);
  });
}

for (const mutant of pinned) {
  const register = mutant === pinned[0] ? test.serial : soak;
  register(
    `the scenario of ${mutant.id} breaks something, and nothing without it @slow`,
    async (t) => {
      const { seed, invariant } = (await findByScenario(poolOf(t), mutant, searchSeedsMax)) ?? {};

      t.log(`seed ${seed}: ${invariant}`);
      t.not(invariant, undefined);
      t.is((await runScenario(reseeded(mutant.scenario, seed))).violation, undefined);
    },
  );
}

soak('without a bug the same seeds break nothing', async (t) => {
  const none = { id: 'no-bug', title: '', seen: '', edits: [] };

  t.is((await hunt(poolOf(t), none, trials(2, 32))).seed, undefined);
});

soak('without a bug the seeds of the queue break nothing', async (t) => {
  const none = { id: 'no-queue-bug', title: '', seen: '', edits: [], queue: true };

  t.like(await hunt(poolOf(t), none, 2), { seed: undefined, seeds: 2 });
});
