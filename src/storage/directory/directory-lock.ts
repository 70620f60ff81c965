/** Takes the directories of nodes. `storage/owner/` says how a process owns one. */
import { fsyncSync } from 'node:fs';
import { RaftError } from '../../base/errors.js';
import { QueuedFileSystem } from '../file-system/queued-file-system.js';
import { type DirectoryLock, lockDirectory, whyLocked } from '../owner/lock.js';
import { storageFailure } from '../storage-error.js';

export { type DirectoryLock, lockDirectory };

/** Whether a process that may live has locked a directory. It changes nothing. */
export async function isLocked(directory: string): Promise<boolean> {
  return (await whyLocked(directory)) !== undefined;
}

/**
 * Throws `RAFT_STORAGE_FAILED` under the permission model of Node.js. That refuses every sync, even
 * of a file that does not exist, and has no flag to allow it.
 */
export function assertSyncAllowed(directory: string): void {
  if (process.permission === undefined) return;
  try {
    fsyncSync(2 ** 31 - 1);
  } catch (cause) {
    const { code } = cause as NodeJS.ErrnoException;
    if (code !== 'ERR_ACCESS_DENIED') return;
    throw new RaftError(
      'RAFT_STORAGE_FAILED',
      `nothing in ${directory} can be made durable: the permission model refuses fsync, whatever ` +
        'flag is added. Start Node.js without --permission (--experimental-permission), or leave ' +
        'dataDir out',
      { cause, details: { directory, code } },
    );
  }
}

/** Locks a directory, and makes it if it is missing. Rejects with a `RaftError`. */
export async function takeDirectory(directory: string): Promise<DirectoryLock> {
  try {
    const disk = new QueuedFileSystem();
    disk.makeDirectory(directory);
    await disk.flush();
    return await lockDirectory(directory);
  } catch (error) {
    throw storageFailure(error, 'taking it', directory);
  }
}

/** Takes all of these directories, or none. */
export async function lockDirectories(directories: readonly string[]): Promise<Disposable> {
  const locks: Disposable[] = [];
  const unlock = (): void => {
    for (const lock of locks) lock[Symbol.dispose]();
  };
  try {
    for (const directory of directories) locks.push(await takeDirectory(directory));
  } catch (error) {
    unlock();
    throw error;
  }
  return { [Symbol.dispose]: unlock };
}
