/**
 * Locks nodes' data directories so that only one process uses each at a time. These functions wrap
 * the locking protocol in `storage/owner/`: they create missing directories, lock several together,
 * and report failures as `RaftError`s. `assertSyncAllowed` checks that this process may call fsync.
 */
import { fsyncSync } from 'node:fs';
import { RaftError } from '../../base/errors.ts';
import { QueuedFileSystem } from '../file-system/queued-file-system.ts';
import { type DirectoryLock, lockDirectory, whyLocked } from '../owner/lock.ts';
import { storageFailure } from '../storage-error.ts';

export { type DirectoryLock, lockDirectory };

/** Whether a process that may still be alive has locked the directory. Changes nothing on disk. */
export async function isLocked(directory: string): Promise<boolean> {
  return (await whyLocked(directory)) !== undefined;
}

/**
 * Throws `RAFT_STORAGE_FAILED` if the Node.js permission model forbids fsync, for which it has no
 * flag. The model rejects the call even for a file that does not exist, so an invalid descriptor
 * serves as the probe.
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
      `Cannot sync data in ${directory} to disk: the Node.js permission model blocks fsync, ` +
        'and no flag allows it. Start Node.js without --permission ' +
        "(--experimental-permission), or omit 'dataDir' to keep the data in memory.",
      { cause, details: { directory, code } },
    );
  }
}

/** Locks a directory, creating it if it is missing. Rejects with a `RaftError`. */
export async function createAndLockDirectory(directory: string): Promise<DirectoryLock> {
  try {
    const disk = new QueuedFileSystem();
    disk.makeDirectory(directory);
    await disk.flush();
    return await lockDirectory(directory);
  } catch (error) {
    throw storageFailure(error, 'locking the directory', directory);
  }
}

/** Locks all of these directories, or none of them. */
export async function lockDirectories(directories: readonly string[]): Promise<Disposable> {
  using locks = new DisposableStack();
  for (const directory of directories) locks.use(await createAndLockDirectory(directory));
  return locks.move();
}
