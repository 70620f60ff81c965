/**
 * Loads the optional package `@grpc/grpc-js` on demand. Only the etcd-backed store needs it, so
 * applications must be able to run and be bundled without it.
 */
import type * as Grpc from '@grpc/grpc-js';
import { packError, RaftError } from '../../base/errors.ts';
import { codeFile } from '../../built-file.ts';
import { chooseThread, needsThread } from '../transport/switching-channel.ts';

export type GrpcPackage = typeof Grpc;

/** A shim module from `build/grpc/`, which imports the package when asked to. */
interface Importer {
  importByName(): Promise<GrpcPackage>;
}

/** Loads the package. Rejects with `RAFT_GRPC_MISSING` if it is not installed or fails to load. */
export async function loadGrpc(
  load: () => Promise<GrpcPackage> = importGrpc,
): Promise<GrpcPackage> {
  needsThread();
  try {
    return await load();
  } catch (error) {
    const reason = reasonOf(error);
    const message =
      'Connecting to etcd requires the optional package @grpc/grpc-js, ' +
      `${adviceFor(reason)} Cause: ${reason}`;
    throw new RaftError('RAFT_GRPC_MISSING', message, { cause: error });
  }
}

/** The message with which this file and the shims in `build/grpc/` report a failed import. */
const notBundled = 'the bundle does not contain it';

/** Returns the first line of a load error, or of its cause if a shim wrapped it. */
function reasonOf(error: unknown): string {
  const { message, cause } = packError(error);
  const text = message === notBundled && cause ? cause.message : message;
  return text.split('\n', 1)[0] ?? '';
}

/**
 * Whether the package itself was not found, as opposed to failing while it loaded. Node.js and
 * bundlers word this differently, but all of them quote the name that they could not resolve.
 */
function isMissing(reason: string): boolean {
  return reason === notBundled || /["'](?:@grpc\/grpc-js|#grpc[\w-]*)["']/.test(reason);
}

function adviceFor(reason: string): string {
  if (isMissing(reason)) {
    return (
      'which was not found. Run "npm install @grpc/grpc-js", and rebuild your application if it ' +
      'is bundled.'
    );
  }
  if (/^Dynamic require of |^require is not defined/.test(reason)) {
    return (
      'which cannot run inside this ES module bundle because it calls require(). Mark it as ' +
      'external in your bundler (for esbuild, --external:@grpc/grpc-js), and install it where the ' +
      'bundle runs.'
    );
  }
  return (
    'which failed to load. If your application is bundled, mark the package as external. ' +
    'Otherwise, reinstall it and its dependencies.'
  );
}

/**
 * Imports the package in a way that works in Node.js, bundlers and Jest.
 *
 * With `noExternals`, Nitro fails on any import that it cannot resolve, even inside `try`. The
 * import therefore goes through the alias `#grpc` in package.json, whose conditions resolve to:
 *
 * - the package itself, for Node.js;
 * - `build/grpc/by-name.js`, for most bundlers. webpack's `externals` option needs the real name;
 * - `build/grpc/choice.js`, for Nitro's conditions (`module`, `node`, and a mode). It directs
 *   Rollup and Vite to `by-name.js`, and Nitro to `#grpc-or-absent`. That alias resolves to the
 *   package, or to `absent.js` when Nitro finds none and tries again with `import` and `require`.
 */
async function importGrpc(): Promise<GrpcPackage> {
  const name = '@grpc/grpc-js';
  try {
    const found = (await import('#grpc')) as GrpcPackage | Importer;
    const grpc = 'importByName' in found ? await found.importByName() : found;
    // Next.js with webpack substitutes an empty module for a missing optional package.
    if (grpc.Client === undefined) throw new Error(notBundled);
    return grpc;
  } catch (error) {
    // Jest runs files in a VM context where `import()` is unavailable.
    if (String(Object(error).code).startsWith('ERR_VM_DYNAMIC_IMPORT')) {
      // A module loaded with `require` belongs to the main context and rejects callbacks from other
      // contexts, so send requests through the worker thread.
      chooseThread();
      return process.getBuiltinModule('node:module').createRequire(codeFile('.'))(name);
    }
    // A bundle cannot resolve the alias, but the package may be installed next to the bundle.
    try {
      return await import(/* webpackIgnore: true */ /* @vite-ignore */ name);
    } catch (second) {
      // If the package is there but fails to load, that is the error that the user has to fix.
      throw isMissing(reasonOf(error)) && !isMissing(reasonOf(second)) ? second : error;
    }
  }
}
