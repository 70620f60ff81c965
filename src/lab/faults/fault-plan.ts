/** A plan of faults for a live cluster, drawn from one seed. */

import { invalidOption } from '../../base/options/options.js';
import { Prng } from '../../base/prng.js';
import { votersMax } from '../../cluster/membership/plan.js';
import { cutLinks } from '../../network/partition.js';
import { resolve } from '../../network/selector.js';
import { minorityOf } from '../../raft/quorum.js';
import type { DiskFaults } from '../../storage/file-system/faulty.js';
import type { FaultSpec, PlannedFault } from './fault.js';
import { drawPartition, faultKinds, oneWayShapes, shapes } from './kinds.js';

/** What a plan can be made of. */
export const nemesisNames = [
  'partition',
  'one-way',
  'loss',
  'delay',
  'duplication',
  'reordering',
  'corruption',
  'pause',
  'crash',
  'restart',
  'transfer',
  'disk-error',
  'disk-full',
  'disk-stall',
  'disk-flip',
  'disk-astray',
  'member-add',
  'member-promote',
  'member-remove',
  'member-replace',
  'member-resize',
] as const;
export type NemesisName = (typeof nemesisNames)[number];

/** Faults that need data directories. `disk` stands for all of them. */
export const diskNames: readonly NemesisName[] = nemesisNames.filter((name) => {
  return name.startsWith('disk-');
});

/** Changes of members. `member` stands for all of them. */
export const memberNames: readonly NemesisName[] = nemesisNames.filter((name) => {
  return name.startsWith('member-');
});

export interface PlanOptions {
  /** A safe integer: fixes the whole plan. */
  readonly seed: number;
  /** What to draw from. Empty: no faults. */
  readonly names: readonly NemesisName[];
  /** All faults have ended by then. ms > 0. */
  readonly durationMs: number;
  /** Nodes of the cluster: one or two have no minority, one has no follower. */
  readonly size: number;
}

/** Reads `all`, `none` or names with commas. Throws `RAFT_INVALID_OPTION`. */
export function parseNemesis(option: string, text: string): readonly NemesisName[] {
  if (text === 'all') return nemesisNames;
  if (text === 'none') return [];
  return text.split(',').flatMap((word) => {
    if (word.trim() === 'disk') return diskNames;
    if (word.trim() === 'member') return memberNames;
    const name = nemesisNames.find((known) => known === word.trim());
    if (name !== undefined) return name;
    const expected = `all, none, or a list of ${nemesisNames.join(', ')}, disk, member`;
    throw invalidOption(option, `has '${word}'`, expected);
  });
}

/** Long enough for an election, short enough for many. */
const lengths = { minMs: 200, maxMs: 1_800 };
const calm = { minMs: 50, maxMs: 500 };
/** A node that is only restarted is down for as long as that takes. */
const briefMs = 10;
/** How often a second fault begins during another one. */
const overlapRate = 0.4;

/** Draws a plan in the order of time. Some faults overlap. */
export function drawPlan(options: PlanOptions): PlannedFault[] {
  const { seed, names, durationMs } = options;
  if (names.length === 0) return [];
  const prng = new Prng(seed).fork('faults');
  const plan: PlannedFault[] = [];
  let at = prng.int(calm.minMs, calm.maxMs);
  for (let position = 0; at < durationMs; position++) {
    const stream = prng.fork(position);
    const first = drawFault(stream, at, options);
    plan.push(first);
    if (stream.chance(overlapRate)) {
      const during = stream.int(at, Math.max(at, Math.floor(first.until) - 1));
      plan.push(drawFault(stream, during, options));
    }
    at = Math.ceil(first.until) + stream.int(calm.minMs, calm.maxMs);
  }
  return plan.sort((a, b) => a.at - b.at);
}

function drawFault(prng: Prng, at: number, options: PlanOptions): PlannedFault {
  const name = prng.pick(options.names);
  const isBrief = name === 'restart' || name === 'transfer';
  const lengthMs = isBrief ? briefMs : prng.int(lengths.minMs, lengths.maxMs);
  const fault = drawNamed(name, prng, options);
  return { at, until: Math.min(at + lengthMs, options.durationMs), fault };
}

/** What a fault must fit. */
type Target = Pick<PlanOptions, 'seed' | 'size'> & Partial<Pick<PlanOptions, 'names'>>;

/** Draws a fault of this name that a cluster of this size can have. */
export function drawNamed(name: NemesisName, prng: Prng, target: Target): FaultSpec {
  let fault = kinds[name](prng, target);
  while (!isPossible(fault, target.size)) fault = kinds[name](prng, target);
  return fault;
}

/** Whether a cluster of this size can have the fault. One or two nodes have no minority. */
function isPossible(fault: FaultSpec, size: number): boolean {
  const context = { nodes: nodesOf(size), leaderId: 'n1', prng: new Prng(0) };
  try {
    if (fault.kind === 'partition') cutLinks(fault.shape, context);
    else if ('nodes' in fault) resolve(fault.nodes ?? [], context);
    return true;
  } catch {
    return false;
  }
}

/** The names that a cluster gives its nodes when it gets only their number. */
function nodesOf(size: number): string[] {
  return Array.from({ length: size }, (_, position) => `n${position + 1}`);
}

const kinds: Readonly<Record<NemesisName, (prng: Prng, options: Target) => FaultSpec>> = {
  partition: (prng) => drawPartition(prng, shapes),
  'one-way': (prng) => drawPartition(prng, oneWayShapes),
  ...faultKinds,
  restart: faultKinds.crash,
  transfer: () => ({ kind: 'transfer', to: 'random follower' }),
  'disk-error': (prng) => disk(prng, { errorChance: prng.pick([0.02, 0.2, 1]) }),
  'disk-full': (prng) => disk(prng, { fullChance: prng.pick([0.1, 1]) }),
  'disk-stall': (prng) =>
    disk(prng, { stallChance: prng.pick([0.05, 0.5]), stallMs: prng.pick([5, 50, 200]) }),
  'disk-flip': (prng, options) => lyingDisk(prng, options, { flipChance: prng.pick([0.05, 0.5]) }),
  'disk-astray': (prng, options) =>
    lyingDisk(prng, options, { misdirectChance: prng.pick([0.05, 0.5]) }),
  'member-add': (prng) => ({ kind: 'change', ...prng.pick([{ add: 1 }, { addLearners: 1 }]) }),
  'member-promote': () => ({ kind: 'change', addLearners: 1, promotes: true }),
  'member-remove': (prng, target) =>
    hasLiars(target)
      ? { kind: 'change', size: target.size }
      : { kind: 'change', nodes: prng.pick(['leader', 'random']) },
  'member-replace': (prng) => ({ kind: 'change', add: 1, nodes: prng.pick(['leader', 'random']) }),
  'member-resize': (prng, target) => {
    const size = prng.int(hasLiars(target) ? target.size : 1, Math.min(votersMax, target.size + 2));
    return { kind: 'change', size };
  },
};

/** The disks that lie must stay a minority. So such a cluster never gets smaller than it began. */
function hasLiars({ names = [] }: Target): boolean {
  return names.includes('disk-flip') || names.includes('disk-astray');
}

function disk(prng: Prng, faults: DiskFaults): FaultSpec {
  const nodes = prng.pick(['leader', 'random', 'random follower', 'minority'] as const);
  return { kind: 'disk', nodes, faults: { seed: prng.int(0, 2 ** 31), ...faults } };
}

/** Only the disks of one minority ever lie, because their nodes may never come back. */
function lyingDisk(prng: Prng, { seed, size }: Target, faults: DiskFaults): FaultSpec {
  const nodes = new Prng(seed).fork('liars').shuffle(nodesOf(size)).slice(0, minorityOf(size));
  const own = { seed: prng.int(0, 2 ** 31), silentMax: 1 };
  return { kind: 'disk', nodes, faults: { ...own, ...faults } };
}
