/**
 * Progress: a leader's view of one peer's log, and how much it may send to it.
 *
 *     probe       the index where the logs meet is unknown: one message at a time, going back
 *     replicate   the index is known: a stream of messages, as many as the window allows
 *     snapshot    the log here begins after what the peer needs: it gets a snapshot, part by part
 *
 * What is under way to a replicating peer is exactly the range between matchIndex and nextIndex. So
 * the window is computed from the log and not counted: an acknowledgement frees what it covers, a
 * stale one nothing, and no counter can leak.
 *
 *        acknowledged        in flight         not sent
 *     ├──────────────────┼──────────────────┼─────────────┤
 *                    matchIndex        nextIndex - 1      last
 */
import type { RaftMembership } from './configuration.js';
import { bytesBetween, type Log, lastIndex } from './log.js';
import type { NodeId } from './message.js';

/**
 * `probe`: the leader searches where the two logs meet. `replicate`: it streams entries.
 * `snapshot`: it sends a snapshot, because it lacks the entries that the peer needs.
 */
export type ProgressState = 'probe' | 'replicate' | 'snapshot';

/** Invariant: matchIndex < nextIndex; within a term matchIndex never decreases. */
export interface Progress {
  readonly id: NodeId;
  state: ProgressState;
  /** Highest index known to be durable at the peer and equal to the leader's log. */
  matchIndex: number;
  /** First index not sent yet (replicate), or the one tried next (probe). */
  nextIndex: number;
  /** Whether the single AppendEntries of the `probe` state is waiting for its response. */
  probeSent: boolean;
  /** Whether sending has failed. Appends are paused until the peer responds. */
  isUnreachable: boolean;
  /** The AppendEntries that is due because earlier ones may have been lost (`retransmission.ts`). */
  retry: 'none' | 'check' | 'resend';
  /** Rises when entries are lost, and falls back to 0 as they arrive without resends. */
  lossScore: number;
  /** How many heartbeats have resent entries since the peer last caught up or reported a loss. */
  resends: number;
  /** Highest commit index that the peer was told and could take. */
  commitSent: number;
  /** Set exactly while `state` is snapshot. */
  transfer: Transfer | undefined;
  /** Tick of the leader at which the peer was last heard, for CheckQuorum. */
  lastContactAt: number;
  /** The newest question for reads that the peer has answered. */
  ackedReadId: number;
  /** Send time of the newest heartbeat that the peer has answered, on the leader's lease clock. */
  ackedSentAt: number;
}

/** A snapshot on its way to a peer. */
interface Transfer {
  readonly index: number;
  readonly term: number;
  readonly membership: RaftMembership;
  /** Where the part begins that is under way, or is sent next. */
  offset: number;
  isSent: boolean;
  /** The tick at which the part was sent, or was last known to wait behind earlier messages. */
  sentAt: number;
}

/** Bounds of the window of one peer. */
export interface Window {
  readonly inflightEntriesMax: number;
  readonly inflightBytesMax: number;
  readonly appendBytesMax: number;
}

/** How a new leader sees a peer: it guesses that the peer has everything and probes (§5.3). */
export function createProgress(id: NodeId, { nextIndex, now }: ProgressStart): Progress {
  return {
    id,
    state: 'probe',
    matchIndex: 0,
    nextIndex,
    probeSent: false,
    isUnreachable: false,
    retry: 'none',
    lossScore: 0,
    resends: 0,
    commitSent: 0,
    transfer: undefined,
    lastContactAt: now,
    ackedReadId: 0,
    ackedSentAt: Number.NEGATIVE_INFINITY,
  };
}

export interface ProgressStart {
  readonly nextIndex: number;
  /** Tick of the leader. */
  readonly now: number;
}

/** From now on one message at a time, from the index that is verified. */
export function becomeProbe(progress: Progress): void {
  progress.state = 'probe';
  progress.transfer = undefined;
  progress.nextIndex = progress.matchIndex + 1;
  progress.probeSent = false;
  progress.isUnreachable = false;
  progress.retry = 'none';
}

/** The logs meet at matchIndex: stream. */
export function becomeReplicate(progress: Progress): void {
  progress.state = 'replicate';
  progress.transfer = undefined;
  progress.nextIndex = progress.matchIndex + 1;
  progress.probeSent = false;
  progress.isUnreachable = false;
  progress.retry = 'none';
}

/** True when a message can and should be sent to the peer now. */
export function isSendDue(progress: Progress, log: Log, window: Window): boolean {
  if (progress.retry !== 'none') return true;
  if (progress.state === 'probe') return !progress.probeSent;
  if (progress.state === 'snapshot') return progress.transfer?.isSent === false;
  return progress.nextIndex <= lastIndex(log) && fits(progress, log, window, progress.nextIndex);
}

/** The last index that fits into a message whose entries follow the index `before`. */
export function lastToSend(progress: Progress, log: Log, window: Window, before: number): number {
  const end = lastIndex(log);
  let last = before;
  while (last < end) {
    const index = last + 1;
    if (last > before && bytesBetween(log, before, index) > window.appendBytesMax) break;
    if (!fits(progress, log, window, index)) break;
    last = index;
  }
  return last;
}

/** Entries and payload bytes that were sent to the peer and not acknowledged. */
export function inflight(progress: Progress, log: Log): { entries: number; bytes: number } {
  if (progress.state !== 'replicate') return { entries: 0, bytes: 0 };
  const { matchIndex, nextIndex } = progress;
  return {
    entries: nextIndex - 1 - matchIndex,
    bytes: bytesBetween(log, matchIndex, nextIndex - 1),
  };
}

/**
 * True when the window still has room with everything up to the index under way; one entry always
 * fits.
 */
function fits(progress: Progress, log: Log, window: Window, index: number): boolean {
  // A probe is its own window: nothing else is under way.
  const from = progress.state === 'probe' ? progress.nextIndex - 1 : progress.matchIndex;
  if (index === from + 1) return true;
  return (
    index - from <= window.inflightEntriesMax &&
    bytesBetween(log, from, index) <= window.inflightBytesMax
  );
}
