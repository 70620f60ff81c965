/**
 * Interprets cluster membership for display in the web dashboard and `balsa top`: whether each node
 * is a voter or a learner, and how to describe a membership change in words. A "joint phase" is the
 * period in which Raft's joint configuration (§6) is in effect.
 */
import type { MembersEvent, NodeEvent } from './recording.ts';

/**
 * A node's membership status. During a joint phase, an `old voter` belongs only to the old
 * configuration and a `new voter` only to the new one. A node is `no member` before it joins and
 * after it leaves.
 */
export type MembershipStatus = 'voter' | 'old voter' | 'new voter' | 'learner' | 'no member';

export type MemberLists = Omit<MembersEvent, 'kind' | 'nodes'>;

/** Returns the membership event for a cluster in which all of these nodes are voters. */
export function allVoting(nodes: readonly string[]): MembersEvent {
  return { kind: 'members', nodes, voters: nodes, learners: [] };
}

export function membersEvent(nodes: readonly string[], configuration: MemberLists): MembersEvent {
  const { voters, learners, outgoing } = configuration;
  return { kind: 'members', nodes, voters, learners, ...(outgoing && { outgoing }) };
}

export function membershipStatusOf(id: string, configuration: MemberLists): MembershipStatus {
  const { voters, outgoing = voters, learners } = configuration;
  if (voters.includes(id)) return outgoing.includes(id) ? 'voter' : 'new voter';
  if (outgoing.includes(id)) return 'old voter';
  return learners.includes(id) ? 'learner' : 'no member';
}

/**
 * Returns a node's main label: its state if it is not running, and otherwise its role. A follower
 * without a vote is labelled `learner` or `non-member`.
 */
export function conditionOf({ id, state, role }: NodeEvent, members: MemberLists): string {
  if (state !== 'running') return state;
  if (role !== 'follower') return role;
  const standing = membershipStatusOf(id, members);
  if (standing === 'no member') return 'non-member';
  return standing === 'learner' ? standing : role;
}

export const learnerExplained = 'replicates the leader’s log but does not vote';

export const jointExplained =
  'Elections and commits need a majority of both the old and the new voters.';

/**
 * Describes each membership event in sentences, by comparing it with the previous one. The first
 * event yields none.
 */
export class MemberNarrator {
  #before: MembersEvent | undefined;

  describe(after: MembersEvent): readonly string[] {
    const before = this.#before;
    this.#before = after;
    if (before === undefined) return [];
    const started = without(after.nodes, before.nodes).filter((id) => {
      return membershipStatusOf(id, after) === 'no member';
    });
    const joined = without(after.learners, before.learners);
    return [
      ...started.map((id) => `${id} started, but is not a member yet`),
      ...joined.map((id) => `${id} joined as a learner`),
      ...voterTexts(before, after),
      ...without(before.nodes, after.nodes).map((id) => `${id} was removed`),
    ];
  }
}

/** Joins names into an English list: `n1`, `n1 and n2`, `n1, n2 and n3`. */
export function listed(names: readonly string[]): string {
  const last = names.at(-1) ?? '';
  return names.length < 2 ? last : `${names.slice(0, -1).join(', ')} and ${last}`;
}

/**
 * Describes the change that a joint phase makes, such as `n4 becomes a voter, and n2 stops voting`.
 * Returns an empty string outside a joint phase.
 */
export function jointText({ voters, outgoing = voters }: MemberLists): string {
  const [coming, going] = [without(voters, outgoing), without(outgoing, voters)];
  const say = (names: readonly string[], one: string, many: string): string[] => {
    return names.length === 0 ? [] : [`${listed(names)} ${names.length === 1 ? one : many}`];
  };
  return [
    ...say(coming, 'becomes a voter', 'become voters'),
    ...say(going, 'stops voting', 'stop voting'),
  ].join(', and ');
}

function voterTexts(before: MemberLists, after: MemberLists): string[] {
  const { voters, outgoing } = after;
  if (outgoing !== undefined) {
    const text = jointText(after);
    return text === jointText(before) ? [] : [`Joint consensus started: ${text}`];
  }
  const now = `${listed(voters)} ${voters.length === 1 ? 'is the only voter' : 'are the voters'}`;
  // The voters can change without a recorded joint phase, if that phase was too short to be
  // observed.
  if (before.outgoing === undefined) return isSame(before.voters, voters) ? [] : [now];
  const how = isSame(before.outgoing, voters) ? 'was rolled back' : 'ended';
  return [`Joint consensus ${how}: ${now}`];
}

function without(names: readonly string[], others: readonly string[]): string[] {
  return names.filter((name) => !others.includes(name));
}

function isSame(names: readonly string[], others: readonly string[]): boolean {
  return names.length === others.length && without(names, others).length === 0;
}
