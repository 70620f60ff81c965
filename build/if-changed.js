/**
 * Builds, unless the last build had the same sources. So `npm cit` builds once, not twice.
 *
 * `npm run build` ends with `--built`, which notes the sources. The note lies in dist/test/, which
 * each compilation removes: a build that failed, or that only compiled, leaves none.
 */
import { spawnSync } from 'node:child_process';
import { createHash } from 'node:crypto';
import { existsSync, readdirSync, readFileSync, statSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';

const note = 'dist/test/sources.txt';
const folders = ['benchmarks', 'build', 'examples', 'src', 'test', 'web', 'workers'];
const files = readdirSync('.').filter((name) => /^LICENSE$|\.(?:js|json)$/.test(name));

const paths = folders.flatMap((folder) =>
  readdirSync(folder, { recursive: true, encoding: 'utf8' }).map((name) => join(folder, name)),
);
const sources = [...files, ...paths.sort()].filter((path) => statSync(path).isFile());
const hash = createHash('sha256');
for (const path of sources) hash.update(`${path}\0`).update(readFileSync(path));
const checksum = hash.digest('hex');

/** A file that was saved while the build ran may not be in it. */
function wasSavedDuringBuild() {
  const beganMs = statSync('dist/test/began.txt').mtimeMs;
  const isBuilt = (path) => /^examples.*\.js$/.test(path);
  return sources.some((path) => !isBuilt(path) && statSync(path).mtimeMs > beganMs);
}

if (process.argv.includes('--built')) {
  if (!wasSavedDuringBuild()) writeFileSync(note, checksum);
} else if (!existsSync('lib') || !existsSync(note) || readFileSync(note, 'utf8') !== checksum) {
  process.exitCode = spawnSync('npm run build', { shell: true, stdio: 'inherit' }).status ?? 1;
}
