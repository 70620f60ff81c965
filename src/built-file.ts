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

/** Whether this is the TypeScript source in a clone, and not the built package. */
const isSource = here.endsWith('.ts');

/**
 * Resolves `path` against the root of the code: the clone, or lib/ in the package. This relies on
 * being one level below that root, where this module and every bundle of the package are.
 */
export function codeFile(path: string): URL {
  return new URL(`../${path}`, here);
}

/** Locates a file that ships beside the code, such as `package.json` or a page of the manual. */
export function packageFile(path: string): URL {
  return codeFile(isSource ? path : `../${path}`);
}

/** Locates a module that has its own file in the package. `path` has no extension. */
export function moduleFile(path: string): URL {
  return codeFile(`${path}.${isSource ? 'ts' : 'js'}`);
}

/** Locates a file that only a bundler can make: the script of a thread, or a file of a page. */
export function bundleFile(path: string): URL {
  if (!isSource) return codeFile(path);
  bundleSource();
  return codeFile(`.cache/bundles/${path}`);
}

/**
 * Bundles the threads and pages of the source. It does so once for a process and its children, so a
 * new program always runs the current source.
 */
export function bundleSource(): void {
  if (process.env['BALSA_BUNDLED'] === here) return;
  const { execFileSync } = process.getBuiltinModule('node:child_process');
  const { fileURLToPath } = process.getBuiltinModule('node:url');
  const env = { ...process.env, NODE_OPTIONS: '' };
  // esbuild resolves paths against the directory in which its process started.
  const cwd = fileURLToPath(codeFile(''));
  execFileSync(process.execPath, ['build/for-source.ts'], { cwd, env, stdio: 'pipe' });
  process.env['BALSA_BUNDLED'] = here;
}

/** Decodes a file that the build inlined into the code as gzipped base64 (`build/embedded.ts`). */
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
