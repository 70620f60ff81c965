/**
 * Generates a random schedule of faults (a plan) for a live cluster, deterministically from a seed.
 *
 * `balsa chaos` passes the plan to the nemesis, which injects the faults. A plan alternates between
 * a short fault-free interval and a fault, which a second fault sometimes overlaps. This file also
 * defines the fault names that users can select, and the random parameters of each. `simulate` uses
 * `drawNamedFault` to generate single faults.
 */

import { describe, nameAdvice, optionError } from '../../base/options/options.ts';
import { Prng } from '../../base/prng.ts';
import { votersMax } from '../../cluster/membership/plan.ts';
import { cutLinks } from '../../network/partition.ts';
import { resolve } from '../../network/selector.ts';
import { minorityOf } from '../../raft/quorum.ts';
import type { DiskFaults } from '../../storage/file-system/faulty.ts';
import type { FaultSpec, PlannedFault } from './fault.ts';
import { drawPartition, faultKinds, oneWayShapes, shapes } from './kinds.ts';

/** The names of the faults that a plan can contain. */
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

/** The faults that need data directories. In a list of names, `disk` selects all of them. */
export const diskNames: readonly NemesisName[] = nemesisNames.filter((name) => {
  return name.startsWith('disk-');
});

/** The membership changes. In a list of names, `member` selects all of them. */
export const memberNames: readonly NemesisName[] = nemesisNames.filter((name) => {
  return name.startsWith('member-');
});

export interface PlanOptions {
  /** A safe integer that determines the whole plan. */
  readonly seed: number;
  /** The faults to choose from. An empty list gives an empty plan. */
  readonly names: readonly NemesisName[];
  /** The length of the run in ms, > 0. Every fault has ended by then. */
  readonly durationMs: number;
  /**
   * The number of nodes. It limits the possible faults: a cluster of one or two has no minority,
   * and a cluster of one has no follower.
   */
  readonly size: number;
}

/**
 * Parses `all`, `none` or a comma-separated list of fault names. Throws `RAFT_INVALID_OPTION`,
 * naming `option`, for an unknown name.
 */
export function parseNemesis(option: string, text: string): readonly NemesisName[] {
  if (text === 'all') return nemesisNames;
  if (text === 'none') return [];
  return text.split(',').flatMap((word) => {
    if (word.trim() === 'disk') return diskNames;
    if (word.trim() === 'member') return memberNames;
    const name = nemesisNames.find((known) => known === word.trim());
    if (name !== undefined) return name;
    if (word.trim() === 'all' || word.trim() === 'none') {
      throw optionError(option, `${describe(word)} must be the only value of ${option}.`);
    }
    const advice = nameAdvice(word.trim(), [...nemesisNames, 'disk', 'member', 'all', 'none']);
    throw optionError(option, `Unknown fault ${describe(word)} in ${option}. ${advice}`);
  });
}

/**
 * The duration of a fault: long enough for an election, yet short enough that a run has many
 * faults.
 */
const lengths = { minMs: 200, maxMs: 1_800 };
/** The duration of the fault-free interval before each fault. */
const gaps = { minMs: 50, maxMs: 500 };
/**
 * The duration of a restart or a leadership transfer. A restarted node is then down only for as
 * long as restarting takes.
 */
const briefMs = 10;
/** The probability that a second fault begins during a fault. */
const overlapRate = 0.4;

/** Generates a plan, sorted by start time. Some faults overlap. */
export function drawPlan(options: PlanOptions): PlannedFault[] {
  const { seed, names, durationMs } = options;
  if (names.length === 0) return [];
  const prng = new Prng(seed).fork('faults');
  const plan: PlannedFault[] = [];
  let at = prng.int(gaps.minMs, gaps.maxMs);
  for (let position = 0; at < durationMs; position++) {
    const stream = prng.fork(position);
    const first = drawFault(stream, at, options);
    plan.push(first);
    if (stream.chance(overlapRate)) {
      const during = stream.int(at, Math.max(at, Math.floor(first.until) - 1));
      plan.push(drawFault(stream, during, options));
    }
    at = Math.ceil(first.until) + stream.int(gaps.minMs, gaps.maxMs);
  }
  return plan.sort((a, b) => a.at - b.at);
}

function drawFault(prng: Prng, at: number, options: PlanOptions): PlannedFault {
  const name = prng.pick(options.names);
  const isBrief = name === 'restart' || name === 'transfer';
  const lengthMs = isBrief ? briefMs : prng.int(lengths.minMs, lengths.maxMs);
  const fault = drawNamedFault(name, prng, options);
  return { at, until: Math.min(at + lengthMs, options.durationMs), fault };
}

/** The cluster and plan that a generated fault must suit. */
type Target = Pick<PlanOptions, 'seed' | 'size'> & Partial<Pick<PlanOptions, 'names'>>;

/** Generates a fault with this name, retrying until it is possible in a cluster of this size. */
export function drawNamedFault(name: NemesisName, prng: Prng, target: Target): FaultSpec {
  let fault = kinds[name](prng, target);
  while (!isPossible(fault, target.size)) fault = kinds[name](prng, target);
  return fault;
}

/**
 * Whether the fault is possible in a cluster of this size. For example, a cluster of one or two
 * nodes has no minority.
 */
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

/** Returns the default node names for a cluster of this size: `n1`, `n2` and so on. */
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
  'disk-flip': (prng, options) =>
    corruptingDisk(prng, options, { flipChance: prng.pick([0.05, 0.5]) }),
  'disk-astray': (prng, options) =>
    corruptingDisk(prng, options, { misdirectChance: prng.pick([0.05, 0.5]) }),
  'member-add': (prng) => ({ kind: 'change', ...prng.pick([{ add: 1 }, { addLearners: 1 }]) }),
  'member-promote': () => ({ kind: 'change', addLearners: 1, promotes: true }),
  'member-remove': (prng, target) =>
    hasSilentCorruption(target)
      ? { kind: 'change', size: target.size }
      : { kind: 'change', nodes: prng.pick(['leader', 'random']) },
  'member-replace': (prng) => ({ kind: 'change', add: 1, nodes: prng.pick(['leader', 'random']) }),
  'member-resize': (prng, target) => {
    const size = prng.int(
      hasSilentCorruption(target) ? target.size : 1,
      Math.min(votersMax, target.size + 2),
    );
    return { kind: 'change', size };
  },
};

/**
 * Whether the plan can contain silent disk corruption. The affected nodes must remain a minority,
 * so membership changes in such a plan never shrink the cluster below its initial size.
 */
function hasSilentCorruption({ names = [] }: Target): boolean {
  return names.includes('disk-flip') || names.includes('disk-astray');
}

function disk(prng: Prng, faults: DiskFaults): FaultSpec {
  const nodes = prng.pick(['leader', 'random', 'random follower', 'minority'] as const);
  return { kind: 'disk', nodes, faults: { seed: prng.int(0, 2 ** 31), ...faults } };
}

/**
 * Generates a disk fault that silently corrupts a write. All such faults in a plan hit the same
 * minority of nodes, because those nodes may never recover.
 */
function corruptingDisk(prng: Prng, { seed, size }: Target, faults: DiskFaults): FaultSpec {
  const nodes = new Prng(seed).fork('liars').shuffle(nodesOf(size)).slice(0, minorityOf(size));
  const own = { seed: prng.int(0, 2 ** 31), silentMax: 1 };
  return { kind: 'disk', nodes, faults: { ...own, ...faults } };
}
