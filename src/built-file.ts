/** Files that the program opens by name: threads and pages. */
import { isNodeJs } from './base/runtime/engine.js';

// A bundler that changes the kind of module may leave no URL here. Then the files are gone, too.
const here: string = import.meta.url ?? 'file:///';

/**
 * A file by its path from the folder of all that is built. This file is src/built-file.js there,
 * and every bundle lies in src/, too.
 */
export function builtFile(path: string): URL {
  return new URL(`../${path}`, here);
}

/** The text of a file that the build has put into the code (`build/embedded.js`). */
export function embeddedText(base64: string): string {
  const { gunzipSync } = process.getBuiltinModule('node:zlib');
  return gunzipSync(Buffer.from(base64, 'base64')).toString();
}

/**
 * Options for a Piscina pool whose threads run `worker`.
 *
 * Piscina tries `require` first. Node.js 20 can abort the whole process if a thread is terminated
 * while it requires an ES module. With this flag, Piscina uses `import`. The threads do not inherit
 * the command-line options of the process. Deno refuses the flag.
 */
export function poolOptions(worker: URL): { filename: string; execArgv: string[] } {
  return { filename: worker.href, execArgv: isNodeJs ? ['--no-experimental-require-module'] : [] };
}
