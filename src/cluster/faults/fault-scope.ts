/**
 * Refuses a network fault that cannot mean what it says. A test whose fault hits nothing passes
 * without having tested anything, and a fault whose name is `undefined` would hit everything.
 */

import {
  checkOption,
  invalidOption,
  invalidValue,
  oneOf,
  unknownNode,
} from '../../base/options/options.js';
import { covers, type Participants } from '../../network/coverage.js';
import type { Link } from '../../network/link.js';
import type { PartitionShape } from '../../network/partition.js';
import type { LinkOptions, Rule } from '../../network/rule.js';
import { type CheckedRule, checkLink, checkRule } from '../../network/rule.js';
import { clientFrame } from '../../protocol/frames.js';
import { fieldsOf, frameName } from '../../replica/wire.js';

const raftKinds: readonly string[] = Object.keys(fieldsOf);

/** Nodes never send these to each other. */
const { write, read, leaderHint, lockNews: leaseUpdates, watch, hold } = clientFrame;
const clientKinds: readonly string[] = [write, read, leaderHint, leaseUpdates, watch, hold].map(
  frameName,
);

/** What `kinds` may name. */
const kindOption = oneOf([...raftKinds, ...Object.values(clientFrame).map(frameName)]);

/** The first release had this name for a kind. */
const formerKinds: ReadonlyMap<unknown, string> = new Map([['read-reply', 'part-of-reply']]);

/** The same rule, with the present names of its kinds. */
export function withPresentKinds<T extends Pick<Rule, 'kinds'>>(rule: T): T {
  const kinds = rule?.kinds;
  if (!Array.isArray(kinds) || !kinds.some((kind) => formerKinds.has(kind))) return rule;
  return { ...rule, kinds: kinds.map((kind) => formerKinds.get(kind) ?? kind) };
}

/** Throws `RAFT_INVALID_OPTION` for an empty list of nodes. */
export function refuseNobody(name: string, who: unknown): void {
  if (Array.isArray(who) && who.length === 0) throw invalidValue(name, who, 'at least one name');
}

/** Each of these options may be left out. If it is there, it must name somebody. */
function checkNames(name: string, options: object, fields: readonly string[]): void {
  for (const [field, who] of Object.entries(options).filter(([key]) => fields.includes(key))) {
    if (who === undefined || who === null) {
      throw invalidValue(`${name}.${field}`, who, `a name or a list of names, or no ${field}`);
    }
    refuseNobody(`${name}.${field}`, who);
  }
}

/** `links` are those that the shape cuts among `size` nodes. Throws `RAFT_INVALID_OPTION`. */
export function checkCut(shape: PartitionShape, links: readonly Link[], size: number): void {
  checkNames('partition', shape, ['from', 'to', 'nodes', 'minority', 'bridge', 'groups', 'links']);
  if (shape.kind === 'symmetric') {
    for (const [at, group] of shape.groups.entries())
      refuseNobody(`partition.groups[${at}]`, group);
  }
  // A test may try one shape on clusters of all sizes, also on those that are too small for it.
  const sizeMin = shape.kind === 'bridge' || shape.kind === 'majorities-ring' ? 4 : 2;
  if (links.length > 0 || size < sizeMin) return;
  throw invalidOption('partition', 'cuts no link', 'different nodes on its two sides');
}

/** Throws `RAFT_INVALID_OPTION` and `RAFT_UNKNOWN_NODE`. */
export function checkRuleScope(rule: Rule, ends: Participants): void {
  checkScope('rule', rule, checkRule(rule, ends), ends);
}

/** Throws `RAFT_INVALID_OPTION` and `RAFT_UNKNOWN_NODE`. */
export function checkLinkScope(options: LinkOptions, ends: Participants): void {
  const [first] = checkLink(options, ends);
  if (first === undefined) {
    const effects = 'lossRate, delayMs, duplicateRate, reorderRate, corruptRate or bytesPerSecond';
    throw invalidOption('link', 'has no effect', effects);
  }
  checkScope('link', options, first, ends);
}

function checkScope(
  name: string,
  { between, content }: Pick<Rule, 'between' | 'content'>,
  { kinds, between: coverage }: CheckedRule,
  { nodes, clients }: Participants,
): void {
  refuseNobody(`${name}.kinds`, kinds);
  for (const [at, kind] of kinds?.entries() ?? []) {
    checkOption(kindOption, `${name}.kinds[${at}]`, kind);
  }
  if (typeof content === 'object') checkContent(`${name}.content`, content, kinds, nodes);
  refuseNobody(`${name}.between`, between);
  if (typeof between === 'object') checkNames(`${name}.between`, between ?? {}, ['from', 'to']);
  if (nodes.size === 1) return;
  const isOfRaft = typeof content === 'object' || kinds?.every((kind) => raftKinds.includes(kind));
  const isOfClients = kinds?.every((kind) => clientKinds.includes(kind));
  const others = [...(isOfClients ? [] : nodes), ...(isOfRaft ? [] : clients)];
  const has = (source: string, destination: string): boolean =>
    covers(coverage, { source, destination }, { nodes, clients });
  const isHit = (node: string): boolean =>
    others.some((other) => other !== node && (has(node, other) || has(other, node)));
  if ([...nodes].some(isHit)) return;
  const expected = isOfRaft
    ? 'a link between two nodes, because only nodes exchange these messages'
    : `a link between a node and ${isOfClients ? '' : 'another node or '}a client`;
  throw invalidOption(`${name}.between`, 'has no link that the fault can act on', expected);
}

function checkContent(
  name: string,
  content: object,
  kinds: readonly string[] | undefined,
  nodes: ReadonlySet<string>,
): void {
  const fields = Object.entries(content);
  if (fields.length === 0) throw invalidValue(name, content, 'at least one field');
  const meant = raftKinds.filter((kind) => kinds?.includes(kind) ?? true);
  if (meant.length === 0) throw invalidOption(name, 'is for messages of Raft', 'one in kinds');
  const types = typesOf(meant);
  for (const [field, value] of fields) {
    const type = types.get(field);
    const option = `${name}.${field}`;
    if (type === undefined) {
      throw invalidOption(option, 'does not exist', `one of ${[...types.keys()].join(', ')}`);
    }
    if (typeof value !== type) throw invalidValue(option, value, `a ${type}`);
    if (field === 'kind') checkOption(oneOf(meant), option, value);
    else if (type === 'string' && !nodes.has(value)) throw unknownNode(value, nodes);
  }
}

/** The fields that messages of these kinds have, with what `typeof` says of each. */
function typesOf(kinds: readonly string[]): Map<string, string> {
  const types = new Map(
    Object.entries({ kind: 'string', from: 'string', to: 'string', term: 'number' }),
  );
  for (const [kind, fields] of Object.entries(fieldsOf)) {
    if (!kinds.includes(kind)) continue;
    for (const { name, type } of fields) types.set(name, type === 'boolean' ? type : 'number');
  }
  if (kinds.includes('install-snapshot')) types.set('isLast', 'boolean');
  return types;
}
