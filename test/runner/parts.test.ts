/**
 * Tests how CI jobs are selected. The long jobs rotate: they are divided into parts
 * (.ci/parts.json), and each CI run takes the part that the counter in .ci/turn selects. A job that
 * is in no part would therefore never run.
 *
 * Two of the jobs in every run are `quick`, which installs and builds for the others, and `seeds`,
 * which runs randomized tests with the seeds that failed before and a few new ones. An interrupted
 * run can be resumed, and then skips the jobs that have passed.
 */
import { readFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import { join } from 'node:path';
import test from 'ava';
import { root } from '../package/project.ts';
import { failedSeeds } from '../support/failed-seeds.ts';

const require = createRequire(join(root, 'test/runner/'));
const { filesOf, testPaths } = require('./groups.js');
const { everyRun, filesOfSeedsJob, rotatingJobs } = require('./jobs.js');
const { faultsOf, readParts, turnOf } = require('./parts.js');
const { jobsOf, passedJobs, stepsOf } = require('./steps.js');

test('every rotating CI job is in exactly one part', (t) => {
  t.deepEqual(
    faultsOf(readParts(), [...rotatingJobs(testPaths()).keys()]),
    [],
    'edit .ci/parts.json',
  );
});

test('faultsOf() reports a job in no part or in two parts, an unknown job, and an empty part', (t) => {
  t.deepEqual(faultsOf([['a', 'gone'], ['a'], []], ['a', 'new']), [
    'new is in no part',
    'a is in two parts',
    'gone is no job',
    'part 3 is empty',
  ]);
});

test('successive values of .ci/turn cycle through the parts, ignoring whitespace and a byte order mark', (t) => {
  const turns = ['1', '2\n', '3\r\n', '\uFEFF4 \n'].map((text) => turnOf(text, 3));

  t.deepEqual(
    turns.map(({ part, round }) => `${round}.${part}`),
    ['0.1', '0.2', '0.3', '1.1'],
  );
  for (const text of ['', '0', '-1', '1.5', '1\n2\n', 'two']) {
    t.throws(() => turnOf(text, 3), { message: /expected one whole number from 1$/ });
  }
});

const parts = [
  ['soak:a', 'platforms:node', 'soak:b'],
  ['soak:c', 'platforms:bun'],
];

test('jobsOf() expands job names, part numbers and job kinds, and rejects any other name', (t) => {
  const named = (...names) => jobsOf(names, { parts, part: 2, isFull: false });

  t.deepEqual(named(), [...everyRun, 'soak:c', 'platforms:bun']);
  t.deepEqual(named('checks', '1'), ['checks', 'soak:a', 'platforms:node', 'soak:b']);
  t.deepEqual(named('soak', 'platforms'), [
    'soak:a',
    'soak:b',
    'soak:c',
    'platforms:node',
    'platforms:bun',
  ]);
  for (const name of ['0', '3', 'soak:d', 'so', '']) {
    t.throws(() => named(name), { message: /expected a part from 1 to 2/ });
  }
});

test('a job that is named twice runs once, and the quick job runs first', (t) => {
  const jobs = ['soak:c', 'soak:a', 'soak:b', 'soak:a', 'quick'];

  t.deepEqual(stepsOf(jobs, parts), [['quick'], ['soak:a', 'soak:b'], ['soak:c']]);
});

test('a resumed run counts a job as passed only if its last run on the same source files succeeded', (t) => {
  const log = 'x passed a b c\ny passed d\nx begun b\ny begun c\nx passed soak:cli';

  t.deepEqual([...passedJobs(log, 'x')], ['a', 'c']);
});

test('the seeds job includes the test files that have previously failing seeds, or that ask for new seeds in every run', (t) => {
  const files = filesOf(testPaths(), { mode: '1' });
  const texts = new Map(
    files.map((file) => [file, readFileSync(join(root, 'test', file), 'utf8')]),
  );

  const chosen = filesOfSeedsJob(texts, failedSeeds);

  for (const name of ['many-seeds.soak', 'failed-seeds.soak', 'coordinator.both']) {
    t.true(chosen.includes(`lab/sim/${name}.test.ts`), name);
  }
  t.true(chosen.includes('storage/power.both.test.ts'));
  t.deepEqual(filesOfSeedsJob(texts, { swarm: [] }), [
    'etcd/simulated-seeds.soak.test.ts',
    'generated/embedded.both.test.ts',
    'lab/sim/failed-seeds.soak.test.ts',
  ]);
  t.throws(() => filesOfSeedsJob(texts, { unused: [1] }), { message: /seedsOf\('unused'/ });
});
