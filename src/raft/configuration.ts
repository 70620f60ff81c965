/**
 * The Raft core's cluster configuration: which nodes are members, and which of them vote.
 *
 * A configuration lists voters and learners (members that receive the log but do not vote). During
 * joint consensus (§6) it also lists the outgoing voters, so C_old is `outgoing` and C_new is
 * `voters`. A "membership" is a configuration together with the index of the log entry that
 * introduced it. This file defines these types, validates them and provides simple queries about
 * them. The transitions between configurations are in `membership/change.ts`.
 */

/** The id of a node, such as `n1` or `n2`. Ids are unique within a cluster. */
export type NodeId = string;

/**
 * The members of a cluster, as a simple or a joint configuration.
 *
 * Invariant: no id appears twice in `voters`, twice in `outgoing`, or in both `learners` and a
 * voter list. Every id in `demoted` is in `outgoing` and not in `voters`.
 */
export interface Configuration {
  /**
   * The voting members, a majority of which elects leaders and commits entries. Empty only on a
   * node that does not know any members yet.
   */
  readonly voters: readonly NodeId[];
  /**
   * The old voters, present only during joint consensus (Raft paper §6). Elections and commits then
   * also need a majority of these nodes.
   */
  readonly outgoing?: readonly NodeId[];
  /** The members that receive the log but do not vote. */
  readonly learners: readonly NodeId[];
  /**
   * The outgoing voters that become learners when joint consensus ends. Absent if there are none.
   */
  readonly demoted?: readonly NodeId[];
}

/** A cluster configuration and the index of its log entry. The object can be serialized as JSON. */
export interface RaftMembership {
  /** The log index of the configuration's entry, or 0 for the cluster's initial configuration. */
  readonly index: number;
  /** The cluster's voters and learners, as set by the log entry at `index`. */
  readonly configuration: Configuration;
}

/** The empty membership of a node that is waiting to be added to a cluster. */
export const noMembership: RaftMembership = {
  index: 0,
  configuration: { voters: [], learners: [] },
};

/**
 * Returns the membership in effect at a snapshot, choosing between the one stored with the snapshot
 * (`saved`) and the one that the node knows without it (`own`).
 *
 * `saved` wins if it comes from a log entry, or if the node knows no voters. Otherwise `own` wins:
 * the initial configuration is not in any entry, so a node that joined later may have saved a
 * snapshot without knowing it.
 */
export function membershipOfSnapshot(
  saved: RaftMembership | undefined,
  own: RaftMembership,
): RaftMembership {
  if (saved === undefined) return own;
  return saved.index > 0 || own.configuration.voters.length === 0 ? saved : own;
}

/** The members of a cluster, as passed to the `Raft` constructor. Omitted lists are empty. */
export interface ConfigurationOptions {
  /** The voting members. At least one is required. */
  readonly voters: readonly NodeId[];
  /** The old voters, if the configuration is joint (Raft paper §6). Default: none. */
  readonly outgoing?: readonly NodeId[] | undefined;
  /** The members that receive the log but do not vote. Default: none. */
  readonly learners?: readonly NodeId[] | undefined;
  /** The outgoing voters that become learners when joint consensus ends. Default: none. */
  readonly demoted?: readonly NodeId[] | undefined;
}

/** Validates and normalizes a configuration. Throws a TypeError or RangeError if it is invalid. */
export function createConfiguration(options: ConfigurationOptions): Configuration {
  const { voters, outgoing, learners = [], demoted = [] } = options;
  checkIds(voters, 'voters');
  checkIds(learners, 'learners');
  if (voters.length === 0) {
    throw new RangeError("'configuration.voters' must contain at least one node.");
  }
  if (outgoing !== undefined) checkIds(outgoing, 'outgoing');
  for (const id of learners) {
    if (voters.includes(id) || outgoing?.includes(id)) {
      throw new RangeError(`Invalid configuration: ${id} cannot be both a voter and a learner.`);
    }
  }
  checkIds(demoted, 'demoted');
  for (const id of demoted) {
    if (voters.includes(id) || !outgoing?.includes(id)) {
      throw new RangeError(
        'Invalid configuration: ' +
          `${id} is listed in 'demoted', so it must be in 'outgoing' and not in 'voters'.`,
      );
    }
  }
  if (outgoing === undefined || outgoing.length === 0) return { voters, learners };
  if (demoted.length > 0) return { voters, outgoing, learners, demoted };
  return { voters, outgoing, learners };
}

/** Whether the node is a voter. In a joint configuration, outgoing voters count too. */
export function isVoter(configuration: Configuration, id: NodeId): boolean {
  return configuration.voters.includes(id) || (configuration.outgoing?.includes(id) ?? false);
}

/** Whether the node belongs to the cluster, as a voter or as a learner. */
export function isMember(configuration: Configuration, id: NodeId): boolean {
  return isVoter(configuration, id) || configuration.learners.includes(id);
}

/** Lists all voters, including outgoing ones, without duplicates and in a deterministic order. */
export function votersOf(configuration: Configuration): NodeId[] {
  return [...new Set([...configuration.voters, ...(configuration.outgoing ?? [])])];
}

/** Lists all members without duplicates and in a deterministic order, voters first. */
export function membersOf(configuration: Configuration): NodeId[] {
  return [...votersOf(configuration), ...configuration.learners];
}

function checkIds(ids: readonly NodeId[], name: string): void {
  if (!Array.isArray(ids) || ids.some((id) => typeof id !== 'string' || id === '')) {
    throw new TypeError(`'configuration.${name}' must be an array of node ids, such as ['n1'].`);
  }
  if (new Set(ids).size !== ids.length) {
    throw new RangeError(
      `'configuration.${name}' contains a duplicate node id: ${ids.join(', ')}.`,
    );
  }
}
