/**
 * Converts a network fault (a partition, a link fault or a rule) from the form that a user writes
 * into the form that the network installs. Live and simulated clusters both use it.
 *
 * It replaces roles such as `'leader'` with the nodes that have them right now, replaces `Client`
 * objects with their ids, and rejects a fault that could have no effect.
 */

import { isRecord } from '../../base/options/fields.ts';
import { checkOption } from '../../base/options/options.ts';
import type { Prng } from '../../base/prng.ts';
import type { Participants } from '../../network/coverage.ts';
import type { Link } from '../../network/link.ts';
import { cutLinks, type PartitionShape } from '../../network/partition.ts';
import type { Direction, Ends, LinkOptions, Rule } from '../../network/rule.ts';
import { isRole, resolve, type Selector, type SelectorContext } from '../../network/selector.ts';
import { type WithClients, withIds } from './client-objects.ts';
import { checkCut, checkLinkScope, checkRuleScope } from './fault-scope.ts';

/**
 * Accessors for the current state of the cluster, which are called each time a fault is resolved.
 */
export interface FaultResolverParts {
  readonly nodes: () => readonly string[];
  /** The nodes that have no vote. Default: none. */
  readonly learners?: () => readonly string[];
  readonly clients: () => readonly string[];
  readonly leaderId: () => string | undefined;
  /**
   * Returns the unique lease owner name of the open client with this id, or `undefined` if there is
   * none.
   */
  readonly ownerOf: (id: string) => string | undefined;
  /** Picks the nodes for roles that are chosen at random. */
  readonly prng: Prng;
}

export class FaultResolver {
  readonly #parts: FaultResolverParts;

  constructor(parts: FaultResolverParts) {
    this.#parts = parts;
  }

  /**
   * Returns the nodes that a selector refers to. Pass `leaderId` to use a leader that the caller
   * has just observed.
   */
  nodes(who: Selector, leaderId?: string): string[] {
    return resolve(who, { ...this.#context, ...(leaderId !== undefined && { leaderId }) });
  }

  partition(given: WithClients<PartitionShape>): { shape: PartitionShape; links: Link[] } {
    const shape = this.#withIds<PartitionShape>('partition', given);
    const accept = (): Link[] =>
      cutLinks(shape, { ...this.#context, clients: this.#parts.clients() });
    const links = checkOption({ expected: "an object with a 'kind'", accept }, 'partition', shape);
    checkCut(shape, links, this.#parts.nodes().length);
    return { shape, links };
  }

  link(given: WithClients<LinkOptions>): LinkOptions {
    const options = this.#withoutRoles('link', this.#withIds<LinkOptions>('link', given));
    checkLinkScope(options, this.#ends);
    return options;
  }

  rule(given: WithClients<Rule>): Rule {
    const rule = this.#withoutRoles('rule', this.#withIds<Rule>('rule', given));
    checkRuleScope(rule, this.#ends);
    return rule;
  }

  get #context(): SelectorContext {
    const { nodes, learners, leaderId, prng } = this.#parts;
    return { nodes: nodes(), learners: learners?.() ?? [], leaderId: leaderId(), prng };
  }

  get #ends(): Participants {
    return { nodes: new Set(this.#parts.nodes()), clients: new Set(this.#parts.clients()) };
  }

  #withIds<T>(name: string, given: WithClients<T>): T {
    const accept = (): { readonly value: T } => ({
      value: withIds(given, this.#parts.ownerOf) as T,
    });
    return checkOption({ expected: 'an options object', accept }, name, given).value;
  }

  /** Replaces the roles in a rule with the nodes that currently have them. */
  #withoutRoles<T extends Pick<Rule, 'between'>>(name: string, given: T): T {
    const accept = (rule: unknown): T => this.#resolveRoles(rule as T);
    return checkOption({ expected: 'an options object', accept }, name, given);
  }

  #resolveRoles<T extends Pick<Rule, 'between'>>(rule: T): T {
    const between = rule?.between;
    if (!isDirection(between)) return rule;
    const { from, to } = between;
    return {
      ...rule,
      between: {
        ...between,
        ...(from === undefined ? {} : { from: this.#endsOf(from) }),
        ...(to === undefined ? {} : { to: this.#endsOf(to) }),
      },
    };
  }

  #endsOf(ends: Ends): Ends {
    const list = typeof ends === 'string' ? [ends] : ends;
    if (!Array.isArray(list) || !list.some(isRole)) return ends;
    const ids = list.flatMap((end) => (isRole(end) ? this.nodes(end) : [end]));
    // Only a single-node cluster has no followers, and there `'nodes'` matches no link either.
    return ids.length > 0 ? ids : 'nodes';
  }
}

function isDirection(between: Rule['between']): between is Direction {
  return isRecord(between);
}
