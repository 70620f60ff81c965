/**
 * The leader's side of a Raft membership change: starts the change and drives it to completion,
 * using joint consensus (dissertation 4.3).
 *
 * 1. `proposeChange` appends C_old,new. If only learners change, it appends C_new directly.
 * 2. Once C_old,new is committed, the leader appends C_new.
 * 3. Once C_new is committed, the leader stops replicating to the removed peers.
 * 4. If the leader is not a voter in C_new, it transfers leadership and steps down.
 *
 * `advanceChange` performs steps 2 to 4 while a `Ready` (the batch of work that the core returns to
 * its caller) is being built. The leader therefore never counts a quorum with C_new alone before
 * the caller has been notified of C_new.
 */
import { type Configuration, isMember, isVoter, membersOf } from '../configuration.ts';
import { append } from '../log.ts';
import type { NodeId } from '../message.ts';
import { send } from '../outbox.ts';
import { createProgress, type Progress } from '../progress.ts';
import { endQuiescence } from '../quiescence.ts';
import { confirmReads } from '../reads/read-index.ts';
import type { ProposeChangeResult } from '../ready.ts';
import { advanceCommit, sendAppend, sendHeartbeat } from '../replication.ts';
import { becomeFollower } from '../roles/transition.ts';
import type { LeaderState, RaftState } from '../state.ts';
import { adoptConfiguration } from './adoption.ts';
import { changeConfiguration, leaveJoint, type MemberChange } from './change.ts';

/**
 * The options of `Raft.proposeChange`, which proposes a membership change. Use them to make the
 * change only if the membership has not changed since you last read it.
 */
export interface ChangeOptions {
  /**
   * The log index of the membership configuration that you expect to be current. Pass the value of
   * `raft.membership.index` that you last read. If the configuration has changed since then, your
   * membership change is rejected. Default: no condition.
   */
  readonly expectedIndex?: number;
}

/**
 * Starts a membership change by appending the next configuration, which takes effect on the leader
 * immediately. Returns a rejection if the change is invalid or cannot start now.
 */
export function proposeChange(
  state: RaftState,
  changes: readonly MemberChange[],
  options: ChangeOptions,
): ProposeChangeResult {
  const { expectedIndex } = options;
  if (expectedIndex === undefined && 'expectedIndex' in options) {
    throw new TypeError(
      "'expectedIndex' is undefined. For an unconditional change, omit the option.",
    );
  }
  const { leadership, leaderId, membership } = state;
  if (leadership === undefined) {
    const rejection = { accepted: false, reason: 'not-leader' } as const;
    return leaderId === undefined ? rejection : { ...rejection, leaderId };
  }
  if (leadership.transferee !== undefined) {
    return { accepted: false, reason: 'transferring', leaderId: leadership.transferee };
  }
  // Until this leader commits an entry of its own term, an earlier leader's change that is missing
  // from this log could still prevail.
  if (state.commitIndex < leadership.termStartIndex) {
    return { accepted: false, reason: 'no-commit-in-term' };
  }
  if (leadership.isChanging) return { accepted: false, reason: 'change-in-progress' };
  if (expectedIndex !== undefined && expectedIndex !== membership.index) {
    return { accepted: false, reason: 'stale-configuration' };
  }
  const result = changeConfiguration(membership.configuration, changes);
  if (!result.accepted) return result;
  appendConfiguration(state, leadership, result.configuration);
  return { accepted: true, index: state.membership.index, term: state.currentTerm };
}

/** Whether the membership change in progress is ready for its next step, `advanceChange`. */
export function isChangeDue(state: RaftState, leadership: LeaderState): boolean {
  if (!leadership.isChanging) return false;
  const { commitIndex, membership, configuration, log } = state;
  if (commitIndex < Math.max(membership.index, leadership.termStartIndex)) return false;
  const isTransferring = leadership.transferee !== undefined;
  if (leadership.isLeaving) return commitIndex === log.lastIndex || !isTransferring;
  // Do not append C_new during a leadership transfer. The extra entry would put the target behind
  // again, and might remove it from the voters.
  return configuration.outgoing === undefined || !isTransferring;
}

/** Performs the next step of the membership change. Call this only if `isChangeDue` is true. */
export function advanceChange(state: RaftState, leadership: LeaderState): void {
  const { configuration, id } = state;
  if (configuration.outgoing !== undefined) {
    appendConfiguration(state, leadership, leaveJoint(configuration));
    // The pending ReadIndex request may have been waiting only for outgoing voters.
    confirmReads(state);
  } else if (leadership.isLeaving) {
    handOver(state, leadership);
  } else {
    dropRemovedPeers(state, leadership);
    if (isVoter(configuration, id)) leadership.isChanging = false;
    else beginLeaving(state, leadership);
  }
}

/**
 * Whether the peer is responsive and has the entries that were committed as of two heartbeats ago.
 * As a voter, such a peer would not delay commits for long (dissertation 4.2.1). Requiring the
 * latest commit index instead would keep every learner from qualifying under steady load.
 */
export function isCaughtUp({ leadership, timers, options }: RaftState, id: NodeId): boolean {
  const peer = leadership?.progress.get(id);
  if (leadership === undefined || peer?.state !== 'replicate') return false;
  const isResponsive = timers.now - peer.lastContactAt < options.electionTicksMin;
  return (
    isResponsive && peer.matchIndex >= Math.max(leadership.catchUpIndex, leadership.termStartIndex)
  );
}

/** Appends a configuration entry, switches to it, and starts replicating to any new members. */
function appendConfiguration(
  state: RaftState,
  leadership: LeaderState,
  configuration: Configuration,
): void {
  const { log, currentTerm: term, timers } = state;
  const index = log.lastIndex + 1;
  const payload = state.options.encodeConfiguration(configuration);
  const { byteLength } = payload;
  append(log, { index, term, kind: 'configuration', byteLength, configuration }, payload);
  adoptConfiguration(state);
  leadership.isChanging = true;
  for (const id of membersOf(configuration)) {
    if (id === state.id || leadership.progress.has(id)) continue;
    leadership.progress.set(id, createProgress(id, { nextIndex: index, now: timers.now }));
  }
  endQuiescence(state);
}

/**
 * Stops replicating to the peers whose removal is now committed. A final AppendEntries lets them
 * know about that commit.
 */
function dropRemovedPeers(state: RaftState, leadership: LeaderState): void {
  const { progress } = leadership;
  for (const peer of progress.values()) {
    if (isMember(state.configuration, peer.id)) continue;
    if (peer.state === 'replicate' && peer.nextIndex > state.log.baseIndex) sendAppend(state, peer);
    progress.delete(peer.id);
  }
  // The removed peers no longer hold back `replicatedByAll`.
  advanceCommit(state, leadership);
}

/**
 * Starts the departure of a leader that is no longer a voter. As in a leadership transfer, it
 * rejects new proposals. It first commits the ones that it has accepted, because a removed node
 * would never learn their outcome. It waits at most `electionTicksMin` for that.
 */
function beginLeaving(state: RaftState, leadership: LeaderState): void {
  leadership.isLeaving = true;
  leadership.transferee = successorOf(state, leadership)?.id;
  leadership.transferStartedAt = state.timers.now;
  if (isChangeDue(state, leadership)) handOver(state, leadership);
}

/** Sends all peers the final commit index, tells a successor to campaign, and steps down. */
function handOver(state: RaftState, leadership: LeaderState): void {
  for (const peer of leadership.progress.values()) sendHeartbeat(state, peer);
  const successor = successorOf(state, leadership);
  if (successor !== undefined) send(state, successor.id, { kind: 'timeout-now' });
  becomeFollower(state, state.currentTerm);
}

/** Chooses the voter with the highest `matchIndex`. In a tie, the current transfer target wins. */
function successorOf({ configuration }: RaftState, leadership: LeaderState): Progress | undefined {
  let best: Progress | undefined;
  for (const peer of leadership.progress.values()) {
    if (!isVoter(configuration, peer.id)) continue;
    const lead = peer.matchIndex - (best?.matchIndex ?? -1);
    if (lead > 0 || (lead === 0 && peer.id === leadership.transferee)) best = peer;
  }
  return best;
}
