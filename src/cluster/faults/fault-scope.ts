/**
 * Validates the scope of an injected network fault: the nodes, clients, message kinds and message
 * fields that it targets.
 *
 * A fault that matches nothing is rejected, because the test that installs it would pass without
 * testing anything. A name that is `undefined` is rejected too, because the fault would then match
 * everything.
 */

import {
  checkOption,
  describe,
  invalidValue,
  nameAdvice,
  oneOf,
  optionError,
  unknownNode,
} from '../../base/options/options.ts';
import { covers, type Participants } from '../../network/coverage.ts';
import type { Link } from '../../network/link.ts';
import type { PartitionShape } from '../../network/partition.ts';
import type { LinkOptions, Rule } from '../../network/rule.ts';
import { type CheckedRule, checkLink, checkRule } from '../../network/rule.ts';
import { clientFrame } from '../../protocol/frames.ts';
import { fieldsOf, frameName } from '../../replica/wire.ts';

const raftKinds: readonly string[] = Object.keys(fieldsOf);

/** The message kinds that only travel between a client and a node, never between two nodes. */
const { write, read, leaderHint, lockNews: leaseUpdates, watch, hold } = clientFrame;
const clientKinds: readonly string[] = [write, read, leaderHint, leaseUpdates, watch, hold].map(
  frameName,
);

/** The valid entries of a rule's `kinds`. */
const kindOption = oneOf([...raftKinds, ...Object.values(clientFrame).map(frameName)]);

/** Throws `RAFT_INVALID_OPTION` for an empty list of nodes. */
export function rejectEmptyList(name: string, who: unknown): void {
  if (Array.isArray(who) && who.length === 0)
    throw invalidValue(name, who, 'a list with at least one name');
}

/** Checks that each of these optional fields, if present, names at least one node or client. */
function checkNames(name: string, options: object, fields: readonly string[]): void {
  for (const [field, who] of Object.entries(options).filter(([key]) => fields.includes(key))) {
    if (who === undefined || who === null) {
      throw invalidValue(`${name}.${field}`, who, 'a name or a list of names');
    }
    rejectEmptyList(`${name}.${field}`, who);
  }
}

/**
 * Throws `RAFT_INVALID_OPTION` for a partition that cuts nothing or has an empty list of names.
 * `links` are the links that the shape cuts in a cluster of `size` nodes.
 */
export function checkCut(shape: PartitionShape, links: readonly Link[], size: number): void {
  checkNames('partition', shape, ['from', 'to', 'nodes', 'minority', 'bridge', 'groups', 'links']);
  if (shape.kind === 'symmetric') {
    for (const [at, group] of shape.groups.entries())
      rejectEmptyList(`partition.groups[${at}]`, group);
  }
  // A test may apply one shape to clusters of every size, so allow it on those that are too small
  // for it.
  const sizeMin = shape.kind === 'bridge' || shape.kind === 'majorities-ring' ? 4 : 2;
  if (links.length > 0 || size < sizeMin) return;
  throw optionError(
    'partition',
    'The partition would not cut any link. Put different nodes on its two sides.',
  );
}

/** Validates a rule and its scope. Throws `RAFT_INVALID_OPTION` or `RAFT_UNKNOWN_NODE`. */
export function checkRuleScope(rule: Rule, ends: Participants): void {
  checkScope('rule', rule, checkRule(rule, ends), ends);
}

/** Validates a link fault and its scope. Throws `RAFT_INVALID_OPTION` or `RAFT_UNKNOWN_NODE`. */
export function checkLinkScope(options: LinkOptions, ends: Participants): void {
  const [first] = checkLink(options, ends);
  if (first === undefined) {
    throw optionError(
      'link',
      "The link fault has no effect. Set at least one of 'lossRate', 'delayMs', " +
        "'duplicateRate', 'reorderRate', 'corruptRate' or 'bytesPerSecond'.",
    );
  }
  checkScope('link', options, first, ends);
}

/** Throws unless the fault covers at least one link that can carry the messages that it targets. */
function checkScope(
  name: string,
  { between, content }: Pick<Rule, 'between' | 'content'>,
  { kinds, between: coverage }: CheckedRule,
  { nodes, clients }: Participants,
): void {
  rejectEmptyList(`${name}.kinds`, kinds);
  for (const [at, kind] of kinds?.entries() ?? []) {
    checkOption(kindOption, `${name}.kinds[${at}]`, kind);
  }
  if (typeof content === 'object') checkContent(`${name}.content`, content, kinds, nodes);
  rejectEmptyList(`${name}.between`, between);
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
  throw optionError(
    `${name}.between`,
    `'${name}.between' selects no link that this fault can affect. Include ${expected}.`,
  );
}

/**
 * Checks that a `content` filter names only fields that the targeted Raft messages have, with
 * values of the right type.
 */
function checkContent(
  name: string,
  content: object,
  kinds: readonly string[] | undefined,
  nodes: ReadonlySet<string>,
): void {
  const fields = Object.entries(content);
  if (fields.length === 0) throw invalidValue(name, content, 'an object with at least one field');
  const meant = raftKinds.filter((kind) => kinds?.includes(kind) ?? true);
  if (meant.length === 0)
    throw optionError(
      name,
      `'${name}' can only match Raft messages, but 'kinds' lists none. Add a Raft message kind ` +
        "such as 'append-entries', or remove the filter.",
    );
  const types = typesOf(meant);
  for (const [field, value] of fields) {
    const type = types.get(field);
    const option = `${name}.${field}`;
    if (type === undefined) {
      const advice = nameAdvice(field, [...types.keys()]);
      throw optionError(option, `Unknown message field ${describe(field)} in '${name}'. ${advice}`);
    }
    if (typeof value !== type) throw invalidValue(option, value, `a ${type}`);
    if (field === 'kind') checkOption(oneOf(meant), option, value);
    else if (type === 'string' && !nodes.has(value)) throw unknownNode(value, nodes);
  }
}

/** Returns the fields of the given message kinds, each with its `typeof` type. */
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
