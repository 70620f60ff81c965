/**
 * Keeps tests from running an old package. Most tests import the source, but those of the package
 * and of the manual use lib/, which is only as new as the last `node build.js`.
 */
import { globSync, rmSync, statSync } from 'node:fs';
import { join } from 'node:path';

const root = join(import.meta.dirname, '../..');

/** What the package is built from. A folder's time changes when a file in it is added or deleted. */
const sources = [
  '{benchmarks,build,src,web,workers}/**',
  'examples/**/*.ts',
  '{LICENSE,build.js,package.json,package-lock.json,tsconfig.json}',
];

/** @param {string} path */
function statsOf(path) {
  return statSync(join(root, path), { throwIfNoEntry: false });
}

/** Whether lib/ is complete, and its build began after the last change of its sources. */
export function isPackageCurrent() {
  const builtMs = statsOf('lib/THIRD-PARTY-NOTICES.txt')?.mtimeMs ?? 0;
  // Tools such as `cp -p` keep a file's old `mtime`, but cannot set its `ctime`.
  return globSync(sources, { cwd: root }).every((path) => statsOf(path)?.ctimeMs <= builtMs);
}

export function removeOldPackage() {
  if (statsOf('lib') === undefined || isPackageCurrent()) return;
  rmSync(join(root, 'lib'), { recursive: true, force: true });
  console.error('Removed lib/, which was out of date. To test the package, run `npm run build`.');
}
