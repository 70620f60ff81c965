/**
 * Tests that the advice in a `RAFT_GRPC_MISSING` error matches the reason why @grpc/grpc-js could
 * not be loaded.
 */
import test from 'ava';
import type { RaftError } from '../../src/base/errors.ts';
import { loadGrpc } from '../../src/etcd/connection/grpc.ts';

/** What the shims in build/grpc/ throw, with the error of the import as its cause. */
const notBundled = 'the bundle does not contain it';

const kinds: readonly { kind: string; advice: string; reasons: readonly string[] }[] = [
  {
    kind: 'is not found must be installed',
    advice:
      'which was not found. Run "npm install @grpc/grpc-js", and rebuild your application if it ' +
      'is bundled.',
    reasons: [
      "Cannot find package '@grpc/grpc-js' imported from /app/main.js",
      'Could not resolve "@grpc/grpc-js"',
      'Package import specifier "#grpc-or-absent" is not defined',
      notBundled,
    ],
  },
  {
    kind: 'calls require() in an ES module bundle must be made external',
    advice:
      'which cannot run inside this ES module bundle because it calls require(). Mark it as ' +
      'external in your bundler (for esbuild, --external:@grpc/grpc-js), and install it where ' +
      'the bundle runs.',
    reasons: [
      'Dynamic require of "process" is not supported',
      'require is not defined in ES module scope, you can use import instead',
    ],
  },
  {
    kind: 'fails for another reason must be made external or reinstalled',
    advice:
      'which failed to load. If your application is bundled, mark the package as external. ' +
      'Otherwise, reinstall it and its dependencies.',
    reasons: [
      "Cannot find module '@js-sdsl/ordered-map'",
      "Cannot find module '/app/node_modules/@grpc/grpc-js/build/src/index.js'",
      'Unexpected end of input',
    ],
  },
];

for (const { kind, advice, reasons } of kinds) {
  test(`RAFT_GRPC_MISSING explains that a gRPC package that ${kind}`, async (t) => {
    for (const reason of reasons) {
      // Only the first line is shown, and only that line selects the advice.
      const failure = new Error(`${reason}\nRequire stack:\n- '@grpc/grpc-js'`);
      const thrown = reason === notBundled ? new Error(reason) : failure;

      for (const cause of [thrown, new Error(notBundled, { cause: thrown })]) {
        const error = await t.throwsAsync<RaftError>(
          loadGrpc(() => Promise.reject(cause)),
          {
            code: 'RAFT_GRPC_MISSING',
            message: `Connecting to etcd requires the optional package @grpc/grpc-js, ${advice} Cause: ${reason}`,
          },
        );

        t.is(error.cause, cause);
      }
    }
  });
}
