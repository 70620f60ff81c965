/** Which sources differ from those that dist/ was built from. */
import { hash } from 'node:crypto';
import { mkdirSync, readdirSync, readFileSync, statSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';

/**
 * @typedef {object} Source
 * @property {string} checksum Of its text.
 * @property {number} [savedMs] Its `ctime`, which no program can set.
 * @typedef {ReadonlyMap<string, Source>} Sources By path.
 */

const root = join(import.meta.dirname, '../');

/** @param {string} path */
export function inProject(path) {
  return root + path;
}

const sourceFolders = ['benchmarks', 'build', 'examples', 'src', 'test', 'web', 'workers'];

/** A change of these may change every compiled file. */
const settings = [
  'build/compile.js',
  'package-lock.json',
  'package.json',
  'test/tsconfig.json',
  'tsconfig.json',
];
const looseFiles = ['build.js', 'LICENSE', ...settings];
const note = inProject('dist/sources.json');
const unbuilt = { checksum: '' };
/** On the coarsest file systems, two saves within this time get the same `ctime`. */
const tickMs = 2_000;

/**
 * Leaves out what is built or installed, and the backups and locks of editors.
 * @param {string} folder
 * @returns {string[]}
 */
function filesIn(folder) {
  return readdirSync(inProject(folder), { withFileTypes: true }).flatMap((entry) => {
    const path = `${folder}/${entry.name}`;
    if (/^\.|^node_modules$|[~#]$/.test(entry.name)) return [];
    if (entry.isDirectory()) return filesIn(path);
    return /^examples\/.*\.js$/.test(path) ? [] : path;
  });
}

/** @param {string} path */
function savedMsOf(path) {
  const stats = statSync(inProject(path), { throwIfNoEntry: false });
  return stats?.isFile() ? stats.ctimeMs : undefined;
}

/**
 * @param {Sources} earlier Files that were not saved since then are not read again.
 * @returns {Sources}
 */
export function readSources(earlier = readNote()) {
  const sources = new Map();
  for (const path of [...looseFiles, ...sourceFolders.flatMap(filesIn)]) {
    const savedMs = savedMsOf(path);
    if (savedMs === undefined) continue;
    const known = earlier.get(path);
    sources.set(
      path,
      known?.savedMs === savedMs
        ? known
        : { savedMs, checksum: hash('sha1', readFileSync(inProject(path))) },
    );
  }
  return sources;
}

/** @returns {Sources} Those of the last build. */
function readNote() {
  try {
    return new Map(JSON.parse(readFileSync(note, 'utf8')));
  } catch {
    return new Map();
  }
}

/** @param {[path: string, source: Source][]} rows */
function writeNote(rows) {
  mkdirSync(inProject('dist'), { recursive: true });
  writeFileSync(note, JSON.stringify([...new Map(rows)]));
}

/**
 * The paths that are new, edited or gone.
 * @param {Sources} sources
 * @returns {string[]}
 */
export function changedSources(sources) {
  const built = readNote();
  const all = [...new Set([...sources.keys(), ...built.keys()])];
  const changed = all.filter((path) => sources.get(path)?.checksum !== built.get(path)?.checksum);
  return changed.some((path) => settings.includes(path)) ? all : changed;
}

/**
 * If the build fails or is killed, these count as changed, even after their edits are undone.
 * @param {readonly string[]} paths
 */
export function noteUnbuilt(paths) {
  writeNote([...readNote(), ...paths.map((path) => [path, unbuilt])]);
}

/**
 * A file that was saved during the build still counts as changed.
 * @param {Sources} sources As they were before the build.
 */
export function noteBuilt(sources) {
  const rows = Array.from(sources, ([path, source]) => {
    if (savedMsOf(path) !== source.savedMs) return [path, unbuilt];
    const isRecent = source.savedMs > performance.timeOrigin - tickMs;
    return [path, isRecent ? { checksum: source.checksum } : source];
  });
  writeNote(rows);
}
