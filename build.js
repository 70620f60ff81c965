/**
 * Builds what has changed since the last build. It checks no types: `npx tsc` does that.
 *
 *     node build.js             dist/, which the tests run, and lib/, which the package has
 *     node build.js --all       the same, as if every file had changed
 *     node build.js --for FILE  only what this compiled test needs
 *
 * It has three stages: the modules, the bundles of threads and pages, and the package. A change of
 * the product removes the last two. So no test can run an old one, even if they are not built again.
 */
import { existsSync, rmSync, writeFileSync } from 'node:fs';
import { parseArgs } from 'node:util';
import { compile } from './build/compile.js';
import { lockUntilExit } from './build/lock.js';
import { needsOf } from './build/needs.js';
import { changedSources, noteBuilt, noteUnbuilt, readSources } from './build/sources.js';

const options = { all: { type: 'boolean' }, for: { type: 'string' } };
const { values: flags } = parseArgs({ options });

// The first file of a stage is written last, and shows that the stage is whole.
const threads = [
  'replica-start.cjs',
  'replica-bundle.js',
  'gateway-bundle.cjs',
  'router-bundle.cjs',
];
const bundleFiles = [
  'dist/bundled.txt',
  'dist/web',
  ...threads.map((name) => `dist/workers/${name}`),
];
const packageFiles = ['lib/THIRD-PARTY-NOTICES.txt', 'lib', 'dist/test/archives'];

/** @param {readonly string[]} paths */
function remove(paths) {
  for (const path of paths) rmSync(path, { recursive: true, force: true });
}

process.on('uncaughtException', (error) => {
  // esbuild has printed its own.
  if (error.errors === undefined) console.error(error);
  process.exit(1);
});
process.chdir(import.meta.dirname);
await lockUntilExit('node_modules/.cache/build-lock');
if (flags.all) remove(['dist']);

const hadPackage = existsSync('lib');
const sources = readSources();
const changed = changedSources(sources);
if (changed.length > 0) {
  noteUnbuilt(changed);
  if (changed.some((path) => !path.startsWith('test/'))) remove([...packageFiles, ...bundleFiles]);
  if (!compile(changed)) process.exit(1);
  noteBuilt(sources);
}

// The scripts of the later stages import from dist/.
const needs = flags.for === undefined ? 'package' : needsOf(flags.for);
if (needs !== 'modules' && !existsSync(bundleFiles[0])) {
  const { buildNode, buildThread } = await import('./build/threads.js');
  const { buildPages } = await import('./build/pages.js');
  await Promise.all([
    buildNode('dist'),
    buildThread('dist', 'gateway'),
    buildThread('dist', 'router'),
    buildPages(),
  ]);
  writeFileSync(bundleFiles[0], '');
}
if (needs === 'package' && !existsSync(packageFiles[0])) {
  remove(packageFiles);
  await (await import('./build/package.js')).buildPackage();
}
if (hadPackage && !existsSync('lib')) {
  console.error('lib/ was out of date, and is removed. `npm run build` makes it again.');
}
