/**
 * The name of a file says which command runs it:
 *
 *     NAME.test.ts       npm test
 *     NAME.soak.test.ts  npm run soak
 *     NAME.both.test.ts  both, with other tests or sizes (test/soak.ts)
 *
 * The files of a folder share a process (test/runner/groups.js). `BALSA_ONLY=raft,lab/sim` runs
 * only the files whose path below test/ begins like that.
 */
import { checkMode, writeGroups } from './test/runner/groups.js';
import { readTable } from './test/runner/parts.js';
import { rebuild, watchSources } from './test/runner/rebuild.js';

/**
 * `BALSA_SOAK` is `1` for the soak, `full` for all seeds, `failed` for no fresh seeds, and `short`
 * for all tests at quick sizes.
 */
const mode = checkMode(process.env.BALSA_SOAK);
const isSoak = mode !== undefined;

const words = process.argv.slice(2);
/** A command that names files, as `npx ava test/raft/reads.test.ts` does, runs all their tests. */
const hasFiles = words.some((word) => /\btest[/\\]|\.test\.ts/.test(word));
const only = process.env.BALSA_ONLY;
const testFiles = () => (hasFiles ? ['test/**/*.test.ts'] : writeGroups({ mode, only }));
const files = testFiles();

// ava reads this file once. So in watch mode, the process of each test builds.
const isWatching = words.some((word) => /^(?:--watch(?:=true)?|-[a-z]*w[a-z]*)$/.test(word));
const build = { withPackage: !hasFiles };
if (!isWatching && !rebuild(build)) process.exit(1);

/** Long groups run first, so that no core waits for one of them at the end. */
const costs = Object.assign({}, ...readTable().parts);
function lengthOf(file) {
  const group = /\/groups\/\w+\/(.*)\.cjs$/.exec(file.replaceAll('\\', '/'))?.[1];
  if (isSoak) return costs[`soak:${group}`] ?? 0;
  return Number(['cli', 'cluster', 'lab', 'store', 'sharing', 'actor'].includes(group));
}

export default {
  files,
  ...(isWatching && { watchMode: { ignoreChanges: watchSources(testFiles) } }),
  extensions: ['ts', 'cjs'],
  require: [
    ['./test/runner/compiled.cjs', isWatching ? build : undefined],
    './dist/test/runner/property-seed.js',
  ],
  workerThreads: false,
  // Quick tests often wait for a timer, so more of them fit side by side.
  concurrency: isSoak ? 3 : 4,
  environmentVariables: {
    ...(isSoak || hasFiles ? {} : { BALSA_QUICK: '1' }),
    // Each process needs 0.1 s to read extra certificates. Only `npm install` needs them.
    NODE_EXTRA_CA_CERTS: '',
    BALSA_NPM_CERTS: process.env.NODE_EXTRA_CA_CERTS ?? '',
  },
  // For tests that hang: no test of any process has ended for so long. With the full counts, one
  // test has thousands of seeds.
  timeout: mode === 'full' ? '60m' : '5m',
  sortTestFiles: (a, b) => lengthOf(b) - lengthOf(a),
};
