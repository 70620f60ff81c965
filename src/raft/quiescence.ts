/**
 * Time and quiescence: how the timers advance, when they are due, and when nodes need no
 * heartbeats.
 *
 *     leader     nothing to do ─> `isResting` in each heartbeat ─> all have answered: silence
 *     follower                     timers stand still from here on
 *
 * Only the caller knows whether anybody waits for the cluster, and whether all nodes live. A leader
 * that has had nothing to do for an election timeout says in its heartbeats that it is quiescent.
 * Once everybody has answered one of these, it sends no more.
 *
 * The timers of a quiescent node stand still, so they depose nobody. When somebody waits again,
 * they go on. If the leader has gone by then, the nodes notice it within an election timeout.
 * Leases use real time, and so they end during quiescence.
 */
import { lastIndex } from './log.js';
import type { RaftState } from './state.js';

/** Lets time pass, without doing what is due then. */
export function elapse(state: RaftState, ticks: number): void {
  const { timers, options } = state;
  timers.leaseNow += ticks;
  // No caller sleeps longer on purpose. More time is a stall, and that must depose nobody.
  const nowMax = timers.tickedAt + options.heartbeatTicks;
  if (!isQuiescent(state)) timers.now = Math.min(timers.now + ticks, nowMax);
}

/** After how many ticks something is due here. Infinity: never, because this node is quiescent. */
export function dueTicks(state: RaftState): number {
  const { timers, options, leadership, commitIndex } = state;
  if (isQuiescent(state)) return Number.POSITIVE_INFINITY;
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

/** Somebody waits, or there is something to do: the timers go on. */
export function endQuiescence({ timers, leadership }: RaftState): void {
  timers.isLeaderQuiescent = false;
  if (leadership !== undefined) leadership.busyAt = timers.leaseNow;
}

/** Whether this leader tells its followers that it is quiescent. */
export function announcesQuiescence({ timers, leadership, options }: RaftState): boolean {
  const busyAt = leadership?.busyAt ?? timers.leaseNow;
  return timers.leaseNow - busyAt >= options.electionTicksMax;
}

/** A leader: whether all nodes have all entries and nobody waits for an answer. Others: true. */
export function hasNothingToDo({ leadership, log, commitIndex, reads }: RaftState): boolean {
  if (leadership === undefined) return true;
  const last = lastIndex(log);
  const isTold = [...leadership.progress.values()].every(({ matchIndex }) => matchIndex === last);
  const isAsked = leadership.transferee !== undefined || reads.waiting.length > 0;
  return isTold && commitIndex === last && !isAsked;
}

function isQuiescent(state: RaftState): boolean {
  const { leadership, leaderId, timers, options } = state;
  if (leadership === undefined) return timers.isLeaderQuiescent && leaderId !== undefined;
  if (!announcesQuiescence(state)) return false;
  const announcedAt = leadership.busyAt + options.electionTicksMax;
  const peers = [...leadership.progress.values()];
  return hasNothingToDo(state) && peers.every(({ ackedSentAt }) => ackedSentAt >= announcedAt);
}
