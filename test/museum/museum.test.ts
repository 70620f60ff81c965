import { readFileSync } from 'node:fs';
import test from 'ava';
import { Piscina } from 'piscina';
import { readScore } from '../../src/cli/report/museum-score.js';
import { times } from '../soak.js';
import { editedFiles } from './copy.js';
import { differencesOf } from './differences.js';
import { everyday } from './everyday.js';
import { exhibits } from './exhibits.js';
import { hunt, runPinned } from './hunt.js';
import { outcomes } from './outcomes.js';
import { pageFile, pageOf } from './page.js';
import { pitfalls } from './pitfalls.js';

/** Found by one of the first seeds. The soak looks for all of these, `npm run museum` for all. */
const quick = [
  'vote-before-disk',
  'one-node-too-few',
  'truncate-always',
  'acknowledged-before-disk',
  'leader-counts-unstored',
  'no-noop',
].slice(0, times(1, 6));
const pinned = exhibits.filter(({ scenario }) => scenario !== undefined);
const seedsMax = 32;

const pool = new Piscina({
  minThreads: 1,
  maxThreads: 1,
  resourceLimits: { maxOldGenerationSizeMb: 1024 },
});
test.after.always(() => pool.destroy());

test('there are at least thirty bugs, each with a name of its own', (t) => {
  t.true(exhibits.length >= 30);
  t.is(new Set(exhibits.map(({ id }) => id)).size, exhibits.length);
});

test('a pitfall has an exhibit, or a reason why there is none', (t) => {
  const shown = new Set(exhibits.map(({ pitfall }) => pitfall));

  for (const [place, { title, absent }] of pitfalls.entries()) {
    t.is(shown.has(place + 1), absent === undefined, title);
  }
  t.true(pitfalls.filter(({ absent }) => absent === undefined).length >= 30);
});

test('every bug can be brought back: its places are in the sources, once', async (t) => {
  const edited = await Promise.allSettled(exhibits.map(editedFiles));

  t.deepEqual(
    edited.flatMap((result) => (result.status === 'rejected' ? String(result.reason) : [])),
    [],
  );
});

test('docs/museum.md says what docs/museum.json records', (t) => {
  // A formatter may align the tables.
  const unaligned = (page: string): string => page.replaceAll(/([ -])\1+/g, '$1');

  t.is(unaligned(readFileSync(pageFile, 'utf8')), unaligned(pageOf(readScore())));
});

test.serial('the check of the score notices a seed that no longer catches its bug', async (t) => {
  const exhibit = exhibits.find(({ id }) => id === 'one-node-too-few');
  const recorded = readScore().bugs.find(({ id }) => id === exhibit?.id);
  if (exhibit === undefined) return t.fail('there is no such exhibit');
  // A thread keeps the modules that it has loaded, so the copy needs a name of its own.
  const without = { ...exhibit, id: `${exhibit.id}-without`, edits: [] };

  t.deepEqual(await differencesOf(pool, exhibit, recorded), []);
  t.deepEqual(await differencesOf(pool, without, recorded), [
    `seed ${recorded?.swarm?.seed} breaks nothing; expected '${recorded?.swarm?.invariant}'`,
  ]);
});

for (const id of quick) {
  test.serial(`the swarm finds ${id} within ${seedsMax} seeds`, async (t) => {
    const exhibit = exhibits.find((one) => one.id === id);
    t.truthy(exhibit);
    if (exhibit === undefined) return;

    const { seed, invariant } = await hunt(pool, exhibit, seedsMax);

    t.log(`seed ${seed}: ${invariant}`);
    t.true(seed !== undefined);
  });
}

for (const exhibit of pinned.filter(
  (one, place) => place < times(1, pinned.length) || [...outcomes, ...everyday].includes(one),
)) {
  test.serial(
    `the scenario of ${exhibit.id} breaks something, and nothing without it`,
    async (t) => {
      const broken = await runPinned(pool, exhibit);
      const without = { ...exhibit, id: `${exhibit.id}-without`, edits: [] };

      t.log(broken?.invariant);
      t.not(broken?.invariant, undefined);
      t.deepEqual(await runPinned(pool, without), { invariant: undefined });
    },
  );
}

test.serial('without a bug the same seeds break nothing', async (t) => {
  const none = { id: 'no-bug', title: '', seen: '', edits: [] };

  t.is((await hunt(pool, none, times(2, 32))).seed, undefined);
});
