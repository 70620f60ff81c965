/**
 * Builds the `RaftError`s with which the store client rejects failed calls. Each error describes
 * what was attempted, what the nodes last reported, and the _outcome_: `rejected` if the write
 * certainly was not applied, or `unknown` if it may have been.
 *
 * Most functions take a `Batch`, a group of calls that was sent as one request, because all calls
 * in a batch fail together.
 */

import { type ErrorCode, isRaftError, RaftError, unpackError } from '../base/errors.ts';
import { mustBeSynchronous, storedPromiseResult } from '../protocol/synchronous.ts';
import { onceSizingAdvice } from '../state-machine/once-sizing.ts';
import type { AttemptFailure, Batch } from './batches/batch.ts';
import type { NodeFailure } from './routing/failure-board.ts';
import type { Routing } from './routing/routing.ts';

type NoSpace = 'disk-full' | 'memory-full';

/**
 * The error code and message text for each reason why a batch can fail. The text follows a node id,
 * and completes the sentence.
 */
const reasons: Readonly<Record<AttemptFailure['reason'] | NoSpace, readonly [ErrorCode, string]>> =
  {
    'not-leader': [
      'RAFT_NOT_LEADER',
      'is not the leader, so it rejected the request. The leader may have just changed.',
    ],
    'no-leader': [
      'RAFT_NO_LEADER',
      'reports no leader: either there is no quorum or an election is in progress.',
    ],
    overloaded: [
      'RAFT_OVERLOADED',
      'is overloaded: it has too many pending requests, and rejects new ones until those finish. ' +
        'Make fewer concurrent calls.',
    ],
    'log-full': [
      'RAFT_LOG_FULL',
      'has no space left in its log, and rejects writes until a snapshot frees some. Write more ' +
        "slowly, or raise 'logBytesMax'.",
    ],
    'disk-full': [
      'RAFT_OVERLOADED',
      'is out of disk space. Free some space on the disk, or delete a range of keys. If you use ' +
        "the 'once' option, you can also delete its idempotency records with store.delete(onceRange).",
    ],
    'memory-full': [
      'RAFT_OVERLOADED',
      "is out of memory. Delete some keys. If you use the 'once' option, you can also delete its " +
        'idempotency records with store.delete(onceRange).',
    ],
    'out-of-order': [
      'RAFT_NO_QUORUM',
      'is still waiting for an earlier write from this client, and accepts its writes only in order.',
    ],
    'in-doubt': [
      'RAFT_NO_QUORUM',
      'accepted the write but could not confirm that a quorum stored it. Check that a majority of ' +
        'the nodes is running and connected.',
    ],
    'read-aborted': [
      'RAFT_NO_LEADER',
      'lost contact with the leader, or stopped being the leader, during the read. Retry the read.',
    ],
    malformed: [
      'RAFT_BROKEN_INVARIANT',
      'and this client exchanged a message that could not be decoded. This is a bug in balsa. ' +
        'Please report it.',
    ],
    transferring: [
      'RAFT_NOT_LEADER',
      'is transferring leadership to another node, and rejects writes until that has finished.',
    ],
    stopping: ['RAFT_NODE_DOWN', 'is shutting down and no longer accepts requests.'],
    'wrong-machine': [
      'RAFT_WRONG_MACHINE',
      'does not support this command, or has no custom state machine with the requested name. ' +
        'Use the same balsa release and the same state machines in all processes.',
    ],
    'response-too-large': [
      'RAFT_VALUE_TOO_LARGE',
      'cannot fit the values of all the requested keys into one response. Request fewer keys at a time.',
    ],
    silent: [
      'RAFT_NO_QUORUM',
      'did not respond: either it has no quorum or it is unreachable. Check that a majority of ' +
        'the nodes is running and connected.',
    ],
    deferred: [
      'RAFT_OVERLOADED',
      'is holding too many large responses that clients have not read yet. Make fewer concurrent calls.',
    ],
    behind: [
      'RAFT_OVERLOADED',
      'is still working on earlier requests of this client that have timed out. Make fewer calls ' +
        'per second.',
    ],
    died: ['RAFT_NODE_DOWN', 'went down before it responded.'],
    full: [
      'RAFT_OVERLOADED',
      'is not reading incoming requests, and its request queue is full. Check whether the node is ' +
        'paused or blocked, or make fewer concurrent calls.',
    ],
  };

/**
 * Returns the error for a batch whose deadline has passed. `known` is the most recent failure of
 * any batch in the same outbox (send queue).
 */
export function timedOut(batch: Batch, known: AttemptFailure | undefined): RaftError {
  const { timeoutMs } = batch.options;
  // If this batch was never sent, the last failure of another batch explains why.
  const last = lastFailureOf(batch) ?? known;
  const cause = last && causeOf(last);
  const code = last?.reason === 'log-full' ? 'RAFT_LOG_FULL' : 'RAFT_TIMEOUT';
  const why = cause ? cause.message : describeNoResponse(batch);
  const isOfOtherBatch = last !== undefined && lastFailureOf(batch) === undefined;
  const message = `${describeTimeout(batch)} ${isOfOtherBatch ? 'An earlier request failed: ' : ''}${why}`;
  return new RaftError(code, message, {
    ...(cause ? { cause } : {}),
    details: { outcome: batch.failedOutcome, timeoutMs, attempts: batch.delivery.attempts },
  });
}

/**
 * The message prefix of the failure that is recorded for every node when a process can neither
 * connect to the host of its shared store (the process that runs the nodes) nor become the host.
 */
export const lostHostPrefix = 'This process cannot reach its shared store. ';

/**
 * Errors that stop a process from hosting only temporarily: it may soon succeed, or another process
 * may become the host.
 */
const transientCodes: readonly string[] = [
  'RAFT_STORAGE_FAILED',
  'RAFT_STORAGE_LOCKED',
  'RAFT_WORKER_FAILED',
  'RAFT_OVERLOADED',
];

/**
 * Whether the failed nodes of a shared store may recover without intervention. Normally they do,
 * because the host either restarts them or steps down.
 */
export function mayRecover([first]: readonly NodeFailure[]): boolean {
  return !first?.message.startsWith(lostHostPrefix) || transientCodes.includes(first.code);
}

/**
 * Whether a batch is bound to fail now that the nodes in `lost` have cost the cluster its majority.
 * Only a stale read can still succeed, because any live node can serve it.
 */
export function needsMajority(
  { options }: Batch,
  lost: readonly NodeFailure[],
  { ids }: Routing,
): boolean {
  return !options.isRead || options.consistency !== 'stale' || lost.length === ids.length;
}

/**
 * Returns the error for a batch that cannot succeed because too many nodes have failed permanently.
 * No response can arrive until they are restarted.
 */
export function majorityLost(
  batch: Batch,
  failures: readonly NodeFailure[],
  isShared = false,
): RaftError {
  const ids = failures.map(({ nodeId }) => nodeId).join(', ');
  const [first] = failures;
  const cause = first && unpackError({ name: 'RaftError', ...first });
  if (isRaftError(cause) && cause.message.startsWith(lostHostPrefix)) {
    return new RaftError(cause.code, cause.message, {
      details: { outcome: batch.failedOutcome },
    });
  }
  const message =
    `The cluster has no majority, because ${ids} failed. ${describeAttempts(batch)} Fix the cause ` +
    'and call restart(), or, in a shared store, wait for the host process to restart the nodes. ' +
    `${first?.nodeId} failed with: ${first?.message}`;
  return new RaftError('RAFT_NO_QUORUM', message, {
    cause,
    details: {
      outcome: batch.failedOutcome,
      failures: failures.map(({ nodeId, code }) => ({ nodeId, code })),
      ...(isShared && { heals: true }),
    },
  });
}

/**
 * Returns the error for a batch that is pinned to one node, when that node is down, died before
 * responding, or was removed.
 */
export function nodeDown(batch: Batch, nodeId: string, nodes: Pick<Routing, 'has'>): RaftError {
  const fate = batch.delivery.attempts === 0 ? 'is down' : 'went down before it responded';
  const what = nodes.has(nodeId) ? fate : 'was removed from the cluster';
  const message = `${nodeId} ${what}. No other node was tried, because the call's 'node' option selects this one.`;
  return new RaftError('RAFT_NODE_DOWN', message, {
    details: { outcome: batch.failedOutcome, nodeId },
  });
}

/** Returns the error for a write whose result the nodes no longer remember. */
export function sessionExpired(batch: Batch): RaftError {
  return new RaftError(
    'RAFT_SESSION_EXPIRED',
    'The cluster no longer remembers the result of this write, because its record in the ' +
      `client's session has expired. ${describeAttempts(batch)} Read the affected data before ` +
      'you repeat the write.',
    { details: { outcome: batch.failedOutcome } },
  );
}

/** Returns the error for a rejection that retrying cannot fix. */
export function permanentRejection(
  { delivery: { nodeId }, failedOutcome }: Batch,
  reason: 'malformed' | 'wrong-machine' | 'response-too-large',
  cause?: unknown,
): RaftError {
  const [code, sentence] = reasons[reason];
  return new RaftError(code, `${nodeId} ${sentence}`, {
    cause,
    details: { outcome: reason === 'malformed' ? failedOutcome : 'rejected', nodeId },
  });
}

/**
 * Returns the error for a node that has no disk space or memory for new data. An earlier attempt of
 * the batch may still have been applied.
 */
export function noSpace(
  { delivery: { nodeId }, failedOutcome }: Batch,
  reason: NoSpace,
): RaftError {
  const [code, sentence] = reasons[reason];
  const resource = reason === 'disk-full' ? 'disk' : 'memory';
  return new RaftError(code, `${nodeId} ${sentence}`, {
    details: { outcome: failedOutcome, nodeId, resource },
  });
}

/**
 * Returns the error for a command that the state machine rejected because the store is full.
 * `usage` is the payload of the response, which may describe the space taken by idempotency
 * (`once`) records. `note` is the node's description of what fills the store.
 */
export function storeFull(usage: Buffer, note = ''): RaftError {
  const advice =
    usage.length < 32
      ? "Delete some keys, or raise 'storeBytesMax' (its default follows the computer's memory " +
        'or the memory limit of a container). Raising it does not help if the disk is full or the store has the ' +
        'maximum number of keys.'
      : adviceOnRecords(usage);
  return new RaftError('RAFT_OVERLOADED', `The store is full. ${note && `${note} `}${advice}`, {
    details: { outcome: 'rejected', resource: 'store' },
  });
}

/**
 * `usage` holds four doubles: the number of `once` records, the number of all keys, the bytes of
 * the records, and the bytes of the whole store.
 */
function adviceOnRecords(usage: Buffer): string {
  const [count = 0, keys, byteLength = 0, bytes] = [0, 8, 16, 24].map((at) =>
    usage.readDoubleLE(at),
  );
  return (
    `Idempotency records (from the 'once' option) account for ${count} of its ${keys} keys and ` +
    `${byteLength} of its ${bytes} bytes. ${onceSizingAdvice({ count, byteLength })} To free ` +
    'space immediately, delete other keys, or delete the records with store.delete(onceRange) or ' +
    '"balsa delete --once-records". If you retry a write after its record is deleted, it is ' +
    'applied again.'
  );
}

/**
 * Returns the error for a command or query that made a custom state machine throw. Nothing was
 * changed; see `state-machine/machine-host.ts`.
 */
export function machineThrew(message: string, cause?: Error): RaftError {
  const text = `The command or query failed, because your state machine threw an error: ${message}`;
  return new RaftError('RAFT_MACHINE_FAILED', text, {
    ...(cause && { cause }),
    details: { outcome: 'rejected' },
  });
}

/**
 * Returns the error for a command that a custom state machine applied, but whose result cannot be
 * delivered to the caller.
 */
export function resultLost(message: string, revision: number): RaftError {
  return new RaftError('RAFT_MACHINE_FAILED', describeLostResult(message), {
    details: { outcome: 'unknown' },
    settle: async () => ({ done: true, revision }),
  });
}

/** Rewords the reason that the nodes stored, whose text must be the same in every release. */
function describeLostResult(stored: string): string {
  if (stored === storedPromiseResult) return mustBeSynchronous('apply');
  const [, size, limit] = /^it has (.+) encoded bytes; at most (\d+) are sent/.exec(stored) ?? [];
  if (size === undefined) {
    return (
      `The command was applied, but its result cannot be returned (${stored}). Make the state ` +
      "machine's apply() return plain data."
    );
  }
  return (
    `The command was applied, but its result is too large to return: it has ${size} bytes when ` +
    `encoded, and the limit is ${limit}. Use query() to read large results.`
  );
}

/**
 * Returns the error for a named session that cannot be opened because the store has no space for
 * another name.
 */
export function namesFull(): RaftError {
  return new RaftError(
    'RAFT_OVERLOADED',
    'The write was rejected, because the store has reached its limit on named sessions. Each ' +
      'distinct name in the option once: { session, serial } opens one. Use one session for many ' +
      "writes, or set a shorter 'sessionTtlMs'.",
    { details: { outcome: 'rejected' } },
  );
}

function describeTimeout(batch: Batch): string {
  const { attempts } = batch.delivery;
  const start = `${subjectOf(batch)} timed out after ${batch.options.timeoutMs} ms`;
  if (attempts === 0) return `${start} and was never sent.`;
  return `${start} (${attempts === 1 ? '1 attempt' : `${attempts} attempts`})${outcomeClause(batch)}.`;
}

function describeAttempts(batch: Batch): string {
  const { attempts } = batch.delivery;
  if (attempts === 0) return `${subjectOf(batch)} was never sent.`;
  const times = attempts === 1 ? 'once' : `${attempts} times`;
  return `${subjectOf(batch)} was sent ${times}${outcomeClause(batch)}.`;
}

function subjectOf({ options }: Batch): string {
  return options.isRead ? 'The read' : 'The write';
}

/** Returns the end of a sentence about a write, or nothing for a read. */
function outcomeClause({ options, failedOutcome }: Batch): string {
  if (options.isRead) return '';
  return failedOutcome === 'unknown'
    ? ' and may or may not have been applied'
    : ' and was not applied';
}

/** Returns the batch's most recent failure. An attempt in flight counts as a lost response. */
function lastFailureOf(batch: Batch): AttemptFailure | undefined {
  if (batch.state !== 'sent') return batch.delivery.lastFailure;
  return { nodeId: batch.delivery.nodeId, reason: 'silent' };
}

function describeNoResponse(batch: Batch): string {
  return batch.delivery.attempts === 0
    ? 'No node is running. Start or restart a majority of the nodes.'
    : 'No node responded. Check that a majority of the nodes is running and connected.';
}

function causeOf({ nodeId, reason }: AttemptFailure): RaftError {
  const [code, sentence] = reasons[reason];
  return new RaftError(code, `${nodeId} ${sentence}`, { details: { nodeId } });
}
