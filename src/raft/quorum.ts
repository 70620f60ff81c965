/**
 * Quorum arithmetic for Raft elections, commits and reads. This is the only place that counts
 * majorities, both for the Raft core and for the rest of balsa.
 *
 * A quorum is a majority of a configuration's voters. In a joint configuration, it must include a
 * majority of both the new and the outgoing voters (§6). Learners never count.
 */
import type { Configuration } from './configuration.ts';
import type { NodeId } from './message.ts';

export type VoteResult = 'won' | 'lost' | 'pending';

/** The smallest majority of `count` nodes: 1 of 1, 2 of 2, 2 of 3, 3 of 4, 3 of 5. */
export function majorityOf(count: number): number {
  return Math.floor(count / 2) + 1;
}

/**
 * How many of `count` nodes can fail while a majority remains: 0 of 1 or 2, 1 of 3 or 4, 2 of 5.
 */
export function minorityOf(count: number): number {
  return Math.max(0, count - majorityOf(count));
}

/**
 * Returns the highest value that a quorum has reached, given each voter's value from `reachedBy`.
 * For match indexes, the result is the highest index stored on a quorum. For last-contact times, it
 * is the latest time since which a quorum has responded.
 */
export function quorumValue(
  configuration: Configuration,
  reachedBy: (id: NodeId) => number,
): number {
  const incoming = majorityValue(configuration.voters, reachedBy);
  const { outgoing } = configuration;
  return outgoing === undefined ? incoming : Math.min(incoming, majorityValue(outgoing, reachedBy));
}

/** Whether the voters for which `has` returns true form a quorum. */
export function hasQuorum(configuration: Configuration, has: (id: NodeId) => boolean): boolean {
  return quorumValue(configuration, (id) => (has(id) ? 1 : 0)) === 1;
}

/**
 * Like `hasQuorum`, but for bit sets with one bit per node. `outgoing` is 0 unless the
 * configuration is joint. Every `get` on the store calls this, so it does not allocate.
 */
export function hasQuorumOfBits(voters: number, outgoing: number, present: number): boolean {
  return hasMajority(voters, present) && (outgoing === 0 || hasMajority(outgoing, present));
}

/**
 * Returns the outcome of an election so far. `votes` has an entry for each node that has responded.
 * The election is lost once the missing votes could no longer complete a quorum.
 */
export function voteResult(
  configuration: Configuration,
  votes: ReadonlyMap<NodeId, boolean>,
): VoteResult {
  if (hasQuorum(configuration, (id) => votes.get(id) === true)) return 'won';
  return hasQuorum(configuration, (id) => votes.get(id) !== false) ? 'pending' : 'lost';
}

function hasMajority(voters: number, present: number): boolean {
  return countBits(voters & present) >= majorityOf(countBits(voters));
}

function countBits(bits: number): number {
  let count = 0;
  for (let left = bits; left !== 0; left &= left - 1) count += 1;
  return count;
}

function majorityValue(voters: readonly NodeId[], reachedBy: (id: NodeId) => number): number {
  // An insertion sort, largest first. For a few voters it is several times faster than `sort`.
  const values: number[] = [];
  for (const id of voters) {
    const value = reachedBy(id);
    let at = values.length;
    for (; at > 0 && (values[at - 1] ?? 0) < value; at -= 1) values[at] = values[at - 1] ?? 0;
    values[at] = value;
  }
  // At least m nodes have reached the m-th largest value, so choose m to be a majority.
  return values[majorityOf(voters.length) - 1] ?? 0;
}
