/**
 * Describes which links a network fault (a rule or a partition) applies to.
 *
 * A link is one direction between two endpoints, and an endpoint is a node or a client. This file
 * validates the user's `between` option into a `Coverage`, and `covers` tests a link against it.
 * Groups such as 'nodes' are expanded on each test, so they include endpoints that were added after
 * the fault was installed.
 */

import {
  flag,
  group,
  listOf,
  type Option,
  optionError,
  text,
  unknownNode,
} from '../base/options/options.ts';
import { type Link, linkOption } from './link.ts';

/**
 * The current endpoints, which the groups 'nodes' and 'clients' and explicit ids refer to. The sets
 * may change while a rule is installed.
 */
export interface Participants {
  readonly nodes: ReadonlySet<string>;
  readonly clients: ReadonlySet<string>;
}

/** A validated `Between`: either a direction between two sets of endpoints, or explicit links. */
export type Coverage = CheckedDirection | { readonly destinations: DestinationsBySource };

interface CheckedDirection {
  readonly from: CheckedEnds;
  readonly to: CheckedEnds;
  readonly bothWays: boolean;
}

type CheckedEnds = 'nodes' | 'clients' | 'everyone' | readonly string[];
type DestinationsBySource = ReadonlyMap<string, ReadonlySet<string>>;

/** Whether `link` is one of the links that `coverage` describes. */
export function covers(coverage: Coverage, link: Link, participants: Participants): boolean {
  const { source, destination } = link;
  if ('destinations' in coverage)
    return coverage.destinations.get(source)?.has(destination) === true;
  const has = (ends: CheckedEnds, end: string): boolean =>
    typeof ends === 'string'
      ? ends === 'everyone' || participants[ends].has(end)
      : ends.includes(end);
  const { from, to, bothWays } = coverage;
  if (has(from, source) && has(to, destination)) return true;
  return bothWays && has(from, destination) && has(to, source);
}

/** The validator for a rule's `between` option. Ids are checked against `participants`. */
export function betweenIn(participants: Participants): Option<Coverage> {
  const ends = endsIn(participants);
  const direction = group<CheckedDirection>({ from: ends, to: ends, bothWays: flag(false) });
  const links = linksIn(participants);
  return {
    expected: "'nodes', 'everyone', a list of links, or an object with 'from' and 'to'",
    accept: (between = 'nodes', name) => {
      if (Array.isArray(between)) return links.accept(between, name);
      const isGroup = between === 'nodes' || between === 'everyone';
      return direction.accept(isGroup ? { from: between, to: between } : between, name);
    },
  };
}

/**
 * The validator for an explicit list of links. An unknown endpoint is rejected with
 * `RAFT_UNKNOWN_NODE`. A link from an endpoint to itself, which never crosses the network, is
 * rejected with `RAFT_INVALID_OPTION`.
 */
export function linksIn(participants: Participants): Option<Coverage> {
  const list = listOf(linkOption, 'links');
  return {
    expected: list.expected,
    accept: (value, name) => {
      const links = list.accept(value, name);
      if (links === undefined) return undefined;
      const destinations = new Map<string, Set<string>>();
      for (const { source, destination } of links) {
        checkEndpoint(source, participants);
        checkEndpoint(destination, participants);
        if (source === destination) {
          throw optionError(
            name,
            `'${name}' contains a link from ${source} to itself. A link's source and ` +
              'destination must differ.',
          );
        }
        destinations.getOrInsertComputed(source, () => new Set()).add(destination);
      }
      return { destinations };
    },
  };
}

function endsIn(participants: Participants): Option<CheckedEnds> {
  const list = listOf(text('a node or client id'), 'node or client ids');
  return {
    expected: "'nodes', 'clients', 'everyone', an id, or a list of ids",
    accept: (ends = 'nodes', name) => {
      if (ends === 'everyone' || ends === 'nodes' || ends === 'clients') return ends;
      const ids = list.accept(typeof ends === 'string' ? [ends] : ends, name);
      if (ids === undefined) return undefined;
      for (const end of ids) checkEndpoint(end, participants);
      return ids;
    },
  };
}

function checkEndpoint(end: string, participants: Participants): void {
  if (participants.nodes.has(end) || participants.clients.has(end)) return;
  throw unknownNode(end, [...participants.nodes, ...participants.clients]);
}
