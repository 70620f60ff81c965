/**
 * The name of a file says which command runs it:
 *
 *     NAME.test.ts       npm test
 *     NAME.soak.test.ts  npm run soak
 *     NAME.both.test.ts  both, with other tests or sizes (test/support/soak.ts)
 *
 * `npm test` leaves the tests with `@slow` in their titles to `npm run test:slow`.
 *
 * The files of a folder share a process (test/runner/groups.js). `BALSA_ONLY=raft,lab/sim` runs
 * only the files whose path below test/ begins like that, with their slow tests.
 */
import { execFileSync } from 'node:child_process';
import { existsSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { bundleSource } from './src/built-file.ts';
import { checkMode, writeGroups } from './test/runner/groups.js';
import { isPackageCurrent, removeOldPackage } from './test/runner/package-age.js';
import { readParts } from './test/runner/parts.js';

/**
 * `BALSA_SOAK` is `1` for the soak, `full` for all seeds, and `failed` for those of every run of CI.
 */
const mode = checkMode(process.env.BALSA_SOAK);
const isSoak = mode !== undefined;

const words = process.argv.slice(2);
/** A command that names files, as `npx ava test/raft/reads.test.ts` does, runs all their tests. */
const hasFiles = words.some((word) => {
  const isInTests = resolve(word).startsWith(join(import.meta.dirname, 'test')) && existsSync(word);
  return isInTests || /\btest[/\\]|\.test\.ts/.test(word);
});
if (words.some((word) => /\.ts:\d/.test(word))) {
  throw new RangeError('ava finds no line in TypeScript. Name the test: FILE -m "*its title*"');
}
const only = process.env.BALSA_ONLY;
const files = hasFiles ? ['test/**/*.test.ts'] : writeGroups({ mode, only });

// ava reads this file only once, so in watch mode each process prepares itself.
const isWatching = words.some((word) => /^(?:--watch(?:=true)?|-[a-z]*w[a-z]*)$/.test(word));
if (!isWatching) {
  if (hasFiles) removeOldPackage();
  else if (!isPackageCurrent()) execFileSync(process.execPath, ['build.js'], { stdio: [0, 2, 2] });
  bundleSource();
}

/** Long groups run first, so that no core waits for one of them at the end. */
const longestFirst = isSoak
  ? readParts().map((jobs) => jobs.flatMap((job) => /^soak:(.*)/.exec(job)?.[1] ?? []))
  : [['cli', 'cluster', 'features', 'store', 'core', 'lab/test', 'lab', 'modules', 'actor']];
const ranks = new Map(longestFirst.flatMap((groups) => groups.map((group, at) => [group, at])));
function rankOf(file) {
  return ranks.get(/\/groups\/\w+\/(.*)\.js$/.exec(file.replaceAll('\\', '/'))?.[1]) ?? ranks.size;
}

export default {
  files,
  match: hasFiles || isSoak || only ? [] : ['!*@slow*'],
  extensions: ['ts', 'js'],
  require: ['./test/runner/property-seed.ts', ...(isWatching ? ['./test/runner/watch.js'] : [])],
  watchMode: { ignoreChanges: ['.cache', 'lib'] },
  workerThreads: false,
  // Quick tests often wait for a timer, so more of them fit side by side.
  concurrency: isSoak ? 3 : 4,
  environmentVariables: {
    ...(isSoak || hasFiles ? {} : { BALSA_QUICK: '1' }),
    // Saves each process from stripping the types and compiling the same modules again.
    NODE_COMPILE_CACHE: join(import.meta.dirname, '.cache/modules'),
    // Each process needs 0.1 s to read extra certificates. Only `npm install` needs them.
    NODE_EXTRA_CA_CERTS: '',
    BALSA_NPM_CERTS: process.env.NODE_EXTRA_CA_CERTS ?? '',
  },
  // For tests that hang: no test of any process has ended for so long. With the full counts, one
  // test has thousands of seeds.
  timeout: mode === 'full' ? '60m' : '5m',
  sortTestFiles: (a, b) => rankOf(a) - rankOf(b),
};
