/** The package `@grpc/grpc-js`, which only a store on etcd needs. So it is loaded late. */
import type * as Grpc from '@grpc/grpc-js';
import { RaftError } from '../../base/errors.js';
import { builtFile } from '../../built-file.js';
import { chooseThread, needsThread } from '../transport/switching-channel.js';

export type GrpcPackage = typeof Grpc;

/** A module of `build/grpc/`. */
interface Importer {
  importByName(): Promise<GrpcPackage>;
}

/** Loads the package. Rejects with `RAFT_GRPC_MISSING` if it is not installed. */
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
 * With `noExternals`, Nitro fails at an import that it cannot resolve, even within `try`. So the
 * import goes through `#grpc` in package.json, whose conditions lead to:
 *
 * - the package, for Node.js;
 * - `build/grpc/by-name.js`, for most bundlers. The option `externals` of webpack needs the real
 *   name, and Rollup's node-resolve up to 16.0.1 crashes at an alias of a missing package;
 * - `build/grpc/choice.js`, for the conditions of Nitro (`module`, `node`, and a mode). It sends
 *   Rollup and Vite to `by-name.js`, and Nitro to `#grpc-or-absent`. That is the package, or
 *   `absent.js` if Nitro finds none, and tries again with `import` and `require`.
 */
async function importGrpc(): Promise<GrpcPackage> {
  const name = '@grpc/grpc-js';
  try {
    const found = (await import('#grpc')) as GrpcPackage | Importer;
    const grpc = 'importByName' in found ? await found.importByName() : found;
    // With webpack, Next.js puts an empty module in the place of a missing optional package.
    if (grpc.Client === undefined) throw new Error('the bundle does not contain it');
    return grpc;
  } catch (error) {
    // In Jest, files cannot use `import()`.
    if (String(Object(error).code).startsWith('ERR_VM_DYNAMIC_IMPORT')) {
      // A required module belongs to the main context, and refuses callbacks of other contexts.
      chooseThread();
      return process.getBuiltinModule('node:module').createRequire(builtFile('.'))(name);
    }
    // A bundle does not know the alias, and the package may be installed beside it.
    try {
      return await import(/* webpackIgnore: true */ /* @vite-ignore */ name);
    } catch {
      throw error;
    }
  }
}
