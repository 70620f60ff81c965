/**
 * Warns if a data directory is inside the build output of a web framework. The framework's next
 * build would delete that output, and the store with it.
 */
import { existsSync } from 'node:fs';
import { basename, dirname, join, resolve } from 'node:path';

/**
 * The output directories of Next.js, SvelteKit, Nuxt and Nitro. `dist` and `build` are omitted
 * because too many other directories have these names.
 */
const outputNames: readonly string[] = ['.next', '.svelte-kit', '.nuxt', '.output'];
/**
 * Next.js can be configured to use another directory name, but its output always contains this
 * file.
 */
const outputMark = 'required-server-files.json';

/** Emits at most one process warning, even if the directories of several nodes are affected. */
export function warnOfBuildOutput(directories: readonly string[]): void {
  for (const directory of directories) {
    const output = buildOutputAround(resolve(directory));
    if (output === undefined) continue;
    const message =
      `The data directory ${directory} is inside the build output ${output}, which the next ` +
      "build will delete. Move the data elsewhere, and set 'dataDir' to an absolute path.";
    process.emitWarning(message, { code: 'BALSA_DATA_IN_BUILD_OUTPUT' });
    return;
  }
}

/** Returns the nearest build output directory at or above `path`, if there is one. */
function buildOutputAround(path: string): string | undefined {
  if (outputNames.includes(basename(path)) || existsSync(join(path, outputMark))) return path;
  return dirname(path) === path ? undefined : buildOutputAround(dirname(path));
}
