/**
 * Timekeeping for the Raft core, and quiescence: an idle cluster stops sending heartbeats and
 * pauses its election timers, so that its nodes can sleep.
 *
 *     leader     idle ──> sets `isResting` in heartbeats ──> all peers respond ──> stops sending
 *     follower            pauses its election timer
 *
 * The core cannot know whether a client is waiting or whether all nodes are up, so the caller
 * reports that with each tick (`TickOptions.isAwaited`). If no client has waited and no node has
 * campaigned for an election timeout, a leader with no outstanding work announces quiescence at its
 * next tick. After a write, a single heartbeat thus carries both the new commit index and the
 * announcement. Once every peer has acknowledged such a heartbeat, the leader stops sending them.
 *
 * When the caller reports activity again, a follower's election timer resumes with its full
 * timeout, and the leader sends a heartbeat immediately.
 *
 * Safety does not depend on quiescence. A paused timer only extends the period in which a follower
 * rejects other candidates. Read leases use a separate clock that never pauses (`timers.leaseNow`),
 * so they expire during quiescence.
 */
import { electionTimeout, endSparing, heartbeatInterval, isStreaming } from './spare-peers.ts';
import type { LeaderState, RaftState } from './state.ts';

/**
 * Advances the clocks without firing timers. While the node is quiescent, only the lease clock
 * runs.
 */
export function elapse(state: RaftState, ticks: number): void {
  const { timers, options } = state;
  timers.leaseNow += ticks;
  if (ticks === 0 || isQuiescent(state)) return;
  // `dueTicks` never lets an active node sleep for longer than a heartbeat interval. A longer gap
  // means that this node stalled, which must not trigger an election or make a leader step down.
  timers.now = Math.min(timers.now + ticks, timers.tickedAt + options.heartbeatTicks);
}

/**
 * Returns the number of ticks until the node next needs a tick: from 1 to `heartbeatTicks`, or
 * Infinity while it is quiescent.
 */
export function dueTicks(state: RaftState): number {
  const { timers, options, leadership } = state;
  if (isQuiescent(state)) return Number.POSITIVE_INFINITY;
  if (leadership !== undefined && needsNextTick(state, leadership)) return 1;
  const { now, heartbeatSentAt, electionResetAt } = timers;
  const dueAt =
    leadership === undefined
      ? Math.max(electionResetAt + electionTimeout(state), timers.electionNotBefore)
      : heartbeatSentAt + heartbeatInterval(state, leadership);
  return Math.min(Math.max(1, dueAt - now), options.heartbeatTicks);
}

/** Whether a leader has something to do at its next tick, even if no heartbeat is due. */
function needsNextTick(state: RaftState, leadership: LeaderState): boolean {
  const { commitIndex, log, reads, options } = state;
  // The tick checks whether the quick peers are late.
  if (leadership.hasSpares && commitIndex < log.lastIndex) return true;
  if (options.sparesPeers && reads.pendingReadId > 0) return true;
  if (isStreaming(state, leadership)) return false;
  for (const { commitSent, matchIndex } of leadership.progress.values()) {
    // The tick sends this follower the new commit index, unless an AppendEntries does so first.
    if (commitSent < Math.min(matchIndex, commitIndex)) return true;
  }
  return shouldAnnounceQuiescence(state, leadership);
}

/**
 * Wakes the node because a client is waiting, a node is campaigning, or the members or the leader
 * are changing. A follower resumes its election timer. A leader keeps sending heartbeats for at
 * least an election timeout, starting at its next tick if it had announced quiescence, and it
 * spares no peer.
 */
export function endQuiescence(state: RaftState): void {
  const { timers, leadership, options } = state;
  timers.isLeaderQuiescent = false;
  state.maySpare = false;
  if (leadership === undefined) return;
  endSparing(leadership);
  leadership.lastBusyAt = timers.leaseNow;
  if (leadership.quiescenceAnnouncedAt === undefined) return;
  leadership.quiescenceAnnouncedAt = undefined;
  timers.heartbeatSentAt = timers.now - options.heartbeatTicks;
}

/**
 * Whether the leader has been idle long enough to become quiescent, but has not announced it yet.
 */
export function shouldAnnounceQuiescence(state: RaftState, leadership: LeaderState): boolean {
  if (leadership.quiescenceAnnouncedAt !== undefined) return false;
  const isIdle = state.timers.leaseNow - leadership.lastBusyAt >= state.options.electionTicksMax;
  return isIdle && !isStreaming(state, leadership) && hasNothingToDo(state, leadership);
}

/** Whether every entry is committed and stored on all nodes, with no read or transfer pending. */
function hasNothingToDo({ log, commitIndex, reads }: RaftState, leadership: LeaderState): boolean {
  const last = log.lastIndex;
  if (commitIndex < last || log.stableIndex < last) return false;
  for (const { matchIndex } of leadership.progress.values()) if (matchIndex < last) return false;
  return leadership.transferee === undefined && reads.waiting.length === 0;
}

/**
 * Whether the node's timers are paused. A follower is quiescent once its leader has announced it. A
 * leader is quiescent once every peer has acknowledged the announcement.
 */
export function isQuiescent(state: RaftState): boolean {
  const { leadership, leaderId, timers } = state;
  if (leadership === undefined) return timers.isLeaderQuiescent && leaderId !== undefined;
  const { quiescenceAnnouncedAt, progress } = leadership;
  if (quiescenceAnnouncedAt === undefined) return false;
  for (const { ackedSentAt } of progress.values())
    if (ackedSentAt < quiescenceAnnouncedAt) return false;
  return hasNothingToDo(state, leadership);
}
