/**
 * Tests how `.ci/run --since` selects the tests that a changed file can affect. It must never miss
 * one.
 *
 * A change in src/NAME selects test/NAME, and the `testedBy` table in touched.js maps paths to
 * further test folders. A mutant is a known bug that the mutation tests inject into a source file.
 */
import { readdirSync } from 'node:fs';
import { createRequire } from 'node:module';
import { join } from 'node:path';
import test from 'ava';
import { mutants } from '../mutation/mutants.ts';
import { root } from '../package/project.ts';

const require = createRequire(join(root, 'test/runner/'));
const { testPaths } = require('./groups.js');
const { testedBy, touchedTests } = require('./touched.js');

const texts = new Map([
  ['cli/bench/a.soak.test.ts', ''],
  ['cli/chi/a.soak.test.ts', "new URL('../../etcd/fixtures/program.ts', import.meta.url)"],
  ['etcd/a.soak.test.ts', "import { suite } from '../api/suite.ts';"],
  ['etcd/fixtures/program.ts', ''],
  ['lab/text/a.both.test.ts', "import { a } from '../../../src/etcd/limits.ts';"],
  ['api/suite.ts', "import { until } from '../support/until.ts';"],
  ['support/until.ts', "new URL('./fixtures/' + name, import.meta.url)"],
]);
const touched = (...changed) =>
  touchedTests(changed, texts).map((path) => path.replace(/\/a\..*/, ''));

test('a source change selects the tests in the matching folder, and those that import the file', (t) => {
  t.deepEqual(touched('src/etcd/locks/wait-queue.ts'), ['etcd']);
  t.deepEqual(touched('src/etcd/limits.ts'), ['etcd', 'lab/text']);
  t.deepEqual(touched('src/cli/main.ts'), ['cli/bench', 'cli/chi']);
  t.deepEqual(touched('src/lab/text/scan.ts', 'benchmarks/idle.ts'), ['cli/bench', 'lab/text']);
  t.deepEqual(touched('test/cli/chi/removed.soak.test.ts'), ['cli/chi']);
});

test('a change to a test helper selects all tests that use it, directly or indirectly', (t) => {
  t.deepEqual(touched('test/support/until.ts'), ['etcd']);
  t.deepEqual(touched('test/support/fixtures/any.ts'), ['etcd']);
  t.deepEqual(touched('test/etcd/fixtures/program.ts'), ['cli/chi', 'etcd']);
});

test('a change to an unmapped or widely used file selects all tests, and one to biome.json selects none', (t) => {
  const unknown = [
    'src/new/a.ts',
    'src/base/errors.ts',
    'package-lock.json',
    'test/runner/groups.js',
  ];
  const withBase = new Map([...texts, ['base/a.test.ts', '']]);

  for (const path of unknown) t.is(touchedTests([path], withBase).length, 5, path);
  t.deepEqual(touched('biome.json'), []);
});

test('a change to the build selects the Next.js and Nitro application tests', (t) => {
  const applications = ['package/next.soak.test.ts', 'package/nitro.soak.test.ts'];
  const withThem = new Map([...texts, ...applications.map((path) => [path, ''])]);
  const changes = ['build.js', 'build/embedded.ts', 'package.json', 'src/built-file.ts'];

  t.true(applications.every((path) => testPaths().includes(path)));
  for (const path of [
    ...changes,
    'src/base/runtime/new-thread.ts',
    'test/projects/next/package.json',
  ]) {
    const found = touchedTests([path], withThem).filter((test) => test.startsWith('package/'));
    t.deepEqual(found, applications, path);
  }
});

test('a change to a file that has a mutant selects the mutation tests and the randomized model-based tests', (t) => {
  const models = ['etcd/simulated-seeds.soak', 'generated/embedded.both', 'mutation/mutants'];
  const all = new Map(testPaths().map((path) => [path, '']));
  const mutated = mutants.flatMap(({ edits }) => edits.map(({ file }) => `src/${file}`));

  for (const path of new Set(mutated)) {
    const found = touchedTests([path], all);
    t.deepEqual(
      models.filter((name) => !found.includes(`${name}.test.ts`)),
      [],
      path,
    );
  }
});

test('a path that matches several rows of the testedBy table selects the tests of all of them', (t) => {
  const all = new Map(testPaths().map((path) => [path, '']));

  const found = touchedTests(['docs/internals/mutation-tests.json'], all);

  t.true(found.includes('mutation/mutants.test.ts') && found.includes('docs/docs.both.test.ts'));
});

test('the testedBy table names only paths that exist', (t) => {
  const tests = testPaths().map((path) => `${path}/`);
  const exists = (start) => {
    const [, folder, name] = /^(.*\/)?(.*)$/.exec(start);
    return readdirSync(join(root, folder ?? '')).some((found) => found.startsWith(name));
  };

  for (const [start, folders] of testedBy) {
    t.true(exists(start), start);
    t.deepEqual(
      folders.filter((folder) => !tests.some((path) => path.startsWith(folder))),
      [],
    );
  }
});
