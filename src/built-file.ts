/**
 * Locates the files that balsa loads at run time by path rather than by `import`, such as worker
 * thread scripts and the assets of its web pages. Also decodes files that the build inlined into
 * the code, and provides the options for worker pools.
 */
import type { WorkerOptions } from 'node:worker_threads';
import { isNodeJs } from './base/runtime/engine.ts';

// A bundler that converts the module format may leave `import.meta.url` undefined. The built files
// are missing in that case too, so any base URL will do.
const here: string = import.meta.url ?? 'file:///';

/**
 * Resolves `path` against the root of the build output. This relies on being one level below that
 * root: this module is built to src/built-file.js, and every bundle is also placed in src/.
 */
export function builtFile(path: string): URL {
  return new URL(`../${path}`, here);
}

/** Decodes a file that the build inlined into the code as gzipped base64 (`build/embedded.js`). */
export function embeddedText(base64: string): string {
  const { gunzipSync } = process.getBuiltinModule('node:zlib');
  return gunzipSync(Buffer.from(base64, 'base64')).toString();
}

/**
 * Returns the options for a Piscina pool whose threads run `worker`.
 *
 * Piscina tries `require` first, and Node.js has aborted whole processes when a thread was
 * terminated while it required an ES module. The flag `--no-experimental-require-module` makes
 * Piscina use `import` instead. Deno rejects the flag, so it is passed only on Node.js. Of the
 * process's command-line options, the threads get only those in `execArgv`.
 */
export function poolOptions(
  worker: URL,
  { execArgv = [], env }: Pick<WorkerOptions, 'execArgv' | 'env'> = {},
): { filename: string; execArgv: string[]; env?: NonNullable<WorkerOptions['env']> } {
  const own = isNodeJs ? ['--no-experimental-require-module'] : [];
  return { filename: worker.href, execArgv: [...execArgv, ...own], ...(env && { env }) };
}
