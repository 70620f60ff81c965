/**
 * Tests how the test runner selects files and random seeds, where a mistake would silently skip
 * tests.
 *
 * The soak tests are the longer ones that `npm run soak` runs. The variable `BALSA_SOAK` selects
 * them, and `BALSA_ONLY` limits a run to some files. Test files run in groups that share a process,
 * and the runner generates one file per group that loads them.
 *
 * Randomized tests use a few fixed seeds in `npm test`, and many in a full run. Soak and CI runs
 * add new seeds, which are derived from a checksum of the source. The runner can also report each
 * file's CPU time, for which it has to guess which file declared a test.
 */
import { mkdirSync, readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import test from 'ava';
import * as fc from 'fast-check';
import { root } from '../package/project.ts';
import { directoryOf } from '../support/directory.ts';
import { checksumOf } from '../support/rotation.ts';
import { chooseSeeds } from '../support/seeds.ts';
import { fileOf } from './cost-meter.ts';

const require = createRequire(import.meta.url);
const { checkMode, filesOf, groupOf, writeGroups } = require(join(root, 'test/runner/groups.js'));

const paths = ['a/plain.test.ts', 'a/x.both.test.ts', 'b/y.soak.test.ts', 'b/model.ts'];

test("a file's suffix determines whether it runs in npm test, in the soak tests, or in both", (t) => {
  t.deepEqual(filesOf(paths, {}), ['a/plain.test.ts', 'a/x.both.test.ts']);
  t.deepEqual(filesOf(paths, { mode: '1' }), ['a/x.both.test.ts', 'b/y.soak.test.ts']);
});

test('BALSA_ONLY selects files, and rejects a name that matches none', (t) => {
  t.deepEqual(filesOf(paths, { mode: '1', only: 'b' }), ['b/y.soak.test.ts']);
  t.throws(() => filesOf(paths, { only: 'a,b' }), { message: /no file in test\/b$/ });
});

test('BALSA_SOAK rejects an unknown mode', (t) => {
  for (const mode of [undefined, '1', 'full', 'failed']) t.is(checkMode(mode), mode);
  for (const mode of ['', '0', 'Full']) t.throws(() => checkMode(mode), { message: /expected 1,/ });
});

test('the files of a folder share a process, unless they need a separate one', (t) => {
  const files = ['raft/paper/a', 'cli/chi/a', 'lab/sim/a', 'tidy/a', 'base/a', 'docs/reference'];
  const groups = (mode) => files.map((file) => groupOf(`${file}.test.ts`, mode));

  t.deepEqual(groups(), ['core', 'cli', 'lab/sim', 'modules', 'modules', 'docs/reference']);
  t.deepEqual(groups('1'), ['raft', 'cli/chi', 'lab/sim', 'tidy', 'base', 'docs/reference']);
});

test("two test runs that select different files do not overwrite each other's generated group files", (t) => {
  const [first] = writeGroups({ only: 'raft/quorum' });
  writeGroups({ only: 'raft/reads' });

  t.regex(readFileSync(join(root, first), 'utf8'), /quorum/);
});

test('a file whose comment says that it needs a separate process gets one', (t) => {
  const folder = join(root, 'test');
  const all = readdirSync(folder, { recursive: true, encoding: 'utf8' });
  const asking = all
    .filter((path) => path.endsWith('.test.ts'))
    .filter((path) => {
      return /The test has a file(?: to itself|, and so a process)/.test(
        readFileSync(join(folder, path), 'utf8'),
      );
    });

  t.true(asking.length > 0);
  for (const path of asking) t.is(`${groupOf(path, '1')}.test.ts`, path);
});

test('a soak run uses the seeds of npm test, the seeds that failed before, and 5% as many new seeds as a full run has', (t) => {
  const seeds = (depth, turn) =>
    chooseSeeds({ quick: 2, full: 40 }, { depth, turn: () => turn, failed: [77] });

  t.deepEqual(seeds('quick', 0), [1, 2]);
  t.deepEqual(seeds('failed', 0), [77, 1, 2]);
  t.deepEqual(seeds('rotating', 0), [77, 1, 2, 100_000, 100_001]);
  t.deepEqual(seeds('rotating', 1), [77, 1, 2, 200_000, 200_001]);
  t.deepEqual(seeds('full', 1), [77, ...Array.from({ length: 40 }, (_, at) => at + 1)]);
});

test('each CI run gets fresh seeds that differ from those of the soak run', (t) => {
  const seeds = (turn) =>
    chooseSeeds(
      { quick: 1, fresh: 2, full: 40 },
      { depth: 'failed', turn: () => turn, failed: [] },
    );

  t.deepEqual(seeds(0), [1, 100_002, 100_003]);
  t.deepEqual(seeds(1), [1, 200_002, 200_003]);
});

test('the source checksum depends on the code, but not on line endings or unrelated files', (t) => {
  const sumOf = (files) => {
    const folder = directoryOf(t);
    mkdirSync(join(folder, 'sub'));
    for (const [name, text] of Object.entries(files)) writeFileSync(join(folder, name), text);
    return checksumOf(pathToFileURL(`${folder}/`));
  };

  const sum = sumOf({ 'sub/a.ts': 'a\n' });

  t.is(sumOf({ 'sub/a.ts': 'a\r\n', '.DS_Store': 'x' }), sum);
  t.not(sumOf({ 'sub/a.ts': 'b\n' }), sum);
});

test('a fast-check property test without an explicit seed generates the same values each time', async (t) => {
  t.deepEqual(await fc.sample(fc.nat(), 20), await fc.sample(fc.nat(), 20));
});

test("a test's CPU time is attributed to the file whose text best matches the test's title", (t) => {
  const texts = new Map([
    ['one', 'a node that is NAME comes back with its log'],
    ['other', 'a node that is slow is left behind'],
  ]);

  t.is(fileOf('a node that is killed comes back with its log', texts), 'one');
  t.is(fileOf('nobody has this title at all', texts), undefined);
});
