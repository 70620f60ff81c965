/**
 * The lease: reads without asking anybody, as long as nobody else can have been elected
 * (dissertation 6.4.1).
 *
 * A voter that hears a heartbeat deposes nobody for electionTicksMin. It hears the heartbeat after
 * it was sent, so the lease runs from the send time of the newest heartbeat that a quorum has
 * answered. The lease ends a little early. Two ticks pay for rounding: the leader may count up to a
 * tick too few, and a voter up to a tick too many. `leaseDriftTicks` pay for clocks that drift
 * apart.
 */
import { quorumValue } from '../quorum.js';
import type { LeaderState, RaftState } from '../state.js';

const roundingTicks = 2;

/** Whether this leader may serve reads by its lease, `elapsedTicks` after the last known tick. */
export function holdsLease(
  state: RaftState,
  leadership: LeaderState,
  elapsedTicks: number,
): boolean {
  const { checkQuorum, electionTicksMin, leaseDriftTicks } = state.options;
  // Without CheckQuorum voters promise nothing; a transfer asks them to break their promise.
  if (!checkQuorum || leadership.transferee !== undefined || leadership.isLeaseForfeited) {
    return false;
  }
  if (state.commitIndex < leadership.termStartIndex) return false;
  const leaseNow = state.timers.leaseNow + elapsedTicks;
  const sentAt = quorumValue(state.configuration, (id) =>
    id === state.id
      ? leaseNow
      : (leadership.progress.get(id)?.ackedSentAt ?? Number.NEGATIVE_INFINITY),
  );
  return leaseNow - sentAt <= electionTicksMin - leaseDriftTicks - roundingTicks;
}
