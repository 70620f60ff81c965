/**
 * Constructors for the errors that the actor runtime reports when a request to an actor fails. Each
 * sets `details.outcome`, which tells the caller whether the request was certainly not executed
 * (`rejected`) or may have been (`unknown`).
 */
import { type ErrorCode, type ErrorDetails, RaftError } from '../base/errors.ts';

/** Creates an error for a request that was not executed and never will be. */
export function rejected(code: ErrorCode, message: string, details: ErrorDetails = {}): RaftError {
  return new RaftError(code, message, { details: { outcome: 'rejected', ...details } });
}

/** Creates the error for a request to an actor that is dead. The request may have been executed. */
export function nodeDown(name: string, cause?: unknown): RaftError {
  const message =
    `The request failed because ${name} is down. ` +
    'The request may or may not have been executed.';
  return new RaftError('RAFT_NODE_DOWN', message, {
    ...(cause === undefined ? {} : { cause }),
    details: { outcome: 'unknown', nodeId: name },
  });
}

/**
 * Creates the error for a request that a shutdown interrupted. The request may have been executed.
 */
export function stopped(name: string): RaftError {
  return new RaftError(
    'RAFT_STOPPED',
    `The operation cannot complete because ${name} has been stopped.`,
    {
      details: { outcome: 'unknown', nodeId: name },
    },
  );
}
