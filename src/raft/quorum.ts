/**
 * Quorum arithmetic: the one place where a majority is counted, for the core and all other modules.
 *
 * A question about a running cluster takes its configuration, and a joint configuration needs a
 * majority of both voter lists (§6). Learners never count.
 */
import type { Configuration } from './configuration.js';
import type { NodeId } from './message.js';

export type VoteResult = 'won' | 'lost' | 'pending';

/** How many of n nodes are a majority: 1 of 1, 2 of 2, 2 of 3, 3 of 4, 3 of 5. */
export function majorityOf(count: number): number {
  return Math.floor(count / 2) + 1;
}

/** How many of n nodes may be missing from a majority: 0 of 1, 0 of 2, 1 of 3, 1 of 4, 2 of 5. */
export function minorityOf(count: number): number {
  return Math.max(0, count - majorityOf(count));
}

/**
 * The highest value that a quorum has reached, where `reachedBy` tells it of each voter: with
 * match indexes, what is stored on a quorum; with times, since when a quorum has been heard.
 */
export function quorumValue(
  configuration: Configuration,
  reachedBy: (id: NodeId) => number,
): number {
  const incoming = majorityValue(configuration.voters, reachedBy);
  const { outgoing } = configuration;
  return outgoing === undefined ? incoming : Math.min(incoming, majorityValue(outgoing, reachedBy));
}

/** True when the nodes for which `has` answers true form a quorum. */
export function hasQuorum(configuration: Configuration, has: (id: NodeId) => boolean): boolean {
  return quorumValue(configuration, (id) => (has(id) ? 1 : 0)) === 1;
}

/**
 * The same for sets in which each node is a bit. `outgoing` is 0 unless the configuration is joint.
 * Every `get` asks this, so it allocates nothing.
 */
export function hasQuorumOfBits(voters: number, outgoing: number, present: number): boolean {
  return hasMajority(voters, present) && (outgoing === 0 || hasMajority(outgoing, present));
}

/** Where an election stands. `votes` holds one answer per node; who is missing has not answered. */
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
  // The m-th largest of n values is reached by m nodes, and m is a majority.
  return values[majorityOf(voters.length) - 1] ?? 0;
}
