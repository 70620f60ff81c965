/** The simulator finds the bugs of the museum when they are brought back. */

import type { ExecutionContext } from 'ava';
import { Piscina } from 'piscina';
import { readScore } from '../../src/cli/report/museum-score.js';
import { runScenario } from '../../src/lab/sim/simulation.js';
import { hangMs } from '../hang.js';
import { inTurn, trials } from '../seeds.js';
import { soak, test } from '../soak.js';
import { coordinator } from './bugs/coordinator.js';
import { directories } from './bugs/directories.js';
import { members } from './bugs/members.js';
import { ownership } from './bugs/ownership.js';
import { sharing } from './bugs/sharing.js';
import { differencesOf } from './differences.js';
import type { Exhibit } from './exhibit.js';
import { exhibits } from './exhibits.js';
import { hunt, runPinned, runSeed, seedsFor } from './hunt.js';

/** Found by one of the first seeds. `npm run museum` looks for all bugs. */
const early = [
  'vote-before-disk',
  'one-node-too-few',
  'truncate-always',
  'acknowledged-before-disk',
  'leader-counts-unstored',
  'no-noop',
  'replay-under-own-options',
];
const pinned = exhibits.filter(({ scenario }) => scenario !== undefined);
const seedsMax = 32;
const changingSeedsMax = 120;

// A thread keeps every copy of the sources that it has loaded, so each test gets a new one.
function poolOf(t: ExecutionContext): Piscina {
  const resourceLimits = { maxOldGenerationSizeMb: 1024 };
  const pool = new Piscina({ minThreads: 1, maxThreads: 1, resourceLimits });
  t.teardown(() => pool.destroy());
  return pool;
}

/** The recorded seed is the first one that finds the bug. The others run only if it does not. */
async function find(t: ExecutionContext, exhibit: Exhibit, seedsMax: number) {
  const pool = poolOf(t);
  const seed = readScore().bugs.find(({ id }) => id === exhibit.id)?.swarm?.seed ?? Infinity;
  const isInReach = seed <= seedsFor(exhibit, seedsMax);
  const invariant = isInReach ? await runSeed(pool, exhibit, seed) : undefined;
  return invariant === undefined ? await hunt(pool, exhibit, seedsMax) : { seed, invariant };
}

soak('the check of the score notices a seed that no longer catches its bug', async (t) => {
  const exhibit = exhibits.find(({ id }) => id === 'one-node-too-few');
  const recorded = readScore().bugs.find(({ id }) => id === exhibit?.id);
  if (exhibit === undefined) return t.fail('there is no such exhibit');
  // A thread keeps the modules that it has loaded, so the copy needs a name of its own.
  const without = { ...exhibit, id: `${exhibit.id}-without`, edits: [] };
  const pool = poolOf(t);

  t.deepEqual(await differencesOf(pool, exhibit, recorded), []);
  t.deepEqual(await differencesOf(pool, without, recorded), [
    `seed ${recorded?.swarm?.seed} breaks nothing; expected '${recorded?.swarm?.invariant}'`,
  ]);
});

for (const id of inTurn(early)) {
  soak(`the swarm finds ${id} within ${seedsMax} seeds`, async (t) => {
    const exhibit = exhibits.find((one) => one.id === id);
    t.truthy(exhibit);
    if (exhibit === undefined) return;

    const { seed, invariant } = await find(t, exhibit, seedsMax);

    t.log(`seed ${seed}: ${invariant}`);
    t.true(seed !== undefined);
  });
}

for (const exhibit of inTurn([...members, ...coordinator, ...ownership, ...directories])) {
  soak(`the swarm with changes finds ${exhibit.id} within ${changingSeedsMax} seeds`, async (t) => {
    t.timeout(hangMs);
    const { seed, invariant } = await find(t, exhibit, changingSeedsMax);

    t.log(`seed ${seed}: ${invariant}`);
    t.true(seed !== undefined);
  });
}

for (const exhibit of inTurn(sharing)) {
  soak(`the seeds of a shared store find ${exhibit.id}`, async (t) => {
    t.timeout(hangMs);

    t.not((await find(t, exhibit, changingSeedsMax)).seed, undefined);
  });
}

for (const exhibit of pinned) {
  const register = exhibit === pinned[0] ? test.serial : soak;
  register(`the scenario of ${exhibit.id} breaks something, and nothing without it`, async (t) => {
    // Each scenario has failed once, so today's code always runs it.
    t.is((await runScenario(exhibit.scenario)).violation, undefined);
    if (!inTurn(pinned).includes(exhibit)) return;

    const broken = await runPinned(poolOf(t), exhibit);

    t.log(broken?.invariant);
    t.not(broken?.invariant, undefined);
  });
}

soak('without a bug the same seeds break nothing', async (t) => {
  const none = { id: 'no-bug', title: '', seen: '', edits: [] };

  t.is((await hunt(poolOf(t), none, trials(2, 32))).seed, undefined);
});
