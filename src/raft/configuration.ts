/**
 * The configuration: who belongs to the cluster, and who counts.
 */

/** Name of a node: `n1`, `n2`, … Unique in a cluster. */
export type NodeId = string;

/**
 * A simple or a joint configuration.
 *
 * Invariant: no id appears twice in `voters`, twice in `outgoing`, or in `learners` and a voter
 * list. Each of `demoted` is in `outgoing` and not in `voters`.
 */
export interface Configuration {
  /** The nodes whose majority elects and commits. Empty only if a node knows no members yet. */
  readonly voters: readonly NodeId[];
  /** Set while a joint configuration is in force (§6): a majority of these is needed as well. */
  readonly outgoing?: readonly NodeId[];
  /** Nodes that receive the log and do not vote. */
  readonly learners: readonly NodeId[];
  /** The outgoing voters that stay as learners when the joint phase ends. Absent if none does. */
  readonly demoted?: readonly NodeId[];
}

/** A configuration, and its place in the log. It is plain data that JSON keeps. */
export interface RaftMembership {
  /** The index of the log entry with this configuration. The first configuration has 0. */
  readonly index: number;
  /** The members from that entry on. */
  readonly configuration: Configuration;
}

/** What a node counts with that waits to be added to a cluster. */
export const noMembership: RaftMembership = {
  index: 0,
  configuration: { voters: [], learners: [] },
};

/**
 * The membership that holds at a snapshot, given what the node knows without it. The first
 * configuration is in no entry, so a node that has joined may have saved a snapshot without it.
 */
export function membershipOfSnapshot(
  saved: RaftMembership | undefined,
  own: RaftMembership,
): RaftMembership {
  if (saved === undefined) return own;
  return saved.index > 0 || own.configuration.voters.length === 0 ? saved : own;
}

/** What a caller writes; absent lists are empty. */
export interface ConfigurationOptions {
  /** The nodes whose majority elects and commits; at least one. */
  readonly voters: readonly NodeId[];
  /** The old voters, while a joint configuration is in force (§6). Default: none. */
  readonly outgoing?: readonly NodeId[];
  /** Nodes that receive the log and do not vote. Default: none. */
  readonly learners?: readonly NodeId[];
  /** The outgoing voters that stay as learners. Default: none. */
  readonly demoted?: readonly NodeId[];
}

/** Checks and completes a configuration. Throws TypeError or RangeError saying what is wrong. */
export function createConfiguration(options: ConfigurationOptions): Configuration {
  const { voters, outgoing, learners = [], demoted = [] } = options;
  checkIds(voters, 'voters');
  checkIds(learners, 'learners');
  if (voters.length === 0) throw new RangeError('configuration.voters must name at least one node');
  if (outgoing !== undefined) checkIds(outgoing, 'outgoing');
  for (const id of learners) {
    if (voters.includes(id) || outgoing?.includes(id)) {
      throw new RangeError(`configuration: ${id} cannot be voter and learner at once`);
    }
  }
  checkIds(demoted, 'demoted');
  for (const id of demoted) {
    if (voters.includes(id) || !outgoing?.includes(id)) {
      throw new RangeError(`configuration: ${id} is demoted, so it must be an outgoing voter only`);
    }
  }
  if (outgoing === undefined || outgoing.length === 0) return { voters, learners };
  if (demoted.length > 0) return { voters, outgoing, learners, demoted };
  return { voters, outgoing, learners };
}

/** True when the node's vote counts. */
export function isVoter(configuration: Configuration, id: NodeId): boolean {
  return configuration.voters.includes(id) || (configuration.outgoing?.includes(id) ?? false);
}

/** True when the node belongs to the cluster, as voter or learner. */
export function isMember(configuration: Configuration, id: NodeId): boolean {
  return isVoter(configuration, id) || configuration.learners.includes(id);
}

/** All nodes whose votes count, each once, in a fixed order. */
export function votersOf(configuration: Configuration): NodeId[] {
  return [...new Set([...configuration.voters, ...(configuration.outgoing ?? [])])];
}

/** All nodes, each once, in a fixed order: voters first. */
export function membersOf(configuration: Configuration): NodeId[] {
  return [...votersOf(configuration), ...configuration.learners];
}

function checkIds(ids: readonly NodeId[], name: string): void {
  if (!Array.isArray(ids) || ids.some((id) => typeof id !== 'string' || id === '')) {
    throw new TypeError(`configuration.${name} must be a list of node ids such as 'n1'`);
  }
  if (new Set(ids).size !== ids.length) {
    throw new RangeError(`configuration.${name} names a node twice: ${ids.join(', ')}`);
  }
}
