/** A job that is in no part would never run, and nobody would notice. */
import { readFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import { join } from 'node:path';
import test from 'ava';
import fc from 'fast-check';
import { failedSeeds } from '../failed-seeds.js';
import { root } from '../package/project.js';

const require = createRequire(join(root, 'test/runner/'));
const { filesOf, testPaths } = require('./groups.js');
const { everyRun, filesWithFailedSeeds, rotatingJobs } = require('./jobs.js');
const { costsOf, divide, faultsOf, plannedMax, readTable, sumOf, turnOf } = require('./parts.js');
const { jobsOf, passedJobs, stepsOf } = require('./steps.js');

test('every job of CI is in one part, and every part is within the budget', (t) => {
  const table = readTable();

  t.deepEqual(faultsOf(table, [...rotatingJobs(testPaths()).keys()]), [], 'run `npm run parts`');
  t.deepEqual(Object.keys(table.everyRun), everyRun);
});

test('a job in no part or in two, a lost job, an empty part and a dear one are faults', (t) => {
  const table = { everyRun: { quick: 100 }, parts: [{ a: 401, gone: 0 }, { a: 400 }, {}] };

  t.deepEqual(faultsOf(table, ['a', 'new']), [
    'new is in no part',
    'a is in two parts',
    'gone is no job',
    'part 3 is empty',
    'a run of part 1 costs 501, and the budget is 500',
  ]);
});

test('the turns take the parts in order, however the number was saved', (t) => {
  const turns = ['1', '2\n', '3\r\n', '\uFEFF4 \n'].map((text) => turnOf(text, 3));

  t.deepEqual(
    turns.map(({ part, round }) => `${round}.${part}`),
    ['0.1', '0.2', '0.3', '1.1'],
  );
  for (const text of ['', '0', '-1', '1.5', '1\n2\n', 'two']) {
    t.throws(() => turnOf(text, 3), { message: /expected one whole number from 1$/ });
  }
});

test('any jobs are divided into parts that fit, and a second division moves none', (t) => {
  const costs = fc.array(fc.integer({ min: 0, max: 300 }), { minLength: 1, maxLength: 40 });
  const property = fc.property(costs, (list) => {
    const measured = Object.fromEntries(list.map((cost, at) => [`job${at}`, cost]));
    const jobs = Object.keys(measured);

    const table = divide({ everyRun: { quick: 100 }, parts: [] }, jobs, measured);

    t.deepEqual(faultsOf(table, jobs), []);
    t.true(table.parts.every((part) => 100 + sumOf(part) <= plannedMax));
    t.deepEqual(divide(table, jobs, {}), table);
  });

  fc.assert(property, { numRuns: 50 });
});

test('a part is added when the jobs no longer fit, and taken away when they do', (t) => {
  const table = { everyRun: { quick: 100 }, parts: [{ a: 200, b: 10 }, { c: 200 }] };
  const partsOf = (jobs, measured) => divide(table, [...jobs], measured).parts.map(Object.keys);

  t.deepEqual(partsOf('abcd', {}), [
    ['a', 'b'],
    ['c', 'd'],
  ]);
  t.deepEqual(partsOf('abc', { b: 200 }), [['a'], ['b'], ['c']]);
  t.deepEqual(partsOf('ab', {}), [['a', 'b']]);
  t.throws(() => partsOf('abc', { b: 400 }), { message: /^b costs 400, .* split it/ });
});

test('a cost is in per cent of npm cit, and groups share the time of their step', (t) => {
  t.deepEqual(costsOf('200 quick\n30 checks\n400 soak:a soak:b\n', '300 a\n100 b\n'), {
    quick: 100,
    checks: 15,
    'soak:a': 150,
    'soak:b': 50,
  });
});

const parts = [
  { 'soak:a': 1, newest: 1, 'soak:b': 1 },
  { 'soak:c': 1, 'platforms:bun': 1 },
];

test('a name is a job, a part or a kind, and any other is refused', (t) => {
  const named = (...names) => jobsOf(names, { parts, part: 2, isFull: false });

  t.deepEqual(named(), [...everyRun, 'soak:c', 'platforms:bun']);
  t.deepEqual(named('checks', '1'), ['checks', 'soak:a', 'newest', 'soak:b']);
  t.deepEqual(named('soak', 'platforms'), ['soak:a', 'soak:b', 'soak:c', 'platforms:bun']);
  for (const name of ['0', '3', 'soak:d', 'so', '']) {
    t.throws(() => named(name), { message: /expected a part from 1 to 2/ });
  }
});

test('a job that is named twice runs once, and quick runs first', (t) => {
  const jobs = ['soak:c', 'soak:a', 'soak:b', 'soak:a', 'quick'];

  t.deepEqual(stepsOf(jobs, parts.map(Object.keys)), [['quick'], ['soak:a', 'soak:b'], ['soak:c']]);
});

test('a job has passed only if its last run on the same files has ended well', (t) => {
  const log = 'x passed a b c\ny passed d\nx begun b\ny begun c\nx passed soak:cli';

  t.deepEqual([...passedJobs(log, 'x')], ['a', 'c']);
});

test('every seed that has failed is in a file that every run of CI takes', (t) => {
  const files = filesOf(testPaths(), { mode: '1' });
  const texts = new Map(
    files.map((file) => [file, readFileSync(join(root, 'test', file), 'utf8')]),
  );

  const chosen = filesWithFailedSeeds(texts, failedSeeds);

  for (const name of ['many-seeds.soak', 'failed-seeds.soak', 'coordinator.both']) {
    t.true(chosen.includes(`lab/sim/${name}.test.ts`), name);
  }
  t.true(chosen.includes('storage/power.both.test.ts'));
  t.deepEqual(filesWithFailedSeeds(texts, { swarm: [] }), ['lab/sim/failed-seeds.soak.test.ts']);
  t.throws(() => filesWithFailedSeeds(texts, { unused: [1] }), { message: /seedsOf\('unused'/ });
});
