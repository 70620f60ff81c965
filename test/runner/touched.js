/** Determines which tests a change can affect ("touches"), for `.ci/run --since`. */
import { execFileSync } from 'node:child_process';
import { posix } from 'node:path';

/** The generated programs and the mutants run all modules but these. */
const unmodeled =
  /^src\/(?:base\/format|cli|features\/adapters|lab\/(?:chistributed|live|load|measure))\//;
const modelTests = ['generated/', 'etcd/simulated-seeds', 'mutation/'];

/**
 * A change in `src/NAME` touches `test/NAME`. This table has the other folders of test/ that a path
 * touches; every row that fits counts. A path without a row or a folder touches all.
 */
export const testedBy = [
  ['src/actor/', ['host/']],
  ['src/features/adapters/unstorage/', ['package/nitro']],
  [
    'src/api/',
    ['state-machine/', 'client/', 'cluster/calls/', 'etcd/', 'features/adapters/', 'lab/test/'],
  ],
  ['src/features/cache/', ['features/adapters/', 'package/next']],
  ['src/cli/', ['etcd/commands', 'etcd/migrate', 'releases/', 'package', 'docs/docs.']],
  [
    'src/client/',
    ['api/', 'state-machine/', 'cluster/calls/', 'sharing/', 'lab/sim/', 'lab/test/'],
  ],
  ['src/cluster/', ['host/', 'sharing/', 'releases/', 'lab/sim/']],
  ['src/etcd/connection/grpc', ['package/bundled', 'package/next', 'package/nitro']],
  ...['errors.ts', 'prng.ts'].map((name) => [`src/base/${name}`, ['']]),
  ['src/base/format/', ['cli/bench/']],
  ['src/lab/live/', ['web/', 'cli/lab/']],
  ['src/lab/load/', ['cli/bench/']],
  ['src/lab/measure/', ['cli/bench/']],
  ['src/lab/recording/', ['web/', 'lab/sim/']],
  ['src/lab/check/', ['lab/sim/', 'web/', 'cli/lab/']],
  ['src/lab/faults/', ['lab/sim/', 'lab/test/', 'cli/lab/']],
  ['src/lab/sim/', ['lab/test/', 'storage/owner/', 'cli/lab/']],
  ['src/lab/chistributed/', ['cli/chi/']],
  ['src/old-formats/', ['releases/']],
  ['src/base/memory/', ['actor/', 'api/', 'state-machine/', 'cluster/limits/']],
  ['src/network/', ['cluster/faults/', 'lab/sim/']],
  ['src/base/print/', ['base/print.', 'lab/live/', 'cli/store/', 'base/options']],
  ['src/protocol/', ['api/', 'state-machine/', 'releases/']],
  ['src/raft/', ['replica/', 'lab/sim/']],
  ['src/replica/', ['cluster/faults/', 'cluster/limits/', 'lab/sim/']],
  ['src/base/runtime/', ['host/', 'package', 'platforms/']],
  [
    'src/features/queue/',
    ['cli/store/queue', 'cli/bench/queue', 'package/queue', 'sharing/peer/express'],
  ],
  ['src/sharing/', ['cli/running/', 'lab/sim/']],
  ['src/status/', ['cli/running/', 'lab/live/']],
  ['src/storage/', ['cluster/directories/', 'releases/', 'lab/sim/']],
  ['src/state-machine/', ['api/', 'cluster/calls/', 'releases/', 'lab/sim/']],
  ['src/base/system/', ['storage/', 'sharing/', 'platforms/']],
  ['src/base/time/', ['host/', 'lab/test/']],
  ['benchmarks/', ['cli/bench/']],
  ['build', ['package', 'platforms/', 'runner/']],
  ...['bundle', 'for-source', 'threads'].map((name) => [`build/${name}`, ['']]),
  [
    'examples/',
    ['docs/docs.', 'package', 'cli/chi/', 'lab/chistributed/', 'lab/test/', 'sharing/'],
  ],
  ['examples/raft-over-tcp/', ['raft/over-tcp/']],
  ['web/', ['web/', 'lab/live/']],
  ['docs/internals/mutation-tests.json', ['mutation/']],
  ['docs/', ['docs/docs.', 'docs/recipes.', 'lab/test/', 'storage/owner/']],
  ['README.md', ['docs/docs.', 'package']],
  ['test/generated/', modelTests],
  [
    'test/projects/',
    ['features/adapters/', 'features/cache/orms', 'host/', 'package', 'platforms/', 'releases/'],
  ],
  ['.ci/', ['runner/']],
  // The runner loads every test, though none imports it.
  ...['groups', 'property', 'shared'].map((name) => [`test/runner/${name}`, ['']]),
  ...['ARCHITECTURE.md', 'CHANGELOG.md', 'CONTRIBUTING.md', 'SECURITY.md'].map((path) => [
    path,
    ['docs/docs.'],
  ]),
  // The checks of every run read these.
  ...['biome.json', 'knip.config.js', '.git'].map((path) => [path, []]),
];

/**
 * The files that differ from a commit, whether they are committed or not. A file that has moved
 * counts at both of its places.
 * @param {string} commit
 * @param {string} cwd
 * @returns {string[]}
 */
export function changedSince(commit, cwd) {
  const git = (...words) =>
    execFileSync('git', words, { cwd, encoding: 'utf8', stdio: 'pipe', maxBuffer: 2 ** 28 });
  let id;
  try {
    id = git('rev-parse', '--verify', '--end-of-options', `${commit}^{commit}`).trim();
  } catch (cause) {
    const advice =
      'expected one that `git log` shows; a shallow clone needs `git fetch --unshallow`';
    throw new RangeError(`git finds no commit ${JSON.stringify(commit)}; ${advice}`, { cause });
  }
  const changed = git('diff', '--name-only', '--no-renames', '-z', id, '--');
  const added = git('ls-files', '--others', '--exclude-standard', '-z');
  return (changed + added).split('\0').slice(0, -1);
}

/**
 * The folders of test/ that a file touches by its place. `''` is all of them.
 * @param {string} path
 * @param {readonly string[]} entries Paths below test/.
 * @returns {string[]}
 */
function foldersOf(path, entries) {
  const rows = testedBy.filter(([start]) => path.startsWith(start)).map(([, folders]) => folders);
  const own = placesOf(path).find((folder) => entries.some((test) => test.startsWith(folder)));
  if (own !== undefined) rows.push([own]);
  // Any other test code affects only the files that use it.
  if (rows.length === 0) return /^test\/.*\.ts$/.test(path) ? [] : [''];
  if (path.startsWith('src/') && !unmodeled.test(path)) rows.push(modelTests);
  return rows.flat();
}

/**
 * Where the tests of a file may be: in the folder of its module, or in the nearest one around it.
 * @param {string} path
 * @returns {string[]}
 */
function placesOf(path) {
  const module = /^src\/((?:(?:base|features|lab)\/)?[^/]+\/)/.exec(path)?.[1];
  if (module !== undefined) return [module];
  const names = path.startsWith('test/') ? path.split('/').slice(1, -1) : [];
  return names.map((_, at) => `${names.slice(0, at + 1).join('/')}/`).reverse();
}

/** @param {string} path Below test/. */
function isEntry(path) {
  return path.endsWith('.test.ts') || path === 'platforms/run.ts';
}

/**
 * The tests in the folders of the changed files, and those that use a changed file, directly or
 * through other files of test/.
 * @param {readonly string[]} changed From the root of the project.
 * @param {ReadonlyMap<string, string>} texts Of the TypeScript files, by their paths below test/.
 * @returns {string[]}
 */
export function touchedTests(changed, texts) {
  const uses = [...texts].flatMap(([test, text]) =>
    Array.from(text.matchAll(/['`]((?:\.\.?|fixtures)\/[^'`?$\n]*)/g), ([, relative]) => ({
      user: `test/${test}`,
      used: posix.join('test', test, '..', relative),
    })),
  );
  const reached = new Set(changed);
  for (const path of reached) {
    for (const { user, used } of uses) {
      // The name of a fixture may be a variable.
      if (used.endsWith('/fixtures/') ? path.startsWith(used) : path === used) reached.add(user);
    }
  }
  const entries = [...texts.keys()].filter(isEntry);
  const folders = [...new Set(changed.flatMap((path) => foldersOf(path, entries)))];
  return entries.filter(
    (test) => reached.has(`test/${test}`) || folders.some((folder) => test.startsWith(folder)),
  );
}
