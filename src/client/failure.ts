/**
 * Builds the `RaftError`s with which the store client rejects failed calls. Each error describes
 * what was attempted, what the nodes last reported, and the _outcome_: `rejected` if the write
 * certainly was not applied, or `unknown` if it may have been.
 *
 * Most functions take a `Batch`, a group of calls that was sent as one request, because all calls
 * in a batch fail together.
 */

import { type ErrorCode, isRaftError, RaftError, unpackError } from '../base/errors.js';
import { mustBeSynchronous, storedPromiseResult } from '../protocol/synchronous.js';
import { onceSizingAdvice } from '../state-machine/once-sizing.js';
import type { AttemptFailure, Batch } from './batches/batch.js';
import type { NodeFailure } from './routing/failure-board.js';
import type { Routing } from './routing/routing.js';

type NoSpace = 'disk-full' | 'memory-full';

/**
 * The error code and message text for each reason why a batch can fail. The text follows a node id.
 */
const reasons: Readonly<Record<AttemptFailure['reason'] | NoSpace, readonly [ErrorCode, string]>> =
  {
    'not-leader': ['RAFT_NOT_LEADER', 'is not the leader'],
    'no-leader': ['RAFT_NO_LEADER', 'knows no leader: there is no quorum, or an election goes on'],
    overloaded: ['RAFT_OVERLOADED', 'has too much to do'],
    'log-full': ['RAFT_LOG_FULL', 'has no room in its log'],
    'disk-full': [
      'RAFT_OVERLOADED',
      'has no room on the disk; delete a range of keys or the records of once, or free the disk',
    ],
    'memory-full': [
      'RAFT_OVERLOADED',
      'has no room in its memory; delete keys, or the records of once',
    ],
    'out-of-order': ['RAFT_NO_QUORUM', 'has not got an earlier write of this client yet'],
    'in-doubt': ['RAFT_NO_QUORUM', 'took it and could not tell whether a quorum has it'],
    'read-aborted': ['RAFT_NO_LEADER', 'lost its leader, or its leadership, during the read'],
    malformed: ['RAFT_BROKEN_INVARIANT', 'and this client do not understand each other'],
    transferring: ['RAFT_NOT_LEADER', 'is handing its leadership over'],
    stopping: ['RAFT_NODE_DOWN', 'is stopping'],
    'wrong-machine': [
      'RAFT_WRONG_MACHINE',
      'does not know this command, or has no custom state machine of that name',
    ],
    'answer-too-large': [
      'RAFT_VALUE_TOO_LARGE',
      'says that the values of these keys are more than one answer can hold; ask for fewer',
    ],
    silent: ['RAFT_NO_QUORUM', 'did not answer: it has no quorum, or it cannot be heard'],
    deferred: [
      'RAFT_OVERLOADED',
      'keeps too many long answers that their clients have not read yet; make fewer calls at once',
    ],
    died: ['RAFT_NODE_DOWN', 'died'],
    full: ['RAFT_OVERLOADED', 'does not read its mailbox, which is full'],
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
  const message = `no answer within ${timeoutMs} ms; ${describeAttempts(batch)}; ${why}`;
  return new RaftError(code, message, {
    ...(cause ? { cause } : {}),
    details: { outcome: batch.failedOutcome, timeoutMs, attempts: batch.delivery.attempts },
  });
}

/**
 * The message prefix of the failure that is recorded for every node when a process can neither
 * connect to the host of its shared store (the process that runs the nodes) nor become the host.
 */
export const lostHostPrefix = 'this process cannot reach its shared store: ';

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
    `${ids} failed, which leaves no majority; repair them and call restart, or in a shared store ` +
    `wait for the host to do so; ${describeAttempts(batch)}; ${first?.nodeId}: ${first?.message}`;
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
  const fate = batch.delivery.attempts === 0 ? 'is down' : 'died before it answered';
  const what = nodes.has(nodeId) ? fate : 'was removed from the cluster';
  return new RaftError('RAFT_NODE_DOWN', `${nodeId} ${what}; the call was for this node only`, {
    details: { outcome: batch.failedOutcome, nodeId },
  });
}

/** Returns the error for a write whose result the nodes no longer remember. */
export function sessionExpired(batch: Batch): RaftError {
  return new RaftError(
    'RAFT_SESSION_EXPIRED',
    `the cluster no longer knows what became of the write; ${describeAttempts(batch)}`,
    { details: { outcome: batch.failedOutcome } },
  );
}

/** Returns the error for a rejection that retrying cannot fix. */
export function permanentRejection(
  { delivery: { nodeId }, failedOutcome }: Batch,
  reason: 'malformed' | 'wrong-machine' | 'answer-too-large',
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
      ? "delete keys, or raise storeBytesMax, whose default follows a container's memory limit"
      : adviceOnRecords(usage);
  return new RaftError(
    'RAFT_OVERLOADED',
    `the store holds as much as it may (storeBytesMax, the number of keys, or its disk); ${advice}${note && `. ${note}`}`,
    { details: { outcome: 'rejected', resource: 'store' } },
  );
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
    `the records of once are ${count} of its ${keys} keys, and ${byteLength} of its ${bytes} ` +
    `bytes. ${onceSizingAdvice({ count, byteLength })} To free space immediately, delete other ` +
    'keys, or delete the records with store.delete(onceRange) or "balsa delete --once-records". ' +
    'A retry of a write whose record was deleted is applied again'
  );
}

/**
 * Returns the error for a command or query that made a custom state machine throw. Nothing was
 * changed; see `state-machine/machine-host.ts`.
 */
export function machineThrew(message: string, cause?: Error): RaftError {
  return new RaftError('RAFT_MACHINE_FAILED', `the state machine threw: ${message}`, {
    ...(cause && { cause }),
    details: { outcome: 'rejected' },
  });
}

/**
 * Returns the error for a command that a custom state machine applied, but whose result cannot be
 * delivered to the caller.
 */
export function resultLost(message: string, revision: number): RaftError {
  const text =
    message === storedPromiseResult
      ? mustBeSynchronous('apply')
      : `done, but its result is lost: ${message}`;
  return new RaftError('RAFT_MACHINE_FAILED', text, {
    details: { outcome: 'unknown' },
    settle: async () => ({ done: true, revision }),
  });
}

/**
 * Returns the error for a named session that cannot be opened because the store has no space for
 * another name.
 */
export function namesFull(): RaftError {
  return new RaftError(
    'RAFT_OVERLOADED',
    'the store remembers as many names of sessions as it can; use one session for many writes, ' +
      'or a shorter sessionTtlMs',
    { details: { outcome: 'rejected' } },
  );
}

function describeAttempts(batch: Batch): string {
  const { failedOutcome } = batch;
  const { attempts } = batch.delivery;
  if (attempts === 0) return 'it was never sent';
  const times = attempts === 1 ? 'once' : `${attempts} times`;
  if (batch.options.isRead) return `it was sent ${times}`;
  const outcome = failedOutcome === 'unknown' ? 'it may have been done' : 'it was not done';
  return `it was sent ${times} and ${outcome}`;
}

/** Returns the batch's most recent failure. An attempt still in flight counts as unanswered. */
function lastFailureOf(batch: Batch): AttemptFailure | undefined {
  if (!batch.delivery.isSent) return batch.delivery.lastFailure;
  return { nodeId: batch.delivery.nodeId, reason: 'silent' };
}

function describeNoResponse(batch: Batch): string {
  return batch.delivery.attempts === 0 ? 'no node is alive' : 'nobody answered';
}

function causeOf({ nodeId, reason }: AttemptFailure): RaftError {
  const [code, sentence] = reasons[reason];
  return new RaftError(code, `${nodeId} ${sentence}`, { details: { nodeId } });
}
