/** Provides fast-check generators for random sequences of operations on a simulated network. */
import * as fc from 'fast-check';
import type { Link } from '../../src/network/link.ts';
import { linksBetween } from '../../src/network/partition.ts';
import type { Between, Effect } from '../../src/network/rule.ts';

/**
 * One operation on a network. Rules and partitions are identified by their position among those
 * that are installed.
 */
export type Step =
  | {
      readonly kind: 'submit';
      readonly link: Link;
      readonly message: string;
      readonly bytes: number;
    }
  | { readonly kind: 'wait'; readonly ms: number }
  | {
      readonly kind: 'install';
      readonly effect: Effect;
      readonly between: Between;
      readonly limit: number;
    }
  | { readonly kind: 'cut'; readonly links: readonly Link[]; readonly mode: 'drop' | 'hold' }
  | { readonly kind: 'release'; readonly position: number; readonly deliver: boolean }
  | { readonly kind: 'discard'; readonly remainder: number }
  | { readonly kind: 'heal'; readonly deliver: boolean };

export const nodes = ['n1', 'n2', 'n3'];
export const links = fc.constantFrom(...linksBetween(nodes, nodes));
const rates = fc.constantFrom(0.2, 0.5, 1);

const keepingOrder: fc.Arbitrary<Effect>[] = [
  rates.map((rate) => ({ kind: 'drop', rate }) as const),
  rates.map((rate) => ({ kind: 'duplicate', rate, copies: 2 }) as const),
  rates.map((rate) => ({ kind: 'corrupt', rate }) as const),
  fc.nat(30).map((delay) => ({ kind: 'delay', delay }) as const),
  fc.constant({ kind: 'delay', delay: { kind: 'exponential', meanMs: 20 } } as const),
  fc.constant({ kind: 'throttle', bytesPerSecond: 5_000, queueBytesMax: 300 } as const),
];

const breakingOrder: fc.Arbitrary<Effect>[] = [
  rates.map((rate) => ({ kind: 'reorder', rate, withinMs: 20 }) as const),
  fc.constant({ kind: 'hold' } as const),
];

function stepsOf(effects: readonly fc.Arbitrary<Effect>[]): fc.Arbitrary<Step[]> {
  const submit = fc.record({
    kind: fc.constant('submit' as const),
    link: links,
    message: fc.constantFrom('append-entries', 'heartbeat'),
    bytes: fc.nat(150),
  });
  const others: fc.Arbitrary<Step>[] = [
    fc.record({ kind: fc.constant('wait' as const), ms: fc.nat(25) }),
    fc.record({
      kind: fc.constant('install' as const),
      effect: fc.oneof(...effects),
      between: fc.constantFrom<Between>('nodes', { from: 'n1' }, { to: 'n1' }),
      limit: fc.constantFrom(1, 3, Number.POSITIVE_INFINITY),
    }),
    fc.record({
      kind: fc.constant('cut' as const),
      links: fc.subarray(linksBetween(nodes, nodes)),
      mode: fc.constantFrom('drop' as const, 'hold' as const),
    }),
    fc.record({
      kind: fc.constant('release' as const),
      position: fc.nat(9),
      deliver: fc.boolean(),
    }),
  ];
  const rare: fc.Arbitrary<Step>[] = [
    fc.record({ kind: fc.constant('discard' as const), remainder: fc.nat(2) }),
    fc.record({ kind: fc.constant('heal' as const), deliver: fc.boolean() }),
  ];
  const step = fc.oneof(
    { weight: 12, arbitrary: submit },
    ...others.map((arbitrary) => ({ weight: 2, arbitrary })),
    ...rare.map((arbitrary) => ({ weight: 1, arbitrary })),
  );
  return fc.array(step, { maxLength: 60, size: 'max' });
}

export const anySteps = stepsOf([...keepingOrder, ...breakingOrder]);
export const orderlySteps = stepsOf(keepingOrder);
