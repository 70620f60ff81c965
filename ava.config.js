/** Long tests run first, so that no core waits for one of them at the end. */
const long = /\/test\/(?:lab|cli|cluster|store|web|package)\b/;

const isSoak = process.env.BALSA_SOAK !== undefined;
const hasFiles = process.argv.slice(2).some((word) => word.includes('test/'));

export default {
  files: ['test/**/*.test.ts'],
  extensions: ['ts'],
  require: ['./test/compiled.cjs'],
  workerThreads: false,
  // Quick tests often wait for a timer, so more of them fit side by side.
  concurrency: isSoak ? 3 : 4,
  // Each process needs 0.1 s to read extra certificates. Only `npm install` needs them.
  environmentVariables: {
    ...(isSoak || hasFiles ? {} : { BALSA_QUICK: '1' }),
    NODE_EXTRA_CA_CERTS: '',
    BALSA_NPM_CERTS: process.env.NODE_EXTRA_CA_CERTS ?? '',
  },
  timeout: '2m',
  sortTestFiles: (a, b) => Number(long.test(b)) - Number(long.test(a)),
};
