/** Sees to it that a test runs today's source. */
import { spawnSync } from 'node:child_process';
import { mkdirSync, writeFileSync } from 'node:fs';
import { isDeepStrictEqual } from 'node:util';
import { inProject, readSources, sourceFolders } from '../../build/sources.js';

const pollMs = 500;

/**
 * Returns false after the build has printed its errors.
 * @param {{ withPackage: boolean }} wanted
 * @returns {boolean}
 */
export function rebuild({ withPackage }) {
  const words = [inProject('build.js'), ...(withPackage ? [] : ['--dist'])];
  const env = { ...process.env, NODE_EXTRA_CA_CERTS: '' };
  return spawnSync(process.execPath, words, { env, stdio: ['ignore', 2, 2] }).status === 0;
}

/**
 * For `ava --watch`. ava would run only the tests that import a changed file, but it sees no import
 * of a thread, and few of TypeScript. So it ignores the sources, and watches one file that is
 * written after each change. Returns what it is to ignore.
 *
 * This polls, because the recursive watcher of Node.js 20 loses a file that an editor replaces.
 * @param {() => void} onChange
 * @returns {string[]}
 */
export function watchSources(onChange) {
  const signal = () => {
    mkdirSync(inProject('dist'), { recursive: true });
    writeFileSync(inProject('dist/saved.txt'), String(Date.now()));
  };
  let sources = readSources();
  const poll = () => {
    const earlier = sources;
    sources = readSources(earlier);
    if (isDeepStrictEqual(sources, earlier)) return;
    onChange();
    signal();
  };
  signal();
  setInterval(poll, pollMs).unref();
  return [
    ...[...sourceFolders, 'lib'].map((folder) => `${folder}/**`),
    'dist/!(saved.txt)',
    'dist/*/**/*',
    '**/*.log',
  ];
}
