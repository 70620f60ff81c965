/**
 * A Raft leader's replication state for one peer (a follower or learner), and the flow control that
 * decides how much may be sent to it. `replication.ts` does the sending. A peer is in one of three
 * states:
 *
 *     probe       The point where the two logs match is unknown. The leader sends one
 *                 AppendEntries at a time, moving back after each rejection.
 *     replicate   The match point is known. The leader pipelines AppendEntries, up to the
 *                 limits of the in-flight window.
 *     snapshot    The peer needs entries that were compacted, so it is sent a snapshot in parts.
 *
 * In the `replicate` state, the entries in flight are exactly those between `matchIndex` and
 * `nextIndex`. The window's usage is therefore computed from the log instead of being counted. An
 * acknowledgement frees exactly the entries that it covers, a stale one frees nothing, and there is
 * no counter that could leak.
 *
 *        acknowledged        in flight         not sent
 *     ├──────────────────┼──────────────────┼─────────────┤
 *                    matchIndex        nextIndex - 1   lastIndex
 */
import type { RaftMembership } from './configuration.ts';
import { bytesBetween, type Log } from './log.ts';
import type { NodeId } from './message.ts';

/**
 * How a leader replicates to a peer. In `probe`, it searches for the point where the two logs
 * match. In `replicate`, it streams entries. In `snapshot`, it sends a snapshot, because it no
 * longer has the entries that the peer needs.
 */
export type ProgressState = 'probe' | 'replicate' | 'snapshot';

/**
 * The leader's replication state for one peer.
 *
 * Invariant: matchIndex < nextIndex, and matchIndex never decreases within a term.
 */
export interface Progress {
  readonly id: NodeId;
  state: ProgressState;
  /** The highest index known to be durable on the peer and to match the leader's log. */
  matchIndex: number;
  /** The first index not sent yet (in `replicate`), or the index to try next (in `probe`). */
  nextIndex: number;
  /**
   * In `replicate`, an AppendEntries is due only if it would start at or before this index. It is
   * `Infinity` unless the peer is spare (`spare-peers.ts`).
   */
  dueThrough: number;
  /** Whether the single AppendEntries of the `probe` state is waiting for its response. */
  probeSent: boolean;
  /** Whether a send to the peer failed. Replication is paused until the peer responds. */
  isUnreachable: boolean;
  /**
   * The extra AppendEntries that is due because earlier ones may have been lost
   * (`retransmission.ts`). A `check` repeats no entries, and a `resend` repeats the unacknowledged
   * ones.
   */
  retry: 'none' | 'check' | 'resend';
  /** A measure of recent loss. It rises when entries are lost, and decays as they arrive intact. */
  lossScore: number;
  /** How many heartbeats have resent entries since the peer last caught up or reported a loss. */
  resends: number;
  /** The highest commit index sent to the peer, capped at what the peer was able to adopt. */
  commitSent: number;
  /** The snapshot transfer in progress. Set exactly while `state` is `snapshot`. */
  transfer: SnapshotTransfer | undefined;
  /** The leader's tick at which the peer last responded. CheckQuorum relies on it. */
  lastContactAt: number;
  /** The id of the newest ReadIndex request that the peer has acknowledged. */
  ackedReadId: number;
  /** The id of the ReadIndex request that the peer was not sent because it was spare, or 0. */
  skippedReadId: number;
  /**
   * The send time of the newest heartbeat that the peer acknowledged, on the leader's lease clock.
   */
  ackedSentAt: number;
}

/** The state of a snapshot transfer to a peer. */
interface SnapshotTransfer {
  readonly index: number;
  readonly term: number;
  readonly membership: RaftMembership;
  /** The byte offset of the part that is in flight, or is to be sent next. */
  offset: number;
  isSent: boolean;
  /**
   * The tick at which the part was sent, or was last known to be queued behind earlier messages.
   */
  sentAt: number;
}

/** The flow control limits for one peer. `RaftOptions` documents them. */
export interface InflightLimits {
  readonly inflightEntriesMax: number;
  readonly inflightBytesMax: number;
  readonly appendBytesMax: number;
}

/**
 * Creates the initial state for a peer. The leader optimistically assumes that the peer has every
 * entry before `nextIndex`, and probes to find out (§5.3).
 */
export function createProgress(id: NodeId, { nextIndex, now }: ProgressStart): Progress {
  return {
    id,
    state: 'probe',
    matchIndex: 0,
    nextIndex,
    dueThrough: Number.POSITIVE_INFINITY,
    probeSent: false,
    isUnreachable: false,
    retry: 'none',
    lossScore: 0,
    resends: 0,
    commitSent: 0,
    transfer: undefined,
    lastContactAt: now,
    ackedReadId: 0,
    skippedReadId: 0,
    ackedSentAt: Number.NEGATIVE_INFINITY,
  };
}

export interface ProgressStart {
  readonly nextIndex: number;
  /** The leader's current tick. */
  readonly now: number;
}

/** Switches to sending one AppendEntries at a time, starting just after `matchIndex`. */
export function becomeProbe(progress: Progress): void {
  progress.state = 'probe';
  progress.transfer = undefined;
  progress.nextIndex = progress.matchIndex + 1;
  progress.probeSent = false;
  progress.isUnreachable = false;
  progress.retry = 'none';
}

/** Switches to pipelined replication, starting just after `matchIndex`. */
export function becomeReplicate(progress: Progress): void {
  progress.state = 'replicate';
  progress.transfer = undefined;
  progress.nextIndex = progress.matchIndex + 1;
  progress.probeSent = false;
  progress.isUnreachable = false;
  progress.retry = 'none';
}

/** Whether there is something to send to the peer, and flow control allows sending it now. */
export function isSendDue(progress: Progress, log: Log, window: InflightLimits): boolean {
  if (progress.retry !== 'none') return true;
  if (progress.state === 'probe') return !progress.probeSent;
  if (progress.state === 'snapshot') return progress.transfer?.isSent === false;
  const { nextIndex, dueThrough } = progress;
  if (nextIndex > dueThrough || nextIndex > log.lastIndex) return false;
  return fitsWindow(progress, log, window, nextIndex);
}

/**
 * Returns the last index to include in an AppendEntries whose `prevLogIndex` is `before`, given the
 * message size limit and the in-flight window. Returns `before` if no entry can be sent.
 */
export function lastToSend(
  progress: Progress,
  log: Log,
  window: InflightLimits,
  before: number,
): number {
  const end = log.lastIndex;
  let last = before;
  while (last < end) {
    const index = last + 1;
    if (last > before && bytesBetween(log, before, index) > window.appendBytesMax) break;
    if (!fitsWindow(progress, log, window, index)) break;
    last = index;
  }
  return last;
}

/** Counts the entries and payload bytes that were sent to the peer but not yet acknowledged. */
export function inflight(progress: Progress, log: Log): { entries: number; bytes: number } {
  if (progress.state !== 'replicate') return { entries: 0, bytes: 0 };
  const { matchIndex, nextIndex } = progress;
  return {
    entries: nextIndex - 1 - matchIndex,
    bytes: bytesBetween(log, matchIndex, nextIndex - 1),
  };
}

/**
 * Whether the window allows all entries up to `index` to be in flight. The first entry always fits,
 * however large it is.
 */
export function fitsWindow(
  progress: Progress,
  log: Log,
  window: InflightLimits,
  index: number,
): boolean {
  // A probe is the only message in flight, so its window starts at its own first entry.
  const from = progress.state === 'probe' ? progress.nextIndex - 1 : progress.matchIndex;
  if (index === from + 1) return true;
  return (
    index - from <= window.inflightEntriesMax &&
    bytesBetween(log, from, index) <= window.inflightBytesMax
  );
}
