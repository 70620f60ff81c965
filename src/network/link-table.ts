/**
 * The ends of a network, and the state of each link between them.
 *
 * The rules of a link, and whether it is cut, are computed at the first question after a change. So
 * a frame costs two look-ups, however many rules other links have.
 */

import { checkOption, invalidValue, text } from '../options/options.js';
import type { ActivePartition, PartitionMode } from './installed.js';
import type { Link, TrafficCounters } from './link.js';
import { addCounters, createCounters } from './link.js';
import type { LinkOrder } from './pending.js';
import type { Participants } from './rule.js';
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
  readonly lanes: WeakMap<ActiveRule, RuleLane>;
  /** The revision of the table for which `rules` and `cut` were computed. */
  revision: number;
}

/** The installed rules and partitions. */
export interface Faults {
  readonly rules: ReadonlySet<ActiveRule>;
  readonly partitions: ReadonlySet<ActivePartition>;
}

/** The ends of a network and the links between them. */
export class LinkTable implements Participants {
  readonly nodes: Set<string> = new Set();
  readonly clients: Set<string> = new Set();
  /** The counts of links whose ends are gone. */
  readonly retired: TrafficCounters = createCounters();
  readonly #faults: Faults;
  readonly #links = new Map<string, Map<string, LinkState>>();
  #revision = 0;

  constructor(faults: Faults) {
    this.#faults = faults;
  }

  /** Adds a node or a client. Throws `RAFT_INVALID_OPTION` if the id is taken or empty. */
  addEnd(id: string, group: 'nodes' | 'clients'): void {
    checkOption(text('an id'), `network.${group}`, id);
    if (this.nodes.has(id) || this.clients.has(id)) {
      throw invalidValue(`network.${group}`, id, 'an id that is not there yet');
    }
    this[group].add(id);
  }

  /** Forgets an end and its links, but keeps their counts. False if there is no such end. */
  removeEnd(id: string): boolean {
    if (!this.nodes.delete(id) && !this.clients.delete(id)) return false;
    for (const link of this.known()) {
      if (link.source !== id && link.destination !== id) continue;
      addCounters(this.retired, link.counters);
      this.#links.get(link.source)?.delete(link.destination);
    }
    this.#links.delete(id);
    return true;
  }

  /** One link; `undefined` if one of its ends does not exist. */
  of(source: string, destination: string): LinkState | undefined {
    const link = this.#links.get(source)?.get(destination) ?? this.#create(source, destination);
    if (link !== undefined && link.revision !== this.#revision) this.#refresh(link);
    return link;
  }

  /** The links that were asked for so far. */
  *known(): Generator<LinkState> {
    for (const links of this.#links.values()) yield* links.values();
  }

  /** Every link between two nodes, or between a node and a client. */
  *all(): Generator<Link> {
    const ends = [...this.nodes, ...this.clients];
    for (const source of ends) {
      for (const destination of this.nodes.has(source) ? ends : this.nodes) {
        if (source !== destination) yield { source, destination };
      }
    }
  }

  /** Call this when rules or partitions were added, removed or used up. */
  invalidate(): void {
    this.#revision += 1;
  }

  #create(source: string, destination: string): LinkState | undefined {
    if (!this.#has(source) || !this.#has(destination)) return undefined;
    const link: LinkState = {
      source,
      destination,
      counters: createCounters(),
      tailMs: Number.NEGATIVE_INFINITY,
      scheduled: 0,
      held: 0,
      rules: [],
      cut: undefined,
      lanes: new WeakMap(),
      revision: -1,
    };
    const links = this.#links.get(source);
    if (links === undefined) this.#links.set(source, new Map([[destination, link]]));
    else links.set(destination, link);
    return link;
  }

  #refresh(link: LinkState): void {
    const { source, destination } = link;
    link.revision = this.#revision;
    // What a node sends to itself does not touch the network.
    if (source === destination) return;
    const rules = [...this.#faults.rules].filter((rule) => {
      return !isSpent(rule) && rule.covers(source, destination);
    });
    link.rules = rules.map((rule) => ({ rule, lane: laneOf(link, rule) }));
    link.cut = undefined;
    for (const partition of this.#faults.partitions) {
      // A frame that one partition would hold and another drops is dropped.
      if (link.cut !== 'drop' && partition.covers(source, destination)) link.cut = partition.mode;
    }
  }

  #has(id: string): boolean {
    return this.nodes.has(id) || this.clients.has(id);
  }
}

function laneOf(link: LinkState, rule: ActiveRule): RuleLane {
  const known = link.lanes.get(rule);
  if (known !== undefined) return known;
  const lane = createLane(rule, link.source, link.destination);
  link.lanes.set(rule, lane);
  return lane;
}
