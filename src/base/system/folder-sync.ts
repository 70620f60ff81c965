/**
 * Calls fsync on a directory, which makes the creation, renaming and deletion of its files durable.
 * On Windows, errors that mean the directory cannot be synced are ignored.
 */
import { closeSync, fsync, fsyncSync, openSync } from 'node:fs';
import { platform } from '../runtime/platform.ts';
import { codeOf } from './system.ts';

export function syncFolder(path: string): void {
  try {
    const folder = openSync(path, platform.folderSyncMode);
    try {
      fsyncSync(folder);
    } finally {
      closeSync(folder);
    }
  } catch (error) {
    if (!isUnsupported(error)) throw error;
  }
}

/**
 * Like `syncFolder`, but runs the fsync in libuv's thread pool and then calls `done`. Throws
 * synchronously if the directory cannot be opened.
 */
export function syncFolderLater(path: string, done: (error?: unknown) => void): void {
  let folder: number;
  try {
    folder = openSync(path, platform.folderSyncMode);
  } catch (error) {
    if (!isUnsupported(error)) throw error;
    done();
    return;
  }
  fsync(folder, (error) => {
    closeSync(folder);
    done(error === null || isUnsupported(error) ? undefined : error);
  });
}

/**
 * Whether an error means that Windows cannot sync this directory: the user may lack write access to
 * a parent directory, and network drives do not support it.
 */
function isUnsupported(error: unknown): boolean {
  const unsupportedCodes = ['EPERM', 'EACCES', 'EBUSY', 'EISDIR', 'EINVAL', 'ENOTSUP'];
  return platform.folderSyncMode === 'r+' && unsupportedCodes.includes(codeOf(error) ?? '');
}
