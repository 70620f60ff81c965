/**
 * Retransmission: how a leader recovers from lost AppendEntries messages and lost responses.
 *
 * In Figure 2 of the paper, every heartbeat is an AppendEntries with all unacknowledged entries.
 * That recovers quickly, but floods a link that is merely slow. Here, a follower with
 * unacknowledged entries also gets an AppendEntries with every heartbeat, but it is normally empty.
 * The empty message arrives after the entries, so its response shows whether they were lost.
 *
 * On a link that keeps losing entries, heartbeats resend the entries themselves, as in the paper.
 * The follower's `lossLevel` decides how many heartbeats in a row do so. The level drops whenever
 * messages turn out to be slow rather than lost, because resends would congest a narrow link.
 */
import type { MessageOf } from './message.js';
import type { Progress } from './progress.js';
import { checkOverduePart } from './snapshot.js';
import type { RaftState } from './state.js';

/**
 * The number of resends in a row for each loss level. An isolated loss causes none. The highest level
 * suits 90% loss, where one round trip in 100 succeeds.
 */
const resendLimits = [0, 0, 1, 4, 16, 64, 256];

/** Decides what a follower with unacknowledged entries gets with this heartbeat. */
export function scheduleRetry(state: RaftState, peer: Progress): void {
  if (peer.state === 'snapshot') {
    checkOverduePart(state, peer);
    return;
  }
  const hasUnacknowledged =
    peer.state === 'probe' ? peer.probeSent : peer.matchIndex < peer.nextIndex - 1;
  if (!hasUnacknowledged || peer.isUnreachable) return;
  peer.retry = peer.resends < (resendLimits[peer.lossLevel] ?? 0) ? 'entries' : 'empty';
  if (peer.retry === 'entries') peer.resends += 1;
}

/** Records that entries did not reach the follower, despite any resends. */
export function recordLoss(peer: Progress): void {
  peer.lossLevel = Math.min(peer.lossLevel + 1, resendLimits.length - 1);
  peer.resends = 0;
}

/** Records an acknowledgement. Call it before `matchIndex` advances. */
export function recordAcknowledgement(
  peer: Progress,
  { prevLogIndex, matchIndex }: MessageOf<'append-entries-response'>,
): void {
  const isDuplicate = prevLogIndex < peer.matchIndex;
  const isMoreInFlight = matchIndex < peer.nextIndex - 1;
  if (isDuplicate || isMoreInFlight) peer.lossLevel = Math.max(peer.lossLevel - 1, 0);
  if (!isMoreInFlight) peer.resends = 0;
}
