/** Makes the names in a folder of this machine durable. */
import { closeSync, fsync, fsyncSync, openSync } from 'node:fs';
import { platform } from '../runtime/platform.js';
import { codeOf } from './system.js';

export function syncFolder(path: string): void {
  try {
    const folder = openSync(path, platform.folderSyncMode);
    try {
      fsyncSync(folder);
    } finally {
      closeSync(folder);
    }
  } catch (error) {
    if (!isNotOffered(error)) throw error;
  }
}

/** The same in a thread of libuv's pool. It throws if the folder cannot be opened. */
export function syncFolderLater(path: string, done: (error?: unknown) => void): void {
  let folder: number;
  try {
    folder = openSync(path, platform.folderSyncMode);
  } catch (error) {
    if (!isNotOffered(error)) throw error;
    done();
    return;
  }
  fsync(folder, (error) => {
    closeSync(folder);
    done(error === null || isNotOffered(error) ? undefined : error);
  });
}

/** On Windows, a user may lack the right to write to a parent, and network drives cannot do it. */
function isNotOffered(error: unknown): boolean {
  const refusals = ['EPERM', 'EACCES', 'EBUSY', 'EISDIR', 'EINVAL', 'ENOTSUP'];
  return platform.folderSyncMode === 'r+' && refusals.includes(codeOf(error) ?? '');
}
