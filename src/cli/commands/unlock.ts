/**
 * Implements `balsa unlock`, which removes stale ownership claims (lock files) from data
 * directories.
 *
 * A process claims the directories of its nodes, and balsa normally detects automatically that the
 * owner of a claim has exited. Sometimes that cannot be proven, for example after the crash of
 * another machine that shares the disk, and an operator must revoke the claim. The command fails
 * without changing anything if an owner is known to be running. It has nothing to do with the locks
 * that applications take in the store.
 */
import { accessSync, constants, statSync } from 'node:fs';
import { dirname, join, resolve } from 'node:path';
import { tryOrUndefined } from '../../base/errors.ts';
import { describe, optionError } from '../../base/options/options.ts';
import { printable } from '../../base/runtime/printable.ts';
import { nodeSystem as system } from '../../base/system/node-system.ts';
import type { ProcessIdentity } from '../../base/system/system.ts';
import { actAsOwner } from '../../storage/directory/directory-owner.ts';
import { identityPath } from '../../storage/directory/identity.ts';
import { nodeFileSystem } from '../../storage/file-system/file-system.ts';
import { claimsIn } from '../../storage/owner/claim.ts';
import { whyLocked } from '../../storage/owner/lock.ts';
import { revokeClaims } from '../../storage/owner/revocation.ts';
import { storageFailure } from '../../storage/storage-error.ts';
import type { CommandMaker } from '../command.ts';
import { define } from '../define-command.ts';

export const unlockCommand: CommandMaker = define({
  name: 'unlock',
  summary: 'remove a stale lock from a data directory',
  description:
    'Removes the lock on a data directory when balsa cannot tell whether the process that holds ' +
    'it is still running, for example after the crash of another machine that shares the disk. ' +
    'Also unlocks its subdirectories, and any sibling directories that the same process locked. ' +
    'Fails if the process is known to be running. If it is running undetected, its nodes stop ' +
    'and no acknowledged write is lost. To revoke a lock taken with store.lock(), use ' +
    'store.breakLock() instead.',
  words: { '<paths...>': "data directories, or individual nodes' directories" },
  examples: `
Examples:
  balsa unlock data
  balsa unlock /disk1/balsa /disk2/balsa /disk3/balsa`,
  run: async (_flags, { stdout }, paths: readonly string[]) => {
    const directories = [...new Set(paths.flatMap(directoriesToUnlock))];
    for (const directory of directories) {
      const lockError = await whyLocked(directory);
      if (lockError !== undefined && lockError.details['isUnproven'] !== true) throw lockError;
    }
    let count = 0;
    for (const directory of directories) {
      for (const { pid, host } of await free(directory)) {
        stdout.write(
          `${printable(`Unlocked ${directory}, which was held by process ${pid} on ${host}.`)}\n`,
        );
        count += 1;
      }
    }
    if (count === 0) stdout.write('Nothing is locked.\n');
  },
});

/** Revokes the claims on one directory, and resolves to the processes that held them. */
async function free(directory: string): Promise<ProcessIdentity[]> {
  const isNode = nodeFileSystem.exists(identityPath(directory));
  using _owner = isNode && !isWritableByUser(directory) ? actAsOwner(directory, []) : undefined;
  try {
    return await revokeClaims(system, directory, nodeFileSystem);
  } catch (error) {
    throw storageFailure(error, 'removing the lock', directory);
  }
}

/**
 * Whether the current user is not root and has write access to the node's files. Any member of the
 * owner's group who may start the store must also be able to unlock it.
 */
function isWritableByUser(directory: string): boolean {
  const mayWrite = (): boolean => {
    accessSync(identityPath(directory), constants.W_OK);
    return true;
  };
  return process.geteuid?.() !== 0 && tryOrUndefined(mayWrite) === true;
}

/**
 * Finds the directories to unlock for a path: the path itself, its claimed subdirectories, and its
 * parent and siblings if the same process has claimed them. A lock error names only one directory
 * of a cluster, yet a single command must unlock them all.
 */
function directoriesToUnlock(given: string): string[] {
  const path = resolve(given);
  if (tryOrUndefined(() => statSync(path).isDirectory()) !== true) {
    throw optionError('paths', `Cannot unlock ${describe(given)}, because it is not a directory.`);
  }
  const own = ownersIn(path);
  const inside = pathsIn(path).filter((folder) => ownersIn(folder).length > 0);
  if (own.length === 0) return inside;
  const neighbors = [dirname(path), ...pathsIn(dirname(path))].filter((folder) =>
    ownersIn(folder).some((mark) => own.includes(mark)),
  );
  return [path, ...inside, ...neighbors];
}

/**
 * Lists all entries, not only real directories, because a node's directory may be a symbolic link.
 */
function pathsIn(directory: string): string[] {
  const entries = tryOrUndefined(() => system.files.list(directory)) ?? [];
  return entries.map(({ name }) => join(directory, name)).sort();
}

/** Returns a string for each claim on the directory, which identifies the owning process. */
function ownersIn(directory: string): string[] {
  const claims = tryOrUndefined(() => claimsIn({ system, directory })) ?? [];
  return claims.map(({ mark }) => [mark.pid, mark.started, mark.pidSpace, mark.boot].join());
}
