/**
 * The `dataDir` value `':memory:'`, by which an application chooses an in-memory store at run time,
 * as in `process.env.DATA_DIR ?? ':memory:'`.
 */
import { readdirSync } from 'node:fs';
import { resolve } from 'node:path';
import { tryOrUndefined } from '../base/errors.js';
import { optionError } from '../base/options/options.js';
import type { ClusterOptions } from './public-options.js';

export const inMemory = ':memory:';

/** What to pass instead of a data directory that is `undefined`. */
export const memoryAdvice: string =
  `Pass a directory, or '${inMemory}' for a store that loses its data when it closes. If the ` +
  'value comes from an environment variable, check that the variable is set.';

/**
 * Removes `dataDir: ':memory:'` from a plain options object. Throws `RAFT_INVALID_OPTION` if a
 * directory of that name has contents, because the application may mean the store in it.
 */
export function withoutMemoryName(options: ClusterOptions): ClusterOptions {
  const { dataDir, ...others } = options;
  if (dataDir !== inMemory) return options;
  if (!tryOrUndefined(() => readdirSync(inMemory).length)) return others;
  throw optionError(
    'dataDir',
    `'${inMemory}' selects an in-memory store, but the directory ${resolve(inMemory)} exists and ` +
      `may contain a store. To open that store, pass './${inMemory}'. Otherwise, move the directory.`,
  );
}

/** Throws `RAFT_INVALID_OPTION` if `':memory:'` is passed where only a directory can be used. */
export function rejectMemoryName(path: unknown): void {
  if (path !== inMemory) return;
  throw optionError(
    'dataDir',
    `'${inMemory}' cannot be used here, because an in-memory store belongs to one process and has ` +
      `all of its nodes in memory. Pass a directory. For a directory of that name, pass './${inMemory}'.`,
  );
}
