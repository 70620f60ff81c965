/**
 * Lists the faults that currently affect a running cluster, for the dashboard and `balsa top`.
 * These include network faults, paused or crashed nodes, and failing disks.
 *
 * Each fault has a stable name, a sentence that describes it, and the nodes and links that it
 * affects. The recorder compares successive lists to see faults begin and end, and the page uses
 * the name to heal one.
 */

import { assertNever } from '../../base/errors.ts';
import type { Link } from '../../network/link.ts';
import type { Rule } from '../../network/rule.ts';
import type { FaultEffect } from '../../status/network-status.ts';
import type { NodeStatus } from '../../status/status.ts';
import type { FaultSpec } from '../faults/fault.ts';
import { faultSentence, linksOf } from '../faults/sentence.ts';
import { membershipStatusOf } from '../recording/members.ts';
import type { FaultEvent } from '../recording/recording.ts';
import type { LiveFault, ObservedStatus } from './live-cluster.ts';

export type ActiveFault = Pick<FaultEvent, 'text' | 'nodes' | 'links' | 'isCut' | 'isDiskLost'>;

const names = new WeakMap<LiveFault, string>();
let named = 0;

/** Returns a unique name for a network fault. The same fault object always gets the same name. */
export function nameOfFault(fault: LiveFault): string {
  return names.getOrInsertComputed(fault, () => {
    named += 1;
    return `${fault.name} ${named}`;
  });
}

/** Returns the active faults by name, such as `isolate 3` (network) or `pause n2` (node). */
export function faultsOf(
  faults: readonly LiveFault[],
  { nodes, configuration }: ObservedStatus,
): ReadonlyMap<string, ActiveFault> {
  const ids = nodes.map(({ id }) => id);
  // A removed node is down briefly before it disappears, which is not a fault.
  const members = nodes.filter(({ id }) => membershipStatusOf(id, configuration) !== 'no member');
  return new Map([
    ...faults.map((fault) => [nameOfFault(fault), networkFault(fault.effect, ids)] as const),
    ...members.flatMap(faultsOfNode),
  ]);
}

/** Returns a single pseudo-fault, which replaces the real ones while the cluster is unreachable. */
export function absenceOf(text: string): ReadonlyMap<string, ActiveFault> {
  return new Map([[`absence: ${text}`, { text, nodes: [], links: [], isCut: false }]]);
}

function networkFault(effect: FaultEffect, ids: readonly string[]): ActiveFault {
  const fault = effect.kind === 'rule' ? faultOfRule(effect.rule, ids) : effect;
  if (fault.kind === 'partition') {
    const { links, mode } = fault;
    const spec = { kind: 'partition', mode, shape: { kind: 'links', links } } as const;
    return activeFaultOf(spec, links, true);
  }
  return activeFaultOf(fault, linksOf(fault.options, ids), fault.options.lossRate === 1);
}

function activeFaultOf(fault: FaultSpec, links: readonly Link[], isCut: boolean): ActiveFault {
  return {
    text: faultSentence(fault, { nodes: [], links }),
    nodes: [],
    links: links.map(({ source, destination }) => [source, destination]),
    isCut,
  };
}

/** Converts a low-level network rule to the equivalent `link` or `partition` fault. */
function faultOfRule({ effect, between }: Rule, ids: readonly string[]): RuleFault {
  const where = between === undefined ? {} : { between };
  switch (effect.kind) {
    case 'drop':
      return { kind: 'link', options: { ...where, lossRate: effect.rate ?? 1 } };
    case 'delay':
      return { kind: 'link', options: { ...where, delayMs: effect.delay } };
    case 'duplicate':
      return { kind: 'link', options: { ...where, duplicateRate: effect.rate ?? 1 } };
    case 'reorder':
      return { kind: 'link', options: { ...where, reorderRate: effect.rate ?? 1 } };
    case 'corrupt':
      return { kind: 'link', options: { ...where, corruptRate: effect.rate ?? 1 } };
    case 'throttle':
      return { kind: 'link', options: { ...where, bytesPerSecond: effect.bytesPerSecond } };
    case 'hold':
      return { kind: 'partition', links: linksOf({ ...where, lossRate: 1 }, ids), mode: 'hold' };
    default:
      return assertNever(effect);
  }
}

type RuleFault = Exclude<FaultEffect, { readonly kind: 'rule' }>;

function faultsOfNode(node: NodeStatus): (readonly [string, ActiveFault])[] {
  const { id, state, diskFaults } = node;
  const victims = { nodes: [id], links: [] };
  const nodeFault = (name: string, text: string, more?: Partial<ActiveFault>) =>
    [`${name} ${id}`, { text, nodes: [id], links: [], isCut: false, ...more }] as const;
  const isDiskLost = Boolean(diskFaults?.fullChance || diskFaults?.errorChance);
  const disk = diskFaults && ({ kind: 'disk', nodes: id, faults: diskFaults } as const);
  return [
    ...(state === 'paused'
      ? [nodeFault('pause', faultSentence({ kind: 'pause', nodes: id }, victims))]
      : []),
    ...(state === 'down' ? [nodeFault('crash', `${id} is down`)] : []),
    ...(disk ? [nodeFault('disk', faultSentence(disk, victims), { isDiskLost })] : []),
  ];
}
