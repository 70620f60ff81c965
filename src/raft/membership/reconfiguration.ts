/**
 * Reconfiguration, the leader's half: begins a change of members, and takes it to its end.
 *
 *     proposeChange ─> C_old,new ─ committed ─> C_new ─ committed ─> drops the removed peers,
 *                                                                    hands over if it is no voter
 *
 * The steps after the first are made while a `Ready` is gathered. So the leader counts nothing with
 * C_new alone before the caller is told of it.
 */
import { type Configuration, isMember, isVoter, membersOf } from '../configuration.js';
import { append, lastIndex } from '../log.js';
import type { NodeId } from '../message.js';
import { send } from '../outbox.js';
import { createProgress, type Progress } from '../progress.js';
import { endQuiescence } from '../quiescence.js';
import { confirmReads } from '../reads/read-index.js';
import type { ProposeChangeResult } from '../ready.js';
import { advanceCommit, sendAppend, sendHeartbeat } from '../replication.js';
import { becomeFollower } from '../roles/transition.js';
import type { LeaderState, RaftState } from '../state.js';
import { adoptConfiguration } from './adoption.js';
import { changeConfiguration, leaveJoint, type MemberChange } from './change.js';

/** The condition of a change. */
export interface ChangeOptions {
  /** The change is made only if `membership.index` still has this value. Default: any. */
  readonly expectedIndex?: number;
}

/** Appends the configuration that the steps lead to. It is in force at once. */
export function proposeChange(
  state: RaftState,
  changes: readonly MemberChange[],
  { expectedIndex }: ChangeOptions,
): ProposeChangeResult {
  const { leadership, leaderId, membership } = state;
  if (leadership === undefined) {
    const refusal = { accepted: false, reason: 'not-leader' } as const;
    return leaderId === undefined ? refusal : { ...refusal, leaderId };
  }
  if (leadership.transferee !== undefined) {
    return { accepted: false, reason: 'transferring', leaderId: leadership.transferee };
  }
  // Until then, a change of an earlier leader that is not in this log may still win.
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

/** True when the change under way can make its next step. */
export function isChangeDue(state: RaftState, leadership: LeaderState): boolean {
  if (!leadership.isChanging) return false;
  const { commitIndex, membership, configuration, log } = state;
  if (commitIndex < Math.max(membership.index, leadership.termStartIndex)) return false;
  const isTransferring = leadership.transferee !== undefined;
  if (leadership.isLeaving) return commitIndex === lastIndex(log) || !isTransferring;
  // One more entry would leave the successor behind, and might take its vote away.
  return configuration.outgoing === undefined || !isTransferring;
}

/** Makes the step that is due. */
export function advanceChange(state: RaftState, leadership: LeaderState): void {
  const { configuration, id } = state;
  if (configuration.outgoing !== undefined) {
    appendConfiguration(state, leadership, leaveJoint(configuration));
    // A question may have waited for outgoing voters only.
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
 * True when the peer answers, and has what was committed up to two heartbeats ago. As a voter it
 * would then hold no commit up for long (dissertation 4.2.1). To demand the newest commit would
 * keep every learner out under steady load.
 */
export function isCaughtUp({ leadership, timers, options }: RaftState, id: NodeId): boolean {
  const peer = leadership?.progress.get(id);
  if (leadership === undefined || peer?.state !== 'replicate') return false;
  const isResponsive = timers.now - peer.lastContactAt < options.electionTicksMin;
  return (
    isResponsive && peer.matchIndex >= Math.max(leadership.catchUpIndex, leadership.termStartIndex)
  );
}

function appendConfiguration(
  state: RaftState,
  leadership: LeaderState,
  configuration: Configuration,
): void {
  const { log, currentTerm: term, timers } = state;
  const index = lastIndex(log) + 1;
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

/** Removed peers have got the log until now. A last append tells them of the commit. */
function dropRemovedPeers(state: RaftState, { progress }: LeaderState): void {
  for (const peer of progress.values()) {
    if (isMember(state.configuration, peer.id)) continue;
    if (peer.state === 'replicate' && peer.nextIndex > state.log.baseIndex) sendAppend(state, peer);
    progress.delete(peer.id);
  }
  // They no longer hold `replicatedByAll` back.
  advanceCommit(state);
}

/**
 * Refuses proposals as in a transfer, and first commits those that it has accepted: a removed node
 * would never learn what became of them. That takes electionTicksMin at most.
 */
function beginLeaving(state: RaftState, leadership: LeaderState): void {
  leadership.isLeaving = true;
  leadership.transferee = successorOf(state, leadership)?.id;
  leadership.transferStartedAt = state.timers.now;
  if (isChangeDue(state, leadership)) handOver(state, leadership);
}

function handOver(state: RaftState, leadership: LeaderState): void {
  for (const peer of leadership.progress.values()) sendHeartbeat(state, peer);
  const successor = successorOf(state, leadership);
  if (successor !== undefined) send(state, successor.id, { kind: 'timeout-now' });
  becomeFollower(state, state.currentTerm);
}

/** The voter with the longest log. Among equals, the one that was chosen before stays. */
function successorOf({ configuration }: RaftState, leadership: LeaderState): Progress | undefined {
  let best: Progress | undefined;
  for (const peer of leadership.progress.values()) {
    if (!isVoter(configuration, peer.id)) continue;
    const lead = peer.matchIndex - (best?.matchIndex ?? -1);
    if (lead > 0 || (lead === 0 && peer.id === leadership.transferee)) best = peer;
  }
  return best;
}
