/** The errors of a directory that cannot be used. */

import { dirname } from 'node:path';
import { isRaftError, RaftError } from '../base/errors.js';
import { messageWithFlag } from '../base/runtime/permission.js';
import { codeOf } from '../base/system/system.js';

/** The log of a node is gone. The message names the command that repairs it. */
export function lost(directory: string): RaftError {
  return new RaftError(
    'RAFT_STORAGE_LOST',
    `the log in ${directory} is gone, and with it the votes of its node. ${repairOf(directory)}`,
    { details: { directory } },
  );
}

/** A file of a running node is gone, or another one has its name. */
export function removed(file: string): RaftError {
  return new RaftError(
    'RAFT_STORAGE_LOST',
    `${file} was removed, moved or replaced while its node ran. The node has stopped, because ` +
      'its next start would not find what it stores',
    { details: { directory: dirname(file), file } },
  );
}

/** The corruption check has found that this node is wrong. */
export function diverged(nodeId: string, index: number): RaftError {
  const message = `${nodeId} has diverged: its state at index ${index} is not that of the majority`;
  return new RaftError('RAFT_STORAGE_CORRUPT', message, { details: { nodeId, divergedAt: index } });
}

const replacing =
  'Replace the node (`replaceNode`, `balsa member replace`), or close the cluster and';

/** How to repair the directory of a node that is gone or damaged. */
export function repairOf(directory: string): string {
  return `${replacing} run: balsa log rebuild ${directory} OTHER...`;
}

/** Adds to an error about damage how to repair it; returns any other error unchanged. */
export function withRepair(error: unknown, directory: string): unknown {
  if (!(error instanceof RaftError) || error.code !== 'RAFT_STORAGE_CORRUPT') return error;
  const { code, message, details } = error;
  return new RaftError(code, `${message}. ${repairOf(directory)}`, { cause: error, details });
}

/** Unlike a full disk or a missing right, these may never pass. */
export function isLoss({ code, details }: RaftError): boolean {
  const losses = ['RAFT_STORAGE_LOST', 'RAFT_STORAGE_CORRUPT', 'EIO', 'ENOTDIR', 'EEXIST'];
  return [...losses, 'ENODEV', 'ENXIO'].some((loss) => loss === code || loss === details['code']);
}

/** The error of one node, for a cluster without a majority. That can replace no node. */
export function withRecovery(error: unknown): unknown {
  if (!isRaftError(error) || !isLoss(error)) return error;
  const { code, message, details } = error;
  const advice =
    'No majority can start. If the disks are lost for good, run `balsa member recover`';
  const text = message.includes(replacing)
    ? message.replace(replacing, `${advice}. If only this node is lost,`)
    : `${message}. ${advice}`;
  return new RaftError(code, text, { cause: error, details });
}

/**
 * Uses a disk. Throws `RAFT_STORAGE_FAILED` for errors of the operating system, with `what` it was
 * doing, such as "opening it".
 */
export function attempt<T>(what: string, directory: string, action: () => T): T {
  try {
    return action();
  } catch (error) {
    throw storageFailure(error, what, directory);
  }
}

/** `RAFT_STORAGE_FAILED` for an error of the operating system; any other error unchanged. */
export function storageFailure(error: unknown, what: string, directory: string): RaftError {
  if (error instanceof RaftError) return error;
  const code = codeOf(error) ?? 'unknown';
  return new RaftError(
    'RAFT_STORAGE_FAILED',
    `the storage in ${directory} failed while ${what}: ${messageWithFlag(error)}`,
    { cause: error, details: { directory, code } },
  );
}
