/**
 * Turns a fault as a user writes it into one for the network: it replaces roles and clients by ids,
 * and refuses a fault that could do nothing. Live and simulated clusters share it.
 */

import { isRecord } from '../../base/options/fields.js';
import { checkOption } from '../../base/options/options.js';
import type { Prng } from '../../base/prng.js';
import type { Participants } from '../../network/coverage.js';
import type { Link } from '../../network/link.js';
import { cutLinks, type PartitionShape } from '../../network/partition.js';
import type { Direction, Ends, LinkOptions, Rule } from '../../network/rule.js';
import { isRole, resolve, type Selector, type SelectorContext } from '../../network/selector.js';
import { type WithClients, withIds } from './client-objects.js';
import { checkCut, checkLinkScope, checkRuleScope, withPresentKinds } from './fault-scope.js';

/** The cluster as it is at the moment of each question. */
export interface FaultResolverParts {
  readonly nodes: () => readonly string[];
  /** Those of the nodes that have no vote. Default: none. */
  readonly learners?: () => readonly string[];
  readonly clients: () => readonly string[];
  readonly leaderId: () => string | undefined;
  /** The name that the leases of a client have; `undefined` if no open client has this id. */
  readonly ownerOf: (id: string) => string | undefined;
  /** Draws the nodes of random roles. */
  readonly prng: Prng;
}

export class FaultResolver {
  readonly #parts: FaultResolverParts;

  constructor(parts: FaultResolverParts) {
    this.#parts = parts;
  }

  /** The nodes that a selector means. `leaderId`: the caller has just seen it. */
  nodes(who: Selector, leaderId?: string): string[] {
    return resolve(who, { ...this.#context, ...(leaderId !== undefined && { leaderId }) });
  }

  partition(given: WithClients<PartitionShape>): { shape: PartitionShape; links: Link[] } {
    const shape = this.#withIds<PartitionShape>('partition', given);
    const accept = (): Link[] =>
      cutLinks(shape, { ...this.#context, clients: this.#parts.clients() });
    const links = checkOption({ expected: 'an object with a kind', accept }, 'partition', shape);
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
    return checkOption({ expected: 'an object with options', accept }, name, given).value;
  }

  /** Replaces roles in a rule by the nodes that have them now. */
  #withoutRoles<T extends Pick<Rule, 'between' | 'kinds'>>(name: string, given: T): T {
    const accept = (rule: unknown): T => withPresentKinds(this.#resolveRoles(rule as T));
    return checkOption({ expected: 'an object with options', accept }, name, given);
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
    // A single node has no followers, and no link to another node either.
    return ids.length > 0 ? ids : 'nodes';
  }
}

function isDirection(between: Rule['between']): between is Direction {
  return isRecord(between);
}
