/**
 * Selectors name the nodes that an injected fault targets, either by id or by role, such as
 * 'leader' or 'minority without the leader'. `resolve` turns a selector into node ids. Roles are
 * resolved when the fault is applied, not when it is written, so they refer to the leader at that
 * moment.
 */

import { RaftError } from '../base/errors.ts';
import { checkOption, type Option, optionError, unknownNode } from '../base/options/options.ts';
import { Prng } from '../base/prng.ts';
import { majorityOf, minorityOf } from '../raft/quorum.ts';

/**
 * Selects the nodes that a method such as `cluster.crash` acts on. Pass a node id, a role such as
 * 'leader', 'followers', 'majority' or 'minority', or a list that mixes both. If a node has the
 * same name as a role, the name refers to the node.
 *
 * 'majority' selects the smallest possible majority, and 'minority' the largest possible minority:
 * 3 and 2 of 5 nodes, or 3 and 1 of 4. Their members are chosen at random, and only from the
 * voters. 'followers' are all nodes except the leader, or all nodes while no leader is known.
 */
export type Selector = SelectorRole | (string & {}) | readonly (SelectorRole | (string & {}))[];

/** All roles. */
export const roles = [
  'all',
  'leader',
  'followers',
  'random',
  'random follower',
  'majority',
  'minority',
  'majority with the leader',
  'majority without the leader',
  'minority with the leader',
  'minority without the leader',
] as const;

/**
 * A role, such as 'leader' or 'minority', that selects nodes for a method such as `cluster.crash`.
 * The role is resolved to specific nodes at the moment when the fault is injected.
 */
export type SelectorRole = (typeof roles)[number];

/**
 * The validator for a selector's syntax. Whether its nodes exist is checked when it is resolved.
 */
export const selectorOption: Option<Selector> = {
  expected: "a node id, a role such as 'leader', or a list of these",
  accept: (who) => {
    const isList = Array.isArray(who) && [...who].every((one) => typeof one === 'string');
    return isList || typeof who === 'string' ? who : undefined;
  },
};

/** The state of the cluster against which a selector is resolved. */
export interface SelectorContext {
  /** The ids of all nodes, in order. */
  readonly nodes: readonly string[];
  /** The non-voting nodes among `nodes`. Default: none. */
  readonly learners?: readonly string[];
  /** The clients that a partition may name. Default: none. */
  readonly clients?: readonly string[];
  /** The leader, if one is known. */
  readonly leaderId?: string | undefined;
  /** The source of randomness for roles such as 'random' and 'minority'. */
  readonly prng: Prng;
}

/**
 * Returns the nodes that a selector currently refers to, without duplicates and in the order of
 * `nodes`.
 *
 * Throws `RAFT_UNKNOWN_NODE` for a name that is neither a role nor a node, `RAFT_NO_LEADER` if the
 * leader is needed but unknown, and `RAFT_INVALID_OPTION` if there are too few nodes, as with a
 * minority of a two-node cluster.
 */
export function resolve(selector: Selector, context: SelectorContext): string[] {
  const who = checkOption(selectorOption, 'selector', selector);
  const list = typeof who === 'string' ? [who] : who;
  const selected = new Set<string>();
  for (const one of list) {
    for (const id of resolveOne(one, context)) selected.add(id);
  }
  return context.nodes.filter((id) => selected.has(id));
}

/** Like `resolve`, but the selector may also name clients, which are listed after the nodes. */
export function resolveEndpoints(selector: Selector, context: SelectorContext): string[] {
  const { nodes, clients = [] } = context;
  const names = [checkOption(selectorOption, 'selector', selector)].flat();
  const others = names.filter((name) => !clients.includes(name));
  const unknownName = others.find((name) => !nodes.includes(name) && !isRole(name));
  if (unknownName !== undefined) throw unknownNode(unknownName, [...nodes, ...clients, ...roles]);
  return [...resolve(others, context), ...clients.filter((id) => names.includes(id))];
}

/**
 * Whether resolving a selector requires a known leader. This consumes none of the caller's random
 * numbers, and throws for an invalid selector as `resolve` does.
 */
export function needsLeader(selector: Selector, nodes: readonly string[]): boolean {
  resolve(selector, { nodes, leaderId: nodes[0], prng: new Prng(0) });
  return [selector].flat().some((one) => one.endsWith('leader') && !nodes.includes(one));
}

function resolveOne(one: string, context: SelectorContext): readonly string[] {
  const { nodes, prng } = context;
  if (nodes.includes(one)) return [one];
  if (!isRole(one)) throw unknownNode(one, [...nodes, ...roles]);
  switch (one) {
    case 'all':
      return nodes;
    case 'leader':
      return [leaderOf(context, one)];
    case 'followers':
      return followersOf(context);
    case 'random':
      return draw(nodes, 1, one, prng);
    case 'random follower':
      return draw(followersOf(context), 1, one, prng);
    default: {
      const sizeOf = one.startsWith('majority') ? majorityOf : minorityOf;
      const voters = { ...context, nodes: nodes.filter((id) => !context.learners?.includes(id)) };
      const size = sizeOf(voters.nodes.length);
      if (one.endsWith('with the leader')) return drawWithLeader(size, one, voters);
      if (!one.endsWith('without the leader')) return draw(voters.nodes, size, one, prng);
      // Throws if no leader is known.
      leaderOf(context, one);
      return draw(followersOf(voters), size, one, prng);
    }
  }
}

function drawWithLeader(count: number, role: SelectorRole, context: SelectorContext): string[] {
  const leaderId = leaderOf(context, role);
  if (count === 0) throw tooFew(role, context.nodes.length);
  return [leaderId, ...context.prng.shuffle(followersOf(context)).slice(0, count - 1)];
}

function draw(nodes: readonly string[], count: number, role: SelectorRole, prng: Prng): string[] {
  if (count === 0 || count > nodes.length) throw tooFew(role, nodes.length);
  return prng.shuffle(nodes).slice(0, count);
}

function leaderOf(context: SelectorContext, role: SelectorRole): string {
  const { leaderId, nodes } = context;
  if (leaderId === undefined) {
    throw new RaftError(
      'RAFT_NO_LEADER',
      `Cannot select '${role}', because the cluster has no known leader. Wait for an election ` +
        'and try again.',
    );
  }
  if (!nodes.includes(leaderId)) throw unknownNode(leaderId, nodes);
  return leaderId;
}

function followersOf(context: SelectorContext): string[] {
  return context.nodes.filter((id) => id !== context.leaderId);
}

function tooFew(role: SelectorRole, count: number): RaftError {
  return optionError(
    'selector',
    `Cannot select '${role}': there are too few nodes to choose from (${count}). Use a larger ` +
      'cluster or a different selector.',
  );
}

/** Whether a word is a role. A node may have the same name. */
export function isRole(word: string): word is SelectorRole {
  return roles.some((role) => role === word);
}
