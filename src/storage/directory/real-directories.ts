/** What only the disks of this machine can say or do about a directory. Nothing here throws. */
import { type BigIntStats, rmdirSync, statSync } from 'node:fs';
import { orNothing } from '../../base/errors.js';
import { platform } from '../../base/runtime/platform.js';
import { nodeFiles } from '../../base/system/node-files.js';

/** A link or a mount may give a directory a second path. */
export function isSameDirectory(one: string, other: string): boolean {
  return one === other || placeOf(one) === placeOf(other);
}

/** A text that is the same for all paths of one directory. */
export function placeOf(path: string): string {
  return orNothing(() => nodeFiles.idOf(path)) ?? path;
}

/** Whether something has this path, and is no directory. */
export function isOtherFile(path: string): boolean {
  return statsOf(path)?.isDirectory() === false;
}

/**
 * Whether two absolute paths name one directory, because they differ only in case. If neither
 * exists yet, the usual file systems of this system decide.
 */
export function differOnlyInCase(one: string, other: string): boolean {
  if (one.toUpperCase() !== other.toUpperCase()) return false;
  return (statsOf(one) ?? statsOf(other)) ? isSameDirectory(one, other) : platform.ignoresCase;
}

export function removeIfEmpty(directory: string): void {
  try {
    rmdirSync(directory);
  } catch {
    // It has files of somebody else, or is a mount point, or is gone.
  }
}

function statsOf(path: string): BigIntStats | undefined {
  try {
    return statSync(path, { bigint: true, throwIfNoEntry: false });
  } catch {
    return undefined;
  }
}
