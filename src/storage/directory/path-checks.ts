/**
 * Path checks for data directories, such as whether two paths lead to the same directory. They use
 * the real file system directly rather than the `FileSystem` abstraction. None of them throws.
 */
import { type BigIntStats, rmdirSync, statSync } from 'node:fs';
import { tryOrUndefined } from '../../base/errors.ts';
import { platform } from '../../base/runtime/platform.ts';
import { nodeFiles } from '../../base/system/node-files.ts';

/** Whether two paths lead to the same directory, for example through a symbolic link or a mount. */
export function isSameDirectory(one: string, other: string): boolean {
  return one === other || canonicalIdOf(one) === canonicalIdOf(other);
}

/** An identifier that is the same for all paths to one directory. */
export function canonicalIdOf(path: string): string {
  return tryOrUndefined(() => nodeFiles.idOf(path)) ?? path;
}

/** Whether something other than a directory exists at this path. */
export function isNonDirectory(path: string): boolean {
  return statsOf(path)?.isDirectory() === false;
}

/**
 * Whether two absolute paths that differ only in case name the same directory. If neither exists
 * yet, the result follows the case sensitivity that is usual on this platform.
 */
export function differOnlyInCase(one: string, other: string): boolean {
  if (one.toUpperCase() !== other.toUpperCase()) return false;
  return (statsOf(one) ?? statsOf(other)) ? isSameDirectory(one, other) : platform.ignoresCase;
}

export function removeIfEmpty(directory: string): void {
  try {
    rmdirSync(directory);
  } catch {
    // The directory contains someone else's files, is a mount point, or is already gone.
  }
}

function statsOf(path: string): BigIntStats | undefined {
  try {
    return statSync(path, { bigint: true, throwIfNoEntry: false });
  } catch {
    return undefined;
  }
}
