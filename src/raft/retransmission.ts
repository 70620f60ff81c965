/**
 * Decides how a Raft leader recovers from lost AppendEntries messages and lost responses.
 *
 * In Figure 2 of the Raft paper, every heartbeat is an AppendEntries with all unacknowledged
 * entries. That recovers quickly, but floods a link that is merely slow. Here, a follower with
 * unacknowledged entries also gets an AppendEntries with every heartbeat, but normally only as a
 * "check". A check repeats no entries. It arrives after the unacknowledged entries, so the follower
 * rejects the check if those entries were lost.
 *
 * On a link that keeps losing entries, the leader sends a "resend" instead, which repeats the
 * entries as in the paper. Each follower's `lossScore` tracks its recent losses, and determines how
 * many consecutive heartbeats come with a resend. This file only sets `Progress.retry`, and
 * `replication.ts` sends the message.
 *
 * A snapshot is sent one part at a time. If a part is unacknowledged after an election timeout, the
 * leader sends checks, and resends the part when one is rejected. The rejection does not name the
 * missing part, so on a very slow link a part may be sent twice although nothing was lost.
 */
import type { MessageOf } from './message.ts';
import type { Progress } from './progress.ts';
import { checkOverduePart } from './snapshot.ts';
import type { RaftState } from './state.ts';

/** How much one loss adds to `lossScore`. This many deliveries without a resend cancel it out. */
const lossWeight = 8;

/**
 * The maximum number of consecutive resends, indexed by the number of recent losses. An isolated
 * loss causes none. The last limit suits 90% loss, where one round trip in 100 succeeds.
 */
const resendLimits = [0, 0, 1, 4, 16, 64, 256];

/**
 * Decides whether a follower with unacknowledged entries gets a check or a resend along with this
 * heartbeat.
 */
export function scheduleRetry(state: RaftState, peer: Progress): void {
  // A follower that seems to be down gets only heartbeats until it responds.
  const isSilent = state.timers.now - peer.lastContactAt > state.options.electionTicksMax;
  if (isSilent || peer.isUnreachable) return;
  if (peer.state === 'snapshot') {
    checkOverduePart(state, peer);
    return;
  }
  const hasUnacknowledged =
    peer.state === 'probe' ? peer.probeSent : peer.matchIndex < peer.nextIndex - 1;
  if (!hasUnacknowledged) return;
  const resendLimit = resendLimits[Math.ceil(peer.lossScore / lossWeight)] ?? 0;
  peer.retry = peer.resends < resendLimit ? 'resend' : 'check';
  if (peer.retry === 'resend') peer.resends += 1;
}

/** Records that entries did not reach the follower, despite any resends. */
export function recordLoss(peer: Progress): void {
  peer.lossScore = Math.min(peer.lossScore + lossWeight, lossWeight * (resendLimits.length - 1));
  peer.resends = 0;
}

/** Lowers `lossScore` if resends were unnecessary. Call this before `matchIndex` advances. */
export function recordAcknowledgement(
  peer: Progress,
  { prevLogIndex, matchIndex }: MessageOf<'append-entries-response'>,
): void {
  const isDuplicate = prevLogIndex < peer.matchIndex;
  const isFirstTry = matchIndex > peer.matchIndex && peer.resends === 0;
  const isMoreInFlight = matchIndex < peer.nextIndex - 1;
  // A duplicate delivery, or an acknowledgement while more entries are in flight, suggests that
  // messages are queuing. Resends would congest such a link, so the score drops faster.
  const isSlow = isDuplicate || (isFirstTry && isMoreInFlight);
  if (isSlow || isFirstTry)
    peer.lossScore = Math.max(peer.lossScore - (isSlow ? lossWeight : 1), 0);
  if (!isMoreInFlight) peer.resends = 0;
}
