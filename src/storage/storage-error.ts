/**
 * Builds the errors for a node's data directory that is lost, corrupt or failing. The functions
 * here convert operating system errors into `RaftError`s, and add instructions that tell the
 * operator how to repair the node.
 */

import { dirname } from 'node:path';
import { isRaftError, RaftError } from '../base/errors.ts';
import { messageWithFlag } from '../base/runtime/permission.ts';
import { codeOf } from '../base/system/system.ts';

/** The error for a node whose log is missing. The message names the command that repairs it. */
export function logLostError(directory: string): RaftError {
  return new RaftError(
    'RAFT_STORAGE_LOST',
    `The log in ${directory} is missing, and with it the node's record of its votes. ` +
      repairAdviceFor(directory),
    { details: { directory } },
  );
}

/** The error for a file that was removed or replaced while its node was running. */
export function fileRemovedError(file: string, kind: 'data' | 'lock' = 'data'): RaftError {
  return new RaftError(
    'RAFT_STORAGE_LOST',
    `The ${kind} file ${file} was removed, moved or replaced while its node was running. The ` +
      'node has stopped, because anything it wrote could be missing after a restart. Find out ' +
      'what changed the directory, then restart the node, or replace it if its data is gone.',
    { details: { directory: dirname(file), file } },
  );
}

/**
 * The error for a node whose state differs from the majority's, according to the corruption check.
 */
export function divergedError(nodeId: string, index: number): RaftError {
  const message =
    `${nodeId} has diverged: its state at log index ${index} differs from the state of the ` +
    'majority.';
  return new RaftError('RAFT_STORAGE_CORRUPT', message, { details: { nodeId, divergedAt: index } });
}

const replacing =
  'Replace the node with replaceNode() or "balsa member replace", or close the cluster and';

/** Returns instructions for repairing a node whose directory is missing or damaged. */
export function repairAdviceFor(directory: string): string {
  const command = `balsa log rebuild ${directory} OTHER...`;
  return `${replacing} run "${command}" with the directories of all other nodes.`;
}

/** Returns a message without the instructions of `repairAdviceFor`. */
export function withoutRepairAdvice(message: string): string {
  const at = message.indexOf(replacing);
  return at < 0 ? message : message.slice(0, at).trimEnd();
}

/** Appends advice to a message. An operating system's message lacks the full stop between them. */
export function appendAdvice(message: string, advice: string): string {
  return `${message}${/[.?!]$/.test(message) ? '' : '.'} ${advice}`;
}

/** Appends repair instructions to a corruption error. Returns any other error unchanged. */
export function withRepairAdvice(error: unknown, directory: string): unknown {
  if (!(error instanceof RaftError) || error.code !== 'RAFT_STORAGE_CORRUPT') return error;
  const { code, message, details } = error;
  return new RaftError(code, appendAdvice(message, repairAdviceFor(directory)), {
    cause: error,
    details,
  });
}

/** Whether the error may mean permanent data loss, unlike a full disk or a missing permission. */
export function isDataLoss({ code, details }: RaftError): boolean {
  const losses = ['RAFT_STORAGE_LOST', 'RAFT_STORAGE_CORRUPT', 'EIO', 'ENOTDIR', 'EEXIST'];
  return [...losses, 'ENODEV', 'ENXIO'].some((loss) => loss === code || loss === details['code']);
}

/**
 * Adapts one node's data loss error to a cluster that has no majority. Such a cluster cannot
 * replace a node, so the message recommends `balsa member recover` instead.
 */
export function withRecoveryAdvice(error: unknown): unknown {
  if (!isRaftError(error) || !isDataLoss(error)) return error;
  const { code, message, details } = error;
  const advice =
    'A majority of the nodes cannot start. If their data is permanently lost, run ' +
    '"balsa member recover".';
  const text = message.includes(replacing)
    ? message.replace(replacing, `${advice} If only this node is lost,`)
    : appendAdvice(message, advice);
  return new RaftError(code, text, { cause: error, details });
}

/**
 * Runs a disk operation, and rethrows operating system errors as `RAFT_STORAGE_FAILED`. `what`
 * describes the operation for the message, such as "reading the log".
 */
export function attempt<T>(what: string, directory: string, action: () => T): T {
  try {
    return action();
  } catch (error) {
    throw storageFailure(error, what, directory);
  }
}

/** Wraps an error in `RAFT_STORAGE_FAILED`, unless it is already a `RaftError`. */
export function storageFailure(error: unknown, what: string, directory: string): RaftError {
  if (error instanceof RaftError) return error;
  const code = codeOf(error) ?? 'unknown';
  return new RaftError(
    'RAFT_STORAGE_FAILED',
    `A storage error occurred in ${directory} while ${what}: ${messageWithFlag(error)}`,
    { cause: error, details: { directory, code } },
  );
}
