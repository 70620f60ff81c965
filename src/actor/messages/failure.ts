/**
 * The ways in which a `tell` (a one-way message to an actor) or an `ask` (a request) can fail, and
 * the errors that report them.
 *
 * Every error says whether the handler may have run. The outcome is `rejected` only if the message
 * never reached its handler, and `unknown` in all other cases.
 */
import { type ErrorCode, type FailedOutcome, isRaftError, RaftError } from '../../base/errors.ts';
import type { Refusal } from '../mailbox/link.ts';
import type { LinkWriter } from '../mailbox/link-writer.ts';
import { rejected } from '../request-errors.ts';
import type { ActorId } from '../space.ts';
import { type PackedError, unpackThrown } from './thrown.ts';

/**
 * The body of a response that rejects an `ask`. Without its `error`, a failure fits into the
 * smallest ring buffer, because the requester supplies the wording.
 */
export type Failure =
  /** A `relayed` error keeps its outcome. A `thrown` one comes from a handler that has run. */
  | { readonly kind: 'thrown' | 'relayed'; readonly error: PackedError }
  | { readonly kind: Problem; readonly error?: PackedError | undefined };

/** A reason why the runtime could not deliver a message or its response. */
export type Problem =
  | Refusal
  | 'not-cloneable'
  | 'no-handlers'
  | 'backlog'
  | 'response-overflow'
  | 'response-too-large'
  | 'error-too-large'
  | 'response-not-cloneable'
  | 'disconnected';

const plainData =
  'Use only plain data that is not nested too deeply, without functions or symbols.';
const largerRing = "raise 'bulkBytes' in the supervisor's 'linkOptions' or in connect().";

/** The code, the outcome and the wording of each problem. `{actor}` is the recipient. */
const problems: Record<Problem, readonly [ErrorCode, FailedOutcome, string]> = {
  dead: [
    'RAFT_NODE_DOWN',
    'rejected',
    'The message was not sent because {actor} is down. ' +
      'If the actor is restarted, send the message again.',
  ],
  full: [
    'RAFT_OVERLOADED',
    'rejected',
    'The message was not sent because the message buffer for {actor} is full. ' +
      'Try again once the actor has caught up.',
  ],
  'too-large': [
    'RAFT_VALUE_TOO_LARGE',
    'rejected',
    'The message is too large for the buffer of the link to {actor}. ' +
      `Send a smaller message, or ${largerRing}`,
  ],
  'not-cloneable': [
    'RAFT_VALUE_NOT_CLONEABLE',
    'rejected',
    `The message to {actor} cannot be cloned{why}. ${plainData}`,
  ],
  'no-handlers': [
    'RAFT_CONTROL_FAILED',
    'rejected',
    'The request was not handled because {actor} has no message handlers. ' +
      'Define it with messageActor(), or call messenger.onReceive() in it.',
  ],
  backlog: [
    'RAFT_OVERLOADED',
    'rejected',
    'The request was not handled because too many earlier responses from {actor} are waiting ' +
      'to be read. Await some requests before sending more.',
  ],
  'response-overflow': [
    'RAFT_OVERLOADED',
    'unknown',
    'The handler of {actor} has run, but its response was discarded because too many earlier ' +
      'responses are waiting, and this thread did not read them for a second. Do not block the ' +
      'thread, or keep fewer requests with large responses in flight.',
  ],
  'response-too-large': [
    'RAFT_VALUE_TOO_LARGE',
    'unknown',
    'The handler of {actor} has run, but its result is too large to send back. ' +
      `Return a smaller result, or ${largerRing}`,
  ],
  'error-too-large': [
    'RAFT_VALUE_TOO_LARGE',
    'unknown',
    'The handler of {actor} failed with an error that is too large to send back{why}. ' +
      `Throw a smaller error, or ${largerRing}`,
  ],
  'response-not-cloneable': [
    'RAFT_VALUE_NOT_CLONEABLE',
    'unknown',
    `The handler of {actor} has run, but its response cannot be cloned{why}. ${plainData}`,
  ],
  disconnected: [
    'RAFT_NODE_DOWN',
    'unknown',
    'The connection to {actor} was cut before it responded. ' +
      'The request may or may not have been executed.',
  ],
};

/** How many characters of another error's text an error quotes. */
const quotedLengthMax = 200;

/** Creates the error for a problem with a message to `actor`. */
export function problemError(problem: Problem, actor: ActorId, cause?: unknown): RaftError {
  const [code, outcome, text] = problems[problem];
  const nodeId = `actor ${actor}`;
  const why = cause instanceof Error ? ` (${shorten(cause.message).replace(/\.$/, '')})` : '';
  const message = text.replace('{actor}', nodeId).replace('{why}', () => why);
  return new RaftError(code, message, {
    ...(cause === undefined ? {} : { cause }),
    details: { outcome, nodeId },
  });
}

/** Creates the error that explains why a link did not take a message. */
export function refusalError({ refusal, destination }: LinkWriter): RaftError {
  return problemError(refusal, destination);
}

/** Creates the error with which a failure from `actor` rejects its `ask`. */
export function failureError({ kind, error: packed }: Failure, actor: ActorId): unknown {
  const error = packed && unpackThrown(packed);
  if (kind !== 'thrown' && kind !== 'relayed') return problemError(kind, actor, error);
  // The error's own outcome is about some call that the handler made, not about this request.
  if (kind === 'thrown' && isRaftError(error)) {
    Object.assign(error, { details: { ...error.details, outcome: 'unknown' } });
  }
  return error;
}

/** Creates the error for a message whose recipient is not connected, or is not an actor at all. */
export function unreachableError(actor: unknown, sender: ActorId): RaftError {
  if (typeof actor !== 'number') {
    return rejected(
      'RAFT_UNKNOWN_NODE',
      "The recipient is not an actor's address. Pass the 'ref' of a child, or actorRef(id).",
    );
  }
  const message =
    actor === sender
      ? 'An actor cannot send a message to itself. Call the function directly instead.'
      : `The sender is not connected to actor ${actor}. ` +
        'Connect the two actors with supervisor.connect() first.';
  return rejected('RAFT_UNKNOWN_NODE', message, { nodeId: `actor ${actor}` });
}

/** Returns an error with only its name, its code and the beginning of its message. */
export function summaryOf({ record, base }: PackedError): PackedError {
  const { name, message, code } = record;
  const summary = { name, message: shorten(message), ...(code === undefined ? {} : { code }) };
  return { kind: 'error', record: summary, base, fields: [] };
}

function shorten(text: string): string {
  return text.length > quotedLengthMax ? `${text.slice(0, quotedLengthMax)}…` : text;
}
