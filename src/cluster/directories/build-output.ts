/**
 * Keeps stores out of a project's build output. The next build would delete that output, and the
 * store with it. A new store is rejected there. An existing one opens, with a warning, so that its
 * data stays accessible.
 */
import { existsSync, realpathSync, statSync } from 'node:fs';
import { basename, dirname, join, resolve } from 'node:path';
import { tryOrUndefined } from '../../base/errors.ts';
import { optionError } from '../../base/options/options.ts';

/** The output directories of Next.js, SvelteKit, Nuxt and Nitro. */
const outputNames: readonly string[] = ['.next', '.svelte-kit', '.nuxt', '.output'];
/**
 * These names are common elsewhere too, so they count as build output only next to a
 * `package.json`.
 */
const commonNames: readonly string[] = ['dist', 'build'];
/**
 * Next.js can be configured to use another directory name, but its output always contains this
 * file.
 */
const outputMark = 'required-server-files.json';

/** Throws `RAFT_INVALID_OPTION` if the directory of a new node is inside build output. */
export function rejectBuildOutput(directories: readonly string[]): void {
  const problem = problemOf(directories);
  if (problem === undefined) return;
  throw optionError(
    'dataDir',
    `Cannot create the store. ${problem} Set 'dataDir' to an absolute path outside the build output.`,
  );
}

/** Emits at most one process warning, even if the directories of several nodes are affected. */
export function warnOfBuildOutput(directories: readonly string[]): void {
  const problem = problemOf(directories);
  if (problem === undefined) return;
  const advice =
    "Close the store, move its data elsewhere, and set 'dataDir' to that absolute path.";
  process.emitWarning(`${problem} ${advice}`, { code: 'BALSA_DATA_IN_BUILD_OUTPUT' });
}

function problemOf(directories: readonly string[]): string | undefined {
  for (const directory of directories) {
    const output = tryOrUndefined(() => buildOutputAround(realPathOf(resolve(directory))));
    if (output === undefined) continue;
    return `The directory ${directory} is inside the build output ${output}, which the next build will delete.`;
  }
  return undefined;
}

/**
 * Resolves symbolic links, because deleting a link leaves its target alone. `path` need not exist.
 */
function realPathOf(path: string): string {
  if (existsSync(path) || dirname(path) === path) return realpathSync(path);
  return join(realPathOf(dirname(path)), basename(path));
}

/** Returns the nearest build output directory at or above `path`, if there is one. */
function buildOutputAround(path: string): string | undefined {
  const [name, parent] = [basename(path), dirname(path)];
  // Stop at a mount point, because a volume that is mounted inside the output survives a build.
  const isMounted = existsSync(path) && statSync(path).dev !== statSync(parent).dev;
  if (outputNames.includes(name) || existsSync(join(path, outputMark))) return path;
  if (commonNames.includes(name) && existsSync(join(parent, 'package.json'))) return path;
  return isMounted || parent === path ? undefined : buildOutputAround(parent);
}
