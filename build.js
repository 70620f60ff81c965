/**
 * Builds what has changed since the last build. It checks no types: `npx tsc` does that.
 *
 *     node build.js         dist/, which the tests run, and lib/, which the package has
 *     node build.js --dist  only dist/
 *     node build.js --all   both, as if every file had changed
 *
 * lib/ takes several times as long as one file of dist/. So `--dist` removes a lib/ that is out of
 * date, and no test can run it. A test that needs it builds it again (`test/runner/compiled.cjs`).
 */
import { existsSync, rmSync } from 'node:fs';
import { parseArgs } from 'node:util';
import { compile } from './build/compile.js';
import { lockUntilExit } from './build/lock.js';
import {
  changedSources,
  lastFileOfPackage,
  noteBuilt,
  noteUnbuilt,
  readSources,
} from './build/sources.js';

const flag = { type: 'boolean' };
const { values: flags } = parseArgs({ options: { dist: flag, all: flag } });

function removePackage() {
  for (const path of [lastFileOfPackage, 'lib', 'dist/test/archives']) {
    rmSync(path, { recursive: true, force: true });
  }
}

process.on('uncaughtException', (error) => {
  // esbuild has printed its own.
  if (error.errors === undefined) console.error(error);
  process.exit(1);
});
process.chdir(import.meta.dirname);
await lockUntilExit('node_modules/.cache/build-lock');
if (flags.all) rmSync('dist', { recursive: true, force: true });

const sources = readSources();
const changed = changedSources(sources);
if (changed.length > 0) {
  const isProductChanged = changed.some((path) => !path.startsWith('test/'));
  noteUnbuilt(changed);
  if (isProductChanged && flags.dist && existsSync('lib')) {
    console.error('lib/ was out of date, and is removed. `npm run build` makes it again.');
  }
  if (isProductChanged) removePackage();
  if (!compile(changed)) process.exit(1);
  if (isProductChanged) {
    // These import from dist/.
    const { buildGateway, buildNode } = await import('./build/threads.js');
    const { buildPages } = await import('./build/pages.js');
    rmSync('dist/web', { recursive: true, force: true });
    await Promise.all([buildNode('dist'), buildGateway('dist'), buildPages()]);
  }
  noteBuilt(sources);
}

if (!flags.dist && !existsSync(lastFileOfPackage)) {
  removePackage();
  await (await import('./build/package.js')).buildPackage();
}
