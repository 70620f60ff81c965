/**
 * Validates the special `dataDir` strings. `':memory:'` selects an in-memory store, so that an
 * application can make that choice at run time. Strings that probably come from a wrong or unset
 * variable, such as `'undefined/data'`, are rejected.
 */
import { existsSync, readdirSync } from 'node:fs';
import { resolve } from 'node:path';
import { tryOrUndefined } from '../base/errors.ts';
import { describe, optionError } from '../base/options/options.ts';
import type { ClusterOptions } from './public-options.ts';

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

/**
 * Throws `RAFT_INVALID_OPTION` if `path`, which must be a directory, is `':memory:'`, is an etcd
 * URL or contains the segment `undefined`. The last two are accepted if such a directory exists.
 */
export function checkDirectoryName(path: unknown): void {
  if (typeof path !== 'string') return;
  if (path === inMemory) {
    throw optionError(
      'dataDir',
      `'${inMemory}' cannot be used here, because an in-memory store belongs to one process and has ` +
        `all of its nodes in memory. Pass a directory. For a directory of that name, pass './${inMemory}'.`,
    );
  }
  if (path.startsWith('etcd://') && !existsSync(path)) {
    throw optionError(
      'dataDir',
      "'dataDir' is an etcd URL. To connect to etcd, pass the URL as the first argument of openStore().",
    );
  }
  const [unset] = /^(?:.*[\\/])?undefined(?=[\\/]|$)/.exec(path) ?? [];
  if (unset !== undefined && !existsSync(unset)) {
    throw optionError(
      'dataDir',
      `The path ${describe(path)} contains 'undefined', which usually comes from a variable that is ` +
        `not set. Set the variable. If the path is correct, create the directory ${describe(unset)} first.`,
    );
  }
}
