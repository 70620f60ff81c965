/**
 * Lease reads for the Raft core (dissertation 6.4.1). A leader can serve a linearizable read
 * without contacting other nodes, as long as no other leader can have been elected. This file
 * decides whether that is still the case.
 *
 * With CheckQuorum, a voter that receives a heartbeat promises not to elect another leader for
 * `electionTicksMin`. A heartbeat is received after it is sent, so the lease safely starts at the
 * send time of the newest heartbeat that a quorum has acknowledged. It lasts `electionTicksMin`,
 * less two safety margins:
 *
 * - Two ticks for rounding: the leader may count up to one tick too few, and a voter up to one tick
 *   too many.
 * - `leaseDriftTicks` for clocks that run at different rates.
 */
import { quorumValue } from '../quorum.ts';
import type { LeaderState, RaftState } from '../state.ts';

const roundingTicks = 2;

/** Whether the leader's lease is valid `elapsedTicks` after the last tick reported to the core. */
export function holdsLease(
  state: RaftState,
  leadership: LeaderState,
  elapsedTicks: number,
): boolean {
  const { checkQuorum, electionTicksMin, leaseDriftTicks } = state.options;
  // Without CheckQuorum, voters make no promise. A leadership transfer releases them from it.
  if (!checkQuorum || leadership.transferee !== undefined || leadership.isLeaseForfeited) {
    return false;
  }
  // §8: the commit index may be stale until an entry of the leader's own term is committed.
  if (state.commitIndex < leadership.termStartIndex) return false;
  const leaseNow = state.timers.leaseNow + elapsedTicks;
  const sentAt = quorumValue(state.configuration, (id) =>
    id === state.id
      ? leaseNow
      : (leadership.progress.get(id)?.ackedSentAt ?? Number.NEGATIVE_INFINITY),
  );
  return leaseNow - sentAt <= electionTicksMin - leaseDriftTicks - roundingTicks;
}
