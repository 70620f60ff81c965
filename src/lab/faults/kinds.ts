/**
 * Random generators for the network and node faults that live and simulated clusters both support.
 * The tables here determine which nodes a fault hits and how severe it is.
 *
 * The fault plans of `balsa chaos` (`fault-plan.ts`) and the simulator's random scenarios both use
 * them. An entry that appears several times in a list is picked proportionally more often.
 */

import type { Prng } from '../../base/prng.ts';
import type { PartitionShape } from '../../network/partition.ts';
import type { LinkOptions } from '../../network/rule.ts';
import type { SelectorRole } from '../../network/selector.ts';
import type { FaultSpec } from './fault.ts';

/** The partitions that cut links in both directions. */
export const shapes: readonly PartitionShape[] = [
  { kind: 'halves' },
  { kind: 'majority-minority' },
  { kind: 'majority-minority', minority: 'minority with the leader' },
  { kind: 'bridge' },
  { kind: 'majorities-ring' },
  { kind: 'isolate', nodes: 'leader' },
  { kind: 'isolate', nodes: 'leader' },
  { kind: 'isolate', nodes: 'leader' },
  { kind: 'symmetric', groups: ['minority with the leader'] },
  { kind: 'isolate', nodes: 'random' },
  { kind: 'isolate', nodes: 'random follower' },
];

/** The partitions that cut links in one direction only. */
export const oneWayShapes: readonly PartitionShape[] = [
  { kind: 'one-way', from: 'leader' },
  { kind: 'one-way', to: 'leader' },
  { kind: 'one-way', from: 'random' },
  { kind: 'one-way', to: 'random follower' },
];

/** Picks one of these partitions. One in three holds messages back instead of dropping them. */
export function drawPartition(prng: Prng, among: readonly PartitionShape[]): FaultSpec {
  const shape = prng.pick(among);
  return { kind: 'partition', shape, mode: prng.pick(['drop', 'drop', 'hold']) };
}

/** Creates a link fault with these options. One in three also affects the links to clients. */
export function drawLink(prng: Prng, options: LinkOptions): FaultSpec {
  const between = prng.pick([undefined, undefined, 'everyone' as const]);
  return { kind: 'link', options: between === undefined ? options : { ...options, between } };
}

const victims: readonly SelectorRole[] = [
  'leader',
  'leader',
  'random',
  'random follower',
  'minority',
  'majority',
  'all',
];

/** The faults other than partitions that both live and simulated clusters support. */
type CommonKind =
  'loss' | 'delay' | 'duplication' | 'reordering' | 'corruption' | 'pause' | 'crash';

export const faultKinds: Readonly<Record<CommonKind, (prng: Prng) => FaultSpec>> = {
  loss: (prng) => drawLink(prng, { lossRate: prng.pick([0.02, 0.1, 0.3, 0.6]) }),
  delay: (prng) =>
    drawLink(prng, {
      delayMs: { kind: 'exponential', meanMs: prng.pick([2, 20, 100]), maxMs: 1000 },
    }),
  duplication: (prng) => drawLink(prng, { duplicateRate: prng.pick([0.1, 0.5]) }),
  reordering: (prng) =>
    drawLink(prng, {
      reorderRate: prng.pick([0.1, 0.5]),
      reorderWithinMs: prng.pick([2, 20, 200]),
    }),
  corruption: (prng) => drawLink(prng, { corruptRate: prng.pick([0.02, 0.2]) }),
  pause: (prng) => ({ kind: 'pause', nodes: prng.pick(victims) }),
  crash: (prng) => ({ kind: 'crash', nodes: prng.pick(victims) }),
};
