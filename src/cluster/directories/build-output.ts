/** A framework deletes its output at the next build, together with any store that is in it. */
import { existsSync } from 'node:fs';
import { basename, dirname, join, resolve } from 'node:path';

/** Of Next.js, SvelteKit, Nuxt and Nitro. `dist` and `build` are the names of too many others. */
const outputNames: readonly string[] = ['.next', '.svelte-kit', '.nuxt', '.output'];
/** Next.js may be told another name. Its output always has this file. */
const outputMark = 'required-server-files.json';

/** Warns once, also for several nodes. */
export function warnOfBuildOutput(directories: readonly string[]): void {
  for (const directory of directories) {
    const output = buildOutputAround(resolve(directory));
    if (output === undefined) continue;
    const message =
      `the data directory ${directory} is inside ${output}, which the next build deletes. ` +
      'Move it out, and give dataDir an absolute path';
    process.emitWarning(message, { code: 'BALSA_DATA_IN_BUILD_OUTPUT' });
    return;
  }
}

function buildOutputAround(path: string): string | undefined {
  if (outputNames.includes(basename(path)) || existsSync(join(path, outputMark))) return path;
  return dirname(path) === path ? undefined : buildOutputAround(dirname(path));
}
