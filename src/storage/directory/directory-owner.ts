/**
 * Lets CLI commands that run as root write to a data directory as the Unix user who owns it. A
 * node's files are accessible only to their owner, so a single root-owned file would lock the
 * application out of its store.
 *
 * The process switches its effective user and group ids instead of changing the owner of each new
 * file. That way even a killed command leaves no root-owned file behind, and a symbolic link in the
 * directory cannot be used to borrow root's privileges.
 */
import { closeSync, openSync, statSync } from 'node:fs';
import { RaftError } from '../../base/errors.ts';
import { identityPath } from './identity.ts';

/** Whether this node's files belong to a user other than the effective one. */
export function hasOtherOwner(directory: string): boolean {
  const own = process.geteuid?.();
  return own !== undefined && statSync(identityPath(directory)).uid !== own;
}

/**
 * Switches the whole process to the user who owns the directory, until the result is disposed. That
 * user must be able to read the `needed` files. Throws `RAFT_ACCESS_DENIED`.
 */
export function actAsOwner(directory: string, needed: readonly (string | URL)[]): Disposable {
  if (!hasOtherOwner(directory)) return { [Symbol.dispose]: () => {} };
  const { uid, gid } = statSync(identityPath(directory));
  const before = { uid: process.geteuid?.() ?? 0, gid: process.getegid?.() ?? 0 };
  const restore = (): void => {
    process.seteuid?.(before.uid);
    process.setegid?.(before.gid);
  };
  try {
    process.setegid?.(gid);
    process.seteuid?.(uid);
    for (const path of [identityPath(directory), ...needed]) closeSync(openSync(path, 'r'));
  } catch (cause) {
    restore();
    throw otherOwnerError(directory, cause);
  }
  return { [Symbol.dispose]: restore };
}

/** The error for a directory whose owner this process cannot act as. */
export function otherOwnerError(directory: string, cause?: unknown): RaftError {
  const why = cause instanceof Error ? ` (${cause.message})` : '';
  const { uid } = statSync(identityPath(directory));
  return new RaftError(
    'RAFT_ACCESS_DENIED',
    `${directory} belongs to user ${uid}, and this command cannot write as that user${why}. ` +
      "Run the command as the directory's owner.",
    { cause, details: { outcome: 'rejected', directory } },
  );
}
