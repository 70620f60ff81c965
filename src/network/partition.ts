/**
 * Partitions: from a list of nodes to the links that are cut, as pure functions with Jepsen's
 * names.
 *
 * Links that are not in the list stay whole. Where a shape leaves a choice, the order of the nodes
 * decides. For a random choice, shuffle them first, or give `cutLinks` a context.
 */

import { assertNever } from '../base/errors.js';
import { checkOption, invalidOption, listOf, optional, variants } from '../base/options/options.js';
import { majorityOf, minorityOf } from '../raft/quorum.js';
import { type Link, linkOption } from './link.js';
import {
  resolve,
  resolveEnds,
  type Selector,
  type SelectorContext,
  selectorOption,
} from './selector.js';

/** The shape of a network partition. */
export type PartitionShape =
  /** Groups that cannot reach each other. One group alone is cut off from all other nodes. */
  | { readonly kind: 'symmetric'; readonly groups: readonly Selector[] }
  /** `to` hears nothing from `from`. The default of each is all other nodes. */
  | { readonly kind: 'one-way'; readonly from?: Selector; readonly to?: Selector }
  /** Each of these nodes is alone. */
  | { readonly kind: 'isolate'; readonly nodes: Selector }
  /** Two random halves, the smaller one first. Neither half of an even number has a majority. */
  | { readonly kind: 'halves' }
  /** A minority is cut off: this one, or a random one. */
  | { readonly kind: 'majority-minority'; readonly minority?: Selector }
  /** Two random halves, and one node (this one, or a random one) that hears both. */
  | { readonly kind: 'bridge'; readonly bridge?: Selector }
  /** Every node hears a majority, and no two nodes the same one. */
  | { readonly kind: 'majorities-ring' }
  /** Exactly these links, each in one direction. */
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
 * The links that a shape cuts right now.
 *
 * Throws what `resolve` throws, and `RAFT_INVALID_OPTION` for a shape that needs more nodes.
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
      const groups = shape.groups.map((group) => resolveEnds(group, context));
      const [only] = groups;
      return symmetric(groups.length === 1 && only ? [only, without(nodes, only)] : groups);
    }
    case 'one-way': {
      const from = shape.from === undefined ? undefined : resolveEnds(shape.from, context);
      const to = shape.to === undefined ? undefined : resolveEnds(shape.to, context);
      if (from === undefined && to === undefined) {
        throw invalidOption('partition', 'has neither from nor to', 'at least one of them');
      }
      return linksBetween(from ?? without(nodes, to), to ?? without(nodes, from));
    }
    case 'isolate':
      return isolate(nodes, resolveEnds(shape.nodes, context));
    case 'halves':
      return halves(prng.shuffle(nodes));
    case 'majority-minority': {
      const minority = resolveEnds(shape.minority ?? 'minority', context);
      return majorityMinority(nodes, minority);
    }
    case 'bridge': {
      const [first, ...more] = resolve(shape.bridge ?? 'random', context);
      if (more.length > 0) throw invalidOption('partition.bridge', 'names several nodes', 'one');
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
 * Cuts every link between two groups, both ways. Nodes in no group keep all their links; a node in
 * two groups is cut off from the other members of both.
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

/** Cuts all links of each node in `lonely`, also those among them. */
export function isolate(nodes: readonly string[], lonely: readonly string[]): Link[] {
  const cut = new LinkSet();
  cut.addBoth(lonely, nodes);
  return cut.links;
}

/** Cuts between the first half of the nodes, the smaller one, and the second. */
export function halves(nodes: readonly string[]): Link[] {
  return symmetric(bisect(nodes));
}

/** Cuts a minority off. Throws `RAFT_INVALID_OPTION` if the rest has no majority. */
function majorityMinority(nodes: readonly string[], minority: readonly string[]): Link[] {
  const sizeMax = minorityOf(nodes.length);
  const size = minority.filter((id) => nodes.includes(id)).length;
  if (size === 0 || size > sizeMax) {
    const found = `is ${size} of ${nodes.length} nodes`;
    throw invalidOption('partition.minority', found, `1 to ${sizeMax}`);
  }
  return symmetric([minority, without(nodes, minority)]);
}

/**
 * Cuts the network in half, except for one node in the middle, which keeps all its links. Default:
 * the first node of the second half. With fewer than 3 nodes there is nothing to cut.
 */
export function bridge(nodes: readonly string[], middle?: string): Link[] {
  const centre = middle ?? bisect(nodes)[1][0];
  return halves(nodes.filter((id) => id !== centre));
}

/**
 * Leaves every node links to a bare majority only (itself included), in both directions, and no two
 * nodes the same majority. If both the number of nodes and that of its neighbours are odd, as for 3
 * and 7 nodes, one node hears one more.
 *
 * Jepsen's ring cuts one way only where a majority is even; this one is the Harary graph H(m-1, n),
 * whose links work in both directions: neighbours on the ring, and spokes across where the majority
 * is even. Two nodes or fewer stay whole.
 *
 *       n1            5 nodes: each hears its two neighbours
 *      /  \
 *    n5    n2
 *     |     |
 *    n4 -- n3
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
    // An even count has count / 2 spokes; an odd one needs half a spoke more, so one node gets two.
    const across = Math.floor(count / 2);
    for (let position = 0; position < Math.ceil(count / 2); position++) keep(position, across);
  }
  return linksBetween(nodes, nodes).filter((link) => !kept.has(link));
}

/** A set of links in the order in which they were added, without links from a node to itself. */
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
    const known = this.#destinations.get(link.source) ?? new Set<string>();
    this.#destinations.set(link.source, known.add(link.destination));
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
