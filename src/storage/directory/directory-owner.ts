/**
 * Files of a directory belong to its owner, also when root runs a command on it. They are for their
 * owner alone, so one file of root would lock the program out.
 *
 * Root takes the id of the owner, and does not change the owner of each new file. So even a command
 * that is killed leaves nothing wrong, and a link in the directory cannot lend out root's rights.
 */
import { closeSync, openSync, statSync } from 'node:fs';
import { RaftError } from '../../base/errors.js';
import { identityPath } from './identity.js';

/** Whether another user than the present one owns the files of this node. */
export function hasOtherOwner(directory: string): boolean {
  const own = process.geteuid?.();
  return own !== undefined && statSync(identityPath(directory)).uid !== own;
}

/**
 * The whole process acts as the owner of the directory, until the result is disposed. The owner
 * must be able to read the `needed` files. Throws `RAFT_ACCESS_DENIED`.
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
    throw otherOwner(directory, cause);
  }
  return { [Symbol.dispose]: restore };
}

export function otherOwner(directory: string, cause?: unknown): RaftError {
  const why = cause instanceof Error ? ` (${cause.message})` : '';
  const { uid } = statSync(identityPath(directory));
  return new RaftError(
    'RAFT_ACCESS_DENIED',
    `${directory} belongs to user ${uid}, and this command cannot write as ` +
      `that user${why}; expected that its owner runs the command`,
    { cause, details: { outcome: 'rejected', directory } },
  );
}
