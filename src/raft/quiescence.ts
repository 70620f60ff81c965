/**
 * Time and quiescence: how the timers advance, when they are due, and when nodes need no
 * heartbeats.
 *
 *     leader     nothing to do ─> `isResting` in each heartbeat ─> all have answered: silence
 *     follower                     timers stand still from here on
 *
 * Only the caller knows whether anybody waits for the cluster, and whether all nodes live. If nobody
 * has waited or campaigned for an election timeout, a leader with nothing to do says at its next
 * tick that it is quiescent. So after a write, one heartbeat brings both the commit and that news.
 * Once everybody has answered such a heartbeat, the leader sends no more.
 *
 * The election timer of a quiescent follower stands still. When somebody waits, the timer resumes
 * with its full timeout, and the leader immediately sends a heartbeat.
 *
 * No safety depends on this: a timer that stands still only prolongs the promise of a voter. Leases
 * use real time, and so they end during quiescence.
 */
import { lastIndex } from './log.js';
import type { LeaderState, RaftState } from './state.js';

/** Lets time pass, without doing what is due then. */
export function elapse(state: RaftState, ticks: number): void {
  const { timers, options } = state;
  timers.leaseNow += ticks;
  if (ticks === 0 || isQuiescent(state)) return;
  // No caller sleeps longer on purpose. More time is a stall, and that must depose nobody.
  timers.now = Math.min(timers.now + ticks, timers.tickedAt + options.heartbeatTicks);
}

/** After how many ticks something is due here. Infinity: never, because this node is quiescent. */
export function dueTicks(state: RaftState): number {
  const { timers, options, leadership, commitIndex } = state;
  if (isQuiescent(state)) return Number.POSITIVE_INFINITY;
  if (leadership !== undefined && isAnnouncementDue(state, leadership)) return 1;
  const { now, heartbeatSentAt, electionResetAt, electionTicks } = timers;
  for (const { commitSent, matchIndex } of leadership?.progress.values() ?? []) {
    // The next tick tells the follower what is committed, unless an append does so first.
    if (commitSent < Math.min(matchIndex, commitIndex)) return 1;
  }
  const dueAt =
    leadership === undefined
      ? Math.max(electionResetAt + electionTicks, timers.electionNotBefore)
      : heartbeatSentAt + options.heartbeatTicks;
  return Math.min(Math.max(1, dueAt - now), options.heartbeatTicks);
}

/** Somebody waits or campaigns, or the members change: the timers go on for an election timeout. */
export function endQuiescence({ timers, leadership, options }: RaftState): void {
  timers.isLeaderQuiescent = false;
  if (leadership === undefined) return;
  leadership.busyAt = timers.leaseNow;
  if (leadership.announcedAt === undefined) return;
  leadership.announcedAt = undefined;
  timers.heartbeatSentAt = timers.now - options.heartbeatTicks;
}

/** Whether this leader may be quiescent, and has not said so yet. */
export function isAnnouncementDue(state: RaftState, leadership: LeaderState): boolean {
  if (leadership.announcedAt !== undefined) return false;
  const isCalm = state.timers.leaseNow - leadership.busyAt >= state.options.electionTicksMax;
  return isCalm && hasNothingToDo(state, leadership);
}

/** Whether all nodes have stored all entries, and nobody waits for an answer. */
function hasNothingToDo({ log, commitIndex, reads }: RaftState, leadership: LeaderState): boolean {
  const last = lastIndex(log);
  if (commitIndex < last || log.stableIndex < last) return false;
  for (const { matchIndex } of leadership.progress.values()) if (matchIndex < last) return false;
  return leadership.transferee === undefined && reads.waiting.length === 0;
}

function isQuiescent(state: RaftState): boolean {
  const { leadership, leaderId, timers } = state;
  if (leadership === undefined) return timers.isLeaderQuiescent && leaderId !== undefined;
  const { announcedAt, progress } = leadership;
  if (announcedAt === undefined) return false;
  for (const { ackedSentAt } of progress.values()) if (ackedSentAt < announcedAt) return false;
  return hasNothingToDo(state, leadership);
}
