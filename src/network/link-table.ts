/**
 * The network model's table of endpoints (nodes and clients), installed faults, and per-link state.
 * A link is one direction between two endpoints. `Network` consults the table for every frame to
 * find the rules that apply to its link, and whether a partition cuts the link.
 *
 * Link state is created on first use and cached. Changing the faults only increments the table's
 * `revision`, and each link is recomputed the next time it is looked up. A frame therefore costs
 * two map lookups, no matter how many rules apply to other links.
 */

import { checkOption, describe, optionError, text } from '../base/options/options.ts';
import { covers } from './coverage.ts';
import type { ActivePartition, PartitionMode } from './installed.ts';
import type { Link, TrafficCounters } from './link.ts';
import { addCounters, createCounters } from './link.ts';
import type { LinkOrder } from './pending.ts';
import {
  type ActiveRule,
  createRuleLinkState,
  isSpent,
  type RuleLinkState,
} from './rule-evaluation.ts';

/** A rule that applies to a link, together with the rule's state for that link. */
export interface LinkRule {
  readonly rule: ActiveRule;
  readonly lane: RuleLinkState;
}

/** The state of one link. `LinkTable.of` brings it up to date before returning it. */
export interface LinkState extends LinkOrder {
  /** The rules that apply to this link, in order of installation. */
  rules: readonly LinkRule[];
  /**
   * Whether a partition drops or holds this link's frames, or `undefined` if none cuts the link.
   */
  cut: PartitionMode | undefined;
  /** The revision of the table for which `rules` and `cut` were computed, or -1 before that. */
  revision: number;
}

/** The entire state of a table, as plain data that can be moved to another thread. */
export interface TableState {
  readonly nodes: Set<string>;
  readonly clients: Set<string>;
  /** The installed rules and partitions by fault id, in order of installation. */
  readonly rules: Map<number, ActiveRule>;
  readonly partitions: Map<number, ActivePartition>;
  /** The link states, keyed by source and then by destination. */
  readonly links: Map<string, Map<string, LinkState>>;
  /** The accumulated traffic counters of links whose endpoints were removed. */
  readonly retired: TrafficCounters;
  revision: number;
}

/** The endpoints of a network and the links between them. */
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
      throw optionError(
        `network.${group}`,
        `The network already has a node or client with the id ${describe(id)}. Use a different ` +
          'id.',
      );
    }
    this.state[group].add(id);
  }

  /**
   * Removes an endpoint and its links, and adds their counters to `retired`. Returns false if there
   * is no such endpoint.
   */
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

  /** Returns the up-to-date state of a link, or `undefined` if either endpoint does not exist. */
  of(source: string, destination: string): LinkState | undefined {
    const link =
      this.state.links.get(source)?.get(destination) ?? this.#create(source, destination);
    if (link !== undefined && link.revision !== this.state.revision) this.#refresh(link);
    return link;
  }

  /** The links that have been looked up so far. */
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

  /** Marks every link as stale. Call it when a fault is added or removed, or a rule is used up. */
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
    this.state.links.getOrInsertComputed(source, () => new Map()).set(destination, link);
    return link;
  }

  #refresh(link: LinkState): void {
    const { source, destination } = link;
    link.revision = this.state.revision;
    // Messages from a node to itself do not cross the network, so no fault applies to them.
    if (source === destination) return;
    const { state } = this;
    const known = new Map(link.rules.map((one) => [one.rule, one]));
    link.rules = [...state.rules.values()]
      .filter((rule) => !isSpent(rule) && covers(rule.between, link, state))
      .map(
        (rule) => known.get(rule) ?? { rule, lane: createRuleLinkState(rule, source, destination) },
      );
    link.cut = undefined;
    for (const partition of state.partitions.values()) {
      // If several partitions cover the link, 'drop' takes precedence over 'hold'.
      if (link.cut !== 'drop' && covers(partition.between, link, state)) link.cut = partition.mode;
    }
  }

  #has(id: string): boolean {
    return this.state.nodes.has(id) || this.state.clients.has(id);
  }
}
