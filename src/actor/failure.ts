/** The errors that several files of this module give. */
import { type ErrorCode, type ErrorDetails, RaftError } from '../base/errors.js';

/** What was asked has not been done, and will not be. */
export function rejected(code: ErrorCode, message: string, details: ErrorDetails = {}): RaftError {
  return new RaftError(code, message, { details: { outcome: 'rejected', ...details } });
}

/** Nobody lives there: what was asked may or may not have been done. */
export function nodeDown(name: string, cause?: unknown): RaftError {
  return new RaftError('RAFT_NODE_DOWN', `${name} is down`, {
    ...(cause === undefined ? {} : { cause }),
    details: { outcome: 'unknown', nodeId: name },
  });
}

export function stopped(name: string): RaftError {
  return new RaftError('RAFT_STOPPED', `${name} has been stopped`, {
    details: { outcome: 'unknown', nodeId: name },
  });
}
