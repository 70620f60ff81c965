/**
 * Tests that the simulator detects the bugs that the mutation tests inject, and tests `checkBug()`,
 * which verifies the recorded results. A mutant is a copy of the source with one bug injected. A
 * pinned scenario is a scripted sequence of events that triggers a rare bug.
 *
 * For each bug, the random seed that detects it is recorded, together with the invariant that it
 * violates. `checkBug()` runs that seed again, and reports 'moved' if the bug is still detected but
 * the record is outdated. `reseeded()` gives a scenario another seed.
 */

import type { ExecutionContext } from 'ava';
import { Piscina } from 'piscina';
import { readScore } from '../../src/cli/report/mutation-score.ts';
import { runScenario } from '../../src/lab/sim/simulation.ts';
import { drawScenario } from '../../src/lab/sim/swarm/swarm.ts';
import { hangMs } from '../support/hang.ts';
import { trials } from '../support/seeds.ts';
import { soak, test } from '../support/soak.ts';
import { coordinator } from './bugs/coordinator.ts';
import { directories } from './bugs/directories.ts';
import { members } from './bugs/members.ts';
import { ownership } from './bugs/ownership.ts';
import { sharing } from './bugs/sharing.ts';
import { hunt, reseeded } from './hunt.ts';
import type { Mutant } from './mutant.ts';
import { mutants } from './mutants.ts';
import { base, crash } from './plan.ts';
import { checkBug, findByScenario, findBySeed, searchSeedsMax, withoutBug } from './search.ts';

/** Bugs that one of the first few seeds detects. `npm run mutation` covers all bugs. */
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

soak('checkBug() passes for a real mutant, and fails when no seed detects a bug', async (t) => {
  const [mutant, recorded] = [mutantOf('one-node-too-few'), recordOf('one-node-too-few')];
  const pool = poolOf(t);

  t.not((await checkBug(pool, mutant, { recorded, seedsMax })).kind, 'failed');
  t.deepEqual(await checkBug(pool, withoutBug(mutant), { recorded, seedsMax: 2 }), {
    kind: 'failed',
    text: 'none of 2 seeds finds it',
  });
});

/** A fake bug that only `seeds` detect. It replaces the simulator, so the seeds never change. */
function shownBy(id: string, seeds: number[], text = 'a text'): Mutant {
  const find = '): Promise<RunResult> {';
  const violation = `${JSON.stringify(seeds)}.includes(scenario.seed) ? { invariant: 'it holds', text: '${text}' } : undefined`;
  const replace = `${find} return { seed: scenario.seed, counts: { simulatedMs: 0 }, violation: ${violation} };`;
  return { id, title: '', seen: '', edits: [{ file: 'lab/sim/simulation.ts', find, replace }] };
}

const swarm = { seed: 1, invariant: 'it holds' };

soak(
  'when the recorded seed no longer detects the bug, checkBug() tries other seeds, up to seedsMax',
  async (t) => {
    const check = (seedsMax) =>
      checkBug(pool, shownBy('moved', [3]), { recorded: { swarm, pinned: null }, seedsMax });
    const pool = poolOf(t);

    t.deepEqual(await check(3), { kind: 'moved', text: "seed 3 breaks 'it holds'" });
    t.deepEqual(await check(2), { kind: 'failed', text: 'none of 2 seeds finds it' });
  },
);

soak(
  "checkBug() reports 'moved' when the recorded seed violates a different invariant than recorded",
  async (t) => {
    const recorded = { swarm: { seed: 1, invariant: 'another one' }, pinned: null };

    t.deepEqual(await checkBug(poolOf(t), shownBy('other', [1]), { recorded, seedsMax }), {
      kind: 'moved',
      text: "seed 1 breaks 'it holds'",
    });
  },
);

soak(
  'when a pinned scenario no longer detects its bug, checkBug() retries it with other seeds',
  async (t) => {
    const mutant = { ...shownBy('scenario', [3]), scenario: pinned[0].scenario };
    const recorded = { swarm: null, pinned: { invariant: 'it holds' } };

    t.deepEqual(await checkBug(poolOf(t), mutant, { recorded, seedsMax }), {
      kind: 'moved',
      text: "its scenario with seed 3 breaks 'it holds'",
    });
  },
);

test('reseeded() regenerates a randomly generated scenario, but changes only the seed of a scripted one', (t) => {
  const written = { ...base, faults: [], operations: [] };

  t.deepEqual(reseeded(drawScenario(67), 68), drawScenario(68));
  t.deepEqual(reseeded(written, 68), { ...written, seed: 68 });
});

soak('checkBug() fails if the scenario also violates an invariant without the bug', async (t) => {
  // No cluster has a leader 10 ms after all of its nodes were down.
  const faults = [crash(0, base.safetyMs, 'n1', 'n2', 'n3')];
  const scenario = { ...base, faults, operations: [], livenessMs: 10 };
  const mutant = { ...shownBy('control', [3]), scenario };
  const recorded = { swarm: null, pinned: { invariant: 'it holds' } };

  const { kind, text } = await checkBug(poolOf(t), mutant, { recorded, seedsMax });

  t.is(kind, 'failed');
  t.regex(text, /seed 3 breaks 'it holds', and '.+' without the bug$/);
});

soak(
  "checkBug() throws if a mutant's edit refers to a variable that no longer exists",
  async (t) => {
    const mutant = shownBy('outdated', [1], 'n1: oldName is not defined');
    const recorded = { swarm, pinned: null };

    await t.throwsAsync(checkBug(poolOf(t), mutant, { recorded, seedsMax }), {
      message: /^outdated: its edits do not fit the source/,
    });
  },
);

for (const id of early) {
  soak(`random simulation detects ${id} within ${seedsMax} seeds`, async (t) => {
    const { seed, invariant } = await find(t, mutantOf(id), seedsMax);

    t.log(`seed ${seed}: ${invariant}`);
    t.true(seed !== undefined);
  });
}

for (const mutant of [...members, ...coordinator, ...ownership, ...directories]) {
  soak(
    `the membership or data directory simulation detects ${mutant.id} within ${searchSeedsMax} seeds`,
    async (t) => {
      t.timeout(hangMs);
      const { seed, invariant } = await find(t, mutant, searchSeedsMax);

      t.log(`seed ${seed}: ${invariant}`);
      t.true(seed !== undefined);
    },
  );
}

for (const mutant of sharing) {
  soak(`the shared store simulation detects ${mutant.id}`, async (t) => {
    t.timeout(hangMs);

    t.not((await find(t, mutant, searchSeedsMax)).seed, undefined);
  });
}

for (const mutant of pinned) {
  const register = mutant === pinned[0] ? test.serial : soak;
  register(
    `the pinned scenario of ${mutant.id} violates an invariant with the bug, and none without it @slow`,
    async (t) => {
      const { seed, invariant } = (await findByScenario(poolOf(t), mutant, searchSeedsMax)) ?? {};

      t.log(`seed ${seed}: ${invariant}`);
      t.not(invariant, undefined);
      t.is((await runScenario(reseeded(mutant.scenario, seed))).violation, undefined);
    },
  );
}

soak('without an injected bug, the same random seeds violate no invariant', async (t) => {
  const none = { id: 'no-bug', title: '', seen: '', edits: [] };

  t.is((await hunt(poolOf(t), none, trials(2, 32))).seed, undefined);
});

soak('without an injected bug, the job queue simulation violates no invariant', async (t) => {
  const none = { id: 'no-queue-bug', title: '', seen: '', edits: [], queue: true };

  t.like(await hunt(poolOf(t), none, 2), { seed: undefined, seeds: 2 });
});
