/**
 * Network partition shapes for fault injection, named as in Jepsen. Each shape is a pure function
 * from a list of nodes to the one-way links that the partition cuts. Links that are not in the
 * result keep working.
 *
 * `cutLinks` is the entry point: it validates a `PartitionShape`, resolves roles such as 'leader',
 * and makes random choices with the context's generator. The functions for individual shapes are
 * not random. Where a shape leaves a choice, the order of the nodes decides, so shuffle the nodes
 * first to randomize it.
 */

import { assertNever } from '../base/errors.ts';
import { checkOption, listOf, optional, optionError, variants } from '../base/options/options.ts';
import { majorityOf, minorityOf } from '../raft/quorum.ts';
import { type Link, linkOption } from './link.ts';
import {
  resolve,
  resolveEndpoints,
  type Selector,
  type SelectorContext,
  selectorOption,
} from './selector.ts';

/**
 * The argument of `cluster.partition`, which describes the network links to cut. It is an object
 * whose `kind` selects the pattern, such as `{ kind: 'halves' }`.
 */
export type PartitionShape =
  /**
   * Splits the nodes into groups that cannot reach each other. If only one group is given, it is
   * cut off from all other nodes.
   */
  | { readonly kind: 'symmetric'; readonly groups: readonly Selector[] }
  /**
   * Blocks messages from the `from` nodes to the `to` nodes, but not the other way. If you omit
   * `from`, it defaults to all nodes that are not in `to`, and vice versa.
   */
  | { readonly kind: 'one-way'; readonly from?: Selector; readonly to?: Selector }
  /** Cuts each of the selected nodes off from every other node. */
  | { readonly kind: 'isolate'; readonly nodes: Selector }
  /**
   * Splits the nodes into two random halves. With an even number of nodes, neither half has a
   * majority.
   */
  | { readonly kind: 'halves' }
  /** Cuts a minority of the nodes off from the rest: the given `minority`, or a random one. */
  | { readonly kind: 'majority-minority'; readonly minority?: Selector }
  /**
   * Splits the nodes into two random halves that cannot reach each other. One node, `bridge`, stays
   * connected to both halves. If you omit `bridge`, a random node is chosen.
   */
  | { readonly kind: 'bridge'; readonly bridge?: Selector }
  /**
   * Cuts links so that each node can still reach a majority of the nodes, but no two nodes reach
   * the same majority.
   */
  | { readonly kind: 'majorities-ring' }
  /** Cuts exactly the listed links, each in one direction. */
  | { readonly kind: 'links'; readonly links: readonly Link[] };

const someNodes = optional(selectorOption);

const shapeOption = variants<PartitionShape>({
  symmetric: { groups: listOf(selectorOption, 'groups') },
  'one-way': { from: someNodes, to: someNodes },
  isolate: { nodes: selectorOption },
  halves: {},
  'majority-minority': { minority: someNodes },
  bridge: { bridge: someNodes },
  'majorities-ring': {},
  links: { links: listOf(linkOption, 'links') },
});

/**
 * Returns the links that a shape cuts, given the current nodes and leader.
 *
 * Throws the same errors as `resolve`, and `RAFT_INVALID_OPTION` if there are too few nodes for the
 * shape.
 */
export function cutLinks(given: PartitionShape, context: SelectorContext): Link[] {
  const clients = new Set(context.clients);
  const links = linksOf(checkOption(shapeOption, 'partition', given), context);
  // Clients do not talk to each other.
  return links.filter(
    ({ source, destination }) => !clients.has(source) || !clients.has(destination),
  );
}

function linksOf(shape: PartitionShape, context: SelectorContext): Link[] {
  const { nodes, prng } = context;
  switch (shape.kind) {
    case 'symmetric': {
      const groups = shape.groups.map((group) => resolveEndpoints(group, context));
      const [only] = groups;
      return symmetric(groups.length === 1 && only ? [only, without(nodes, only)] : groups);
    }
    case 'one-way': {
      const from = shape.from === undefined ? undefined : resolveEndpoints(shape.from, context);
      const to = shape.to === undefined ? undefined : resolveEndpoints(shape.to, context);
      if (from === undefined && to === undefined) {
        throw optionError('partition', "A one-way partition needs 'from', 'to' or both.");
      }
      return linksBetween(from ?? without(nodes, to), to ?? without(nodes, from));
    }
    case 'isolate':
      return isolate(nodes, resolveEndpoints(shape.nodes, context));
    case 'halves':
      return halves(prng.shuffle(nodes));
    case 'majority-minority': {
      const minority = resolveEndpoints(shape.minority ?? 'minority', context);
      return majorityMinority(nodes, minority);
    }
    case 'bridge': {
      const [first, ...more] = resolve(shape.bridge ?? 'random', context);
      if (more.length > 0)
        throw optionError(
          'partition.bridge',
          `'partition.bridge' must select exactly one node, but it selects ${more.length + 1}.`,
        );
      return bridge(prng.shuffle(nodes), first);
    }
    case 'majorities-ring':
      return majoritiesRing(prng.shuffle(nodes));
    case 'links':
      return [...shape.links];
    default:
      return assertNever(shape);
  }
}

/**
 * Cuts every link between different groups, in both directions. Nodes in no group keep all their
 * links. A node in two groups is cut off from the other members of both.
 */
export function symmetric(groups: readonly (readonly string[])[]): Link[] {
  const cut = new LinkSet();
  for (const [position, group] of groups.entries()) {
    for (const other of groups.slice(position + 1)) {
      cut.addBoth(group, other);
    }
  }
  return cut.links;
}

/** The links from one group to another, but not those in the opposite direction. */
export function linksBetween(from: readonly string[], to: readonly string[]): Link[] {
  const links = new LinkSet();
  links.add(from, to);
  return links.links;
}

/** Cuts all links of each node in `isolated`, including the links among those nodes. */
export function isolate(nodes: readonly string[], isolated: readonly string[]): Link[] {
  const cut = new LinkSet();
  cut.addBoth(isolated, nodes);
  return cut.links;
}

/** Cuts the first half of the nodes off from the second. The first half is the smaller one. */
export function halves(nodes: readonly string[]): Link[] {
  return symmetric(bisect(nodes));
}

/** Cuts a minority off. Throws `RAFT_INVALID_OPTION` if the rest has no majority. */
function majorityMinority(nodes: readonly string[], minority: readonly string[]): Link[] {
  const sizeMax = minorityOf(nodes.length);
  const size = minority.filter((id) => nodes.includes(id)).length;
  if (size === 0 || size > sizeMax) {
    const allowed =
      sizeMax === 0
        ? 'A cluster this small has no minority.'
        : `To form a minority, select ${sizeMax === 1 ? 'exactly 1 node' : `1 to ${sizeMax} nodes`}.`;
    const message = `'partition.minority' selects ${size} of ${nodes.length} nodes. ${allowed}`;
    throw optionError('partition.minority', message);
  }
  return symmetric([minority, without(nodes, minority)]);
}

/**
 * Cuts the network in half, except for the `middle` node, which keeps all its links. `middle`
 * defaults to the first node of the second half. With fewer than 3 nodes there is nothing to cut.
 */
export function bridge(nodes: readonly string[], middle?: string): Link[] {
  const centre = middle ?? bisect(nodes)[1][0];
  return halves(nodes.filter((id) => id !== centre));
}

/**
 * Leaves each node connected, in both directions, to a bare majority only (counting itself), such
 * that no two nodes see the same majority. If both the number of nodes and the number of neighbours
 * per node are odd, as with 3 or 7 nodes, one node gets an extra neighbour.
 *
 * Jepsen's ring cuts some links in one direction only when the majority size is even. This version
 * instead keeps the Harary graph H(m-1, n) for n nodes and a majority of m, whose links work in
 * both directions: neighbours on the ring, plus spokes across it when m is even. With two nodes or
 * fewer, nothing is cut.
 *
 *           n1            5 nodes: each reaches its two neighbours
 *          /  \
 *        n5    n2
 *         |     |
 *        n4 -- n3
 */
export function majoritiesRing(nodes: readonly string[]): Link[] {
  const count = nodes.length;
  const neighbours = majorityOf(count) - 1;
  const reach = Math.floor(neighbours / 2);
  const kept = new LinkSet();
  const keep = (position: number, distance: number): void => {
    kept.addBoth([at(nodes, position)], [at(nodes, position + distance)]);
  };
  for (let position = 0; position < count; position++) {
    for (let distance = 1; distance <= reach; distance++) keep(position, distance);
  }
  if (neighbours % 2 === 1) {
    // An even count has count / 2 spokes. An odd count is rounded up, so one node gets two spokes.
    const across = Math.floor(count / 2);
    for (let position = 0; position < Math.ceil(count / 2); position++) keep(position, across);
  }
  return linksBetween(nodes, nodes).filter((link) => !kept.has(link));
}

/** An insertion-ordered set of links that ignores links from a node to itself. */
export class LinkSet {
  readonly links: Link[] = [];
  readonly #destinations = new Map<string, Set<string>>();

  add(sources: readonly string[], destinations: readonly string[]): void {
    for (const source of sources) {
      for (const destination of destinations) this.#addOne({ source, destination });
    }
  }

  addBoth(some: readonly string[], others: readonly string[]): void {
    this.add(some, others);
    this.add(others, some);
  }

  has({ source, destination }: Link): boolean {
    return this.#destinations.get(source)?.has(destination) === true;
  }

  #addOne(link: Link): void {
    if (link.source === link.destination || this.has(link)) return;
    this.#destinations.getOrInsertComputed(link.source, () => new Set()).add(link.destination);
    this.links.push(link);
  }
}

function bisect(nodes: readonly string[]): [string[], string[]] {
  const middle = Math.floor(nodes.length / 2);
  return [nodes.slice(0, middle), nodes.slice(middle)];
}

function without(nodes: readonly string[], some: readonly string[] = []): string[] {
  return nodes.filter((id) => !some.includes(id));
}

function at(nodes: readonly string[], position: number): string {
  return nodes[position % nodes.length] as string;
}
