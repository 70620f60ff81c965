/**
 * Defines the `--against` flag, which names a second build of balsa for a benchmark to compare
 * with, and locates that build's entry module. The build is either a Git clone or an installed
 * package.
 */
import { existsSync, readFileSync } from 'node:fs';
import { resolve } from 'node:path';
import { pathToFileURL } from 'node:url';
import { optional, optionError, text } from '../../src/base/options/options.ts';
import { type Setting, setting } from '../../src/base/options/setting.ts';
import { describeCommit } from '../../src/lab/measure/machine.ts';

export interface OtherBuild {
  /** The build's commit, or its version if it is not a Git clone. */
  readonly name: string;
  /** The URL of the build's public entry module. */
  readonly entry: string;
}

export const against: Setting<string | undefined> = setting(
  'another balsa build to compare with (a clone after "npm ci", or an installed package)',
  optional(text('a directory')),
);

/**
 * Finds the build in `folder`. Rejects with `RAFT_INVALID_OPTION` if there is no built copy of
 * balsa.
 */
export async function findBuild(folder: string): Promise<OtherBuild> {
  const invalidBuild = (why: string, advice: string): Error =>
    optionError('--against', `The --against directory '${folder}' ${why}. ${advice}`);
  const { name, version, exports } = manifestIn(folder) ?? {};
  const main = exports?.['.']?.default;
  if (name !== 'balsa' || typeof main !== 'string') {
    const why = existsSync(folder) ? "does not contain balsa's package.json" : 'does not exist';
    throw invalidBuild(why, 'Pass a clone of balsa or an installed balsa package.');
  }
  const file = resolve(folder, main);
  if (!existsSync(file))
    throw invalidBuild(`does not contain ${main}`, 'Run "npm ci" there to build it.');
  const commit = await describeCommit(folder);
  return { name: commit ?? `version ${version}`, entry: pathToFileURL(file).href };
}

interface Manifest {
  readonly name?: unknown;
  readonly version?: unknown;
  readonly exports?: { readonly '.'?: { readonly default?: unknown } };
}

function manifestIn(folder: string): Manifest | undefined {
  try {
    return JSON.parse(readFileSync(resolve(folder, 'package.json'), 'utf8'));
  } catch {
    return undefined;
  }
}
