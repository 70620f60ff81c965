/** Rebuilds the project before tests run, so that they always use the current source. */
import { spawnSync } from 'node:child_process';
import fs from 'node:fs';
import { isDeepStrictEqual } from 'node:util';
import { inProject, readSources } from '../../build/sources.js';

const pollMs = 500;

/**
 * Runs the build. If it fails, prints its errors and returns false.
 * @param {string[]} flags The flags for build.js.
 * @returns {boolean}
 */
export function rebuild(...flags) {
  const words = [inProject('build.js'), ...flags];
  const env = { ...process.env, NODE_EXTRA_CA_CERTS: '' };
  return spawnSync(process.execPath, words, { env, stdio: ['ignore', 2, 2] }).status === 0;
}

/**
 * Gives `ava --watch` another `fs.watch`, which polls the sources. ava has no option for that, and
 * the recursive watcher of Node.js has crashed when a folder such as lib/ was removed.
 * @param {() => void} onChange
 */
export function watchSources(onChange) {
  let sources = readSources();
  const hasChanged = () => {
    try {
      const now = readSources(sources);
      if (isDeepStrictEqual(now, sources)) return false;
      onChange();
      sources = now;
      return true;
    } catch {
      // Files come and go during a checkout. The next poll tries again.
      return false;
    }
  };
  fs.watch = (_folder, _options, listener) => {
    if (listener === undefined) return;
    setInterval(() => {
      if (!hasChanged()) return;
      // For an unknown file name, AVA reruns all selected tests. For a known one it would follow
      // the imports, but it misses those of worker threads and most of those in TypeScript.
      listener('change', 'a source');
    }, pollMs);
  };
}
