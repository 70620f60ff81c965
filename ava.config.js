/**
 * The name of a file says which command runs it:
 *
 *     NAME.test.ts       npm test
 *     NAME.soak.test.ts  npm run soak
 *     NAME.both.test.ts  both, with other tests or sizes (test/soak.ts)
 *
 * ava needs half a second to start the process of a file. So the tests that need no threads share
 * a few processes: each file in test/unit/ imports some of them. `npm run test:unit` runs these.
 */
import { readdirSync, readFileSync } from 'node:fs';

const isSoak = process.env.BALSA_SOAK !== undefined;

/** A command that names files, as `npx ava test/raft/reads.test.ts` does, runs all their tests. */
const hasFiles = process.argv.slice(2).some((word) => /\btest[/\\](?!unit\b)/.test(word));

/** The files that run in a shared process, and so need none of their own. */
function unitFiles() {
  const folder = new URL('test/unit/', import.meta.url);
  return readdirSync(folder).flatMap((name) => {
    const imports = readFileSync(new URL(name, folder), 'utf8').matchAll(
      /^import '\.\.\/(.*)\.js';/gm,
    );
    return [...imports].map(([, path]) => `test/${path}.ts`);
  });
}

function files() {
  if (hasFiles) return ['test/**/*.test.ts'];
  if (isSoak) return ['test/**/*.{soak,both}.test.ts'];
  return ['test/**/*.test.ts', '!test/**/*.soak.test.ts', ...unitFiles().map((path) => `!${path}`)];
}

/** Long tests run first, so that no core waits for one of them at the end. */
const long = isSoak
  ? /\/test\/(?:lab\/sim|museum|etcd)\//
  : /\/test\/(?:unit|lab|cli|store|web|releases)\//;

export default {
  files: files(),
  extensions: ['ts'],
  require: ['./test/compiled.cjs'],
  workerThreads: false,
  // Quick tests often wait for a timer, so more of them fit side by side.
  concurrency: isSoak ? 3 : 4,
  environmentVariables: {
    ...(isSoak || hasFiles ? {} : { BALSA_QUICK: '1' }),
    // Each process needs 0.1 s to read extra certificates. Only `npm install` needs them.
    NODE_EXTRA_CA_CERTS: '',
    BALSA_NPM_CERTS: process.env.NODE_EXTRA_CA_CERTS ?? '',
  },
  // For tests that hang. Tests that never wait report together, after the last of their process.
  timeout: '5m',
  sortTestFiles: (a, b) => Number(long.test(b)) - Number(long.test(a)),
};
