/**
 * Retransmission: how a leader recovers from lost AppendEntries and InstallSnapshot messages.
 *
 * In Figure 2 of the paper, every heartbeat is an AppendEntries with all unacknowledged entries.
 * That recovers quickly, but floods a link that is merely slow. Here, a follower with
 * unacknowledged entries also gets an AppendEntries with every heartbeat, but it is normally empty.
 * The empty message arrives after the entries, so its response shows whether they were lost.
 *
 * Once a link has lost entries, the next heartbeats resend the entries themselves, as in the paper.
 * The number of resends in a row doubles with each loss and shrinks with each resend that proves
 * unnecessary. A link that delivers everything in order never carries an entry twice.
 */
import type { Progress } from './progress.js';
import { checkOverduePart } from './snapshot.js';
import type { RaftState } from './state.js';

/** At 90% loss, one round trip in 100 succeeds. This limit allows for slightly more. */
const resendsMax = 127;

/** Decides what a follower with unacknowledged entries gets with this heartbeat. */
export function scheduleRetry(state: RaftState, peer: Progress): void {
  if (peer.state === 'snapshot') {
    checkOverduePart(state, peer);
    return;
  }
  const hasUnacknowledged =
    peer.state === 'probe' ? peer.probeSent : peer.matchIndex < peer.nextIndex - 1;
  if (!hasUnacknowledged || peer.isUnreachable) return;
  peer.retry = peer.resends < peer.resendLimit ? 'entries' : 'empty';
  if (peer.retry === 'entries') peer.resends += 1;
}

/** Records that entries did not reach the follower, despite any resends. */
export function recordLoss(peer: Progress): void {
  peer.resendLimit = Math.min(2 * peer.resendLimit + 1, resendsMax);
  peer.resends = 0;
}

/** Records that the follower has acknowledged the same entries twice, so a resend was wasted. */
export function recordDuplicate(peer: Progress): void {
  peer.resendLimit = Math.max(0, peer.resendLimit - 1);
}
