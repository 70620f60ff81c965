/**
 * The ends of a network, and the state of each link between them.
 *
 * The rules of a link, and whether it is cut, are computed at the first question after a change. So
 * a frame costs two look-ups, however many rules other links have.
 */

import { checkOption, invalidValue, text } from '../base/options/options.js';
import { covers } from './coverage.js';
import type { ActivePartition, PartitionMode } from './installed.js';
import type { Link, TrafficCounters } from './link.js';
import { addCounters, createCounters } from './link.js';
import type { LinkOrder } from './pending.js';
import { type ActiveRule, createLane, isSpent, type RuleLane } from './verdict.js';

/** A rule that acts on a link, and its memory of that link. */
export interface LinkRule {
  readonly rule: ActiveRule;
  readonly lane: RuleLane;
}

/** One link, up to date. */
export interface LinkState extends LinkOrder {
  /** In order of installation. */
  rules: readonly LinkRule[];
  cut: PartitionMode | undefined;
  /** The revision of the table for which `rules` and `cut` were computed. */
  revision: number;
}

/** All that a table knows, as plain data. */
export interface TableState {
  readonly nodes: Set<string>;
  readonly clients: Set<string>;
  /** The installed faults, by their ids, in the order of installation. */
  readonly rules: Map<number, ActiveRule>;
  readonly partitions: Map<number, ActivePartition>;
  /** By source and destination. */
  readonly links: Map<string, Map<string, LinkState>>;
  /** The counts of links whose ends are gone. */
  readonly retired: TrafficCounters;
  revision: number;
}

/** The ends of a network and the links between them. */
export class LinkTable {
  state: TableState = {
    nodes: new Set(),
    clients: new Set(),
    rules: new Map(),
    partitions: new Map(),
    links: new Map(),
    retired: createCounters(),
    revision: 0,
  };

  /** Adds a node or a client. Throws `RAFT_INVALID_OPTION` if the id is taken or empty. */
  addEnd(id: string, group: 'nodes' | 'clients'): void {
    checkOption(text('an id'), `network.${group}`, id);
    if (this.state.nodes.has(id) || this.state.clients.has(id)) {
      throw invalidValue(`network.${group}`, id, 'an id that is not there yet');
    }
    this.state[group].add(id);
  }

  /** Forgets an end and its links, but keeps their counts. False if there is no such end. */
  removeEnd(id: string): boolean {
    if (!this.state.nodes.delete(id) && !this.state.clients.delete(id)) return false;
    for (const link of this.known()) {
      if (link.source !== id && link.destination !== id) continue;
      addCounters(this.state.retired, link.counters);
      this.state.links.get(link.source)?.delete(link.destination);
    }
    this.state.links.delete(id);
    return true;
  }

  /** One link; `undefined` if one of its ends does not exist. */
  of(source: string, destination: string): LinkState | undefined {
    const link =
      this.state.links.get(source)?.get(destination) ?? this.#create(source, destination);
    if (link !== undefined && link.revision !== this.state.revision) this.#refresh(link);
    return link;
  }

  /** The links that were asked for so far. */
  *known(): Generator<LinkState> {
    for (const links of this.state.links.values()) yield* links.values();
  }

  /** Every link between two nodes, or between a node and a client. */
  *all(): Generator<Link> {
    const ends = [...this.state.nodes, ...this.state.clients];
    for (const source of ends) {
      for (const destination of this.state.nodes.has(source) ? ends : this.state.nodes) {
        if (source !== destination) yield { source, destination };
      }
    }
  }

  /** Call this when rules or partitions were added, removed or used up. */
  invalidate(): void {
    this.state.revision += 1;
  }

  #create(source: string, destination: string): LinkState | undefined {
    if (!this.#has(source) || !this.#has(destination)) return undefined;
    const link: LinkState = {
      source,
      destination,
      counters: createCounters(),
      tailMs: Number.NEGATIVE_INFINITY,
      controlTailMs: Number.NEGATIVE_INFINITY,
      scheduled: 0,
      held: 0,
      rules: [],
      cut: undefined,
      revision: -1,
    };
    const links = this.state.links.get(source);
    if (links === undefined) this.state.links.set(source, new Map([[destination, link]]));
    else links.set(destination, link);
    return link;
  }

  #refresh(link: LinkState): void {
    const { source, destination } = link;
    link.revision = this.state.revision;
    // What a node sends to itself does not touch the network.
    if (source === destination) return;
    const { state } = this;
    const known = new Map(link.rules.map((one) => [one.rule, one]));
    link.rules = [...state.rules.values()]
      .filter((rule) => !isSpent(rule) && covers(rule.between, link, state))
      .map((rule) => known.get(rule) ?? { rule, lane: createLane(rule, source, destination) });
    link.cut = undefined;
    for (const partition of state.partitions.values()) {
      // A frame that one partition would hold and another drops is dropped.
      if (link.cut !== 'drop' && covers(partition.between, link, state)) link.cut = partition.mode;
    }
  }

  #has(id: string): boolean {
    return this.state.nodes.has(id) || this.state.clients.has(id);
  }
}
