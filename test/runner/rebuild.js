/** Sees to it that a test runs today's source. */
import { spawnSync } from 'node:child_process';
import fs from 'node:fs';
import { isDeepStrictEqual } from 'node:util';
import { inProject, readSources } from '../../build/sources.js';

const pollMs = 500;

/**
 * Returns false after the build has printed its errors.
 * @param {string[]} flags Of build.js.
 * @returns {boolean}
 */
export function rebuild(...flags) {
  const words = [inProject('build.js'), ...flags];
  const env = { ...process.env, NODE_EXTRA_CA_CERTS: '' };
  return spawnSync(process.execPath, words, { env, stdio: ['ignore', 2, 2] }).status === 0;
}

/**
 * Gives `ava --watch` another `fs.watch`, which polls the sources. ava has no option for that, and
 * the recursive watcher of Node.js 20 crashes when a folder such as lib/ is removed.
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
      // For a name that it does not know, ava repeats all chosen tests. For a known one it would
      // follow the imports, but it sees none of a thread, and few of TypeScript.
      listener('change', 'a source');
    }, pollMs);
  };
}
