/**
 * Loads the optional package `@grpc/grpc-js` on demand. Only the etcd-backed store needs it, so
 * applications must be able to run and be bundled without it.
 */
import type * as Grpc from '@grpc/grpc-js';
import { RaftError } from '../../base/errors.js';
import { builtFile } from '../../built-file.js';
import { chooseThread, needsThread } from '../transport/switching-channel.js';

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
    const why = error instanceof Error ? (error.message.split('\n')[0] ?? '') : String(error);
    throw new RaftError(
      'RAFT_GRPC_MISSING',
      'a store on etcd needs the optional package @grpc/grpc-js, which cannot be loaded; ' +
        `npm install @grpc/grpc-js (${why})`,
      { cause: error },
    );
  }
}

/**
 * Imports the package in a way that works in Node.js, bundlers and Jest.
 *
 * With `noExternals`, Nitro fails on any import that it cannot resolve, even inside `try`. The
 * import therefore goes through the alias `#grpc` in package.json, whose conditions resolve to:
 *
 * - the package itself, for Node.js;
 * - `build/grpc/by-name.js`, for most bundlers. webpack's `externals` option needs the real name,
 *   and Rollup's node-resolve up to 16.0.1 crashes on an alias for a missing package;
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
    if (grpc.Client === undefined) throw new Error('the bundle does not contain it');
    return grpc;
  } catch (error) {
    // Jest runs files in a VM context where `import()` is unavailable.
    if (String(Object(error).code).startsWith('ERR_VM_DYNAMIC_IMPORT')) {
      // A module loaded with `require` belongs to the main context and rejects callbacks from other
      // contexts, so send requests through the worker thread.
      chooseThread();
      return process.getBuiltinModule('node:module').createRequire(builtFile('.'))(name);
    }
    // A bundle cannot resolve the alias, but the package may be installed next to the bundle.
    try {
      return await import(/* webpackIgnore: true */ /* @vite-ignore */ name);
    } catch {
      throw error;
    }
  }
}
