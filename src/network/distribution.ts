/**
 * Probability distributions for injected network latency. This file defines the distributions that
 * users can give to a `delay` fault, validates them, and samples delays from a seeded random number
 * generator.
 */

import { assertNever } from '../base/errors.ts';
import { decimal, type Filled, type Option, variants } from '../base/options/options.ts';
import type { Prng } from '../base/prng.ts';

/**
 * A probability distribution of message delays, for injecting network latency. Pass it as the
 * `delayMs` option of `cluster.link`, or as the delay in a network fault rule. All times are in
 * milliseconds, from 0 to 3,600,000, and may be fractional.
 */
export type Distribution =
  /** Every delay from `minMs` to `maxMs` is equally likely. */
  | { readonly kind: 'uniform'; readonly minMs: number; readonly maxMs: number }
  /**
   * Exponentially distributed delays that average `meanMs`: most are short, a few are long. Delays
   * are capped at `maxMs` (at least `meanMs`, default 60,000). No delay is shorter than `minMs` (at
   * most `meanMs`, default 0).
   */
  | {
      readonly kind: 'exponential';
      readonly meanMs: number;
      readonly minMs?: number | undefined;
      readonly maxMs?: number | undefined;
    }
  /**
   * Pareto-distributed delays, which have a heavy tail like those of real networks: P(delay > x) =
   * (minMs / x) ^ shape. `minMs` is at least 0.001. `shape` is 0.1 to 100; a smaller value gives a
   * heavier tail, and 3 resembles a LAN. Delays are capped at `maxMs` (at least `minMs`, default
   * 60,000).
   */
  | {
      readonly kind: 'pareto';
      readonly minMs: number;
      readonly shape: number;
      readonly maxMs?: number | undefined;
    };

/** The longest allowed delay: one hour. */
export const delayMsMax = 3_600_000;

/** The default for `maxMs`, which truncates the tail of a distribution: one minute. */
const tailMsMax = 60_000;

/** A fixed delay, or a distribution with every default filled in. */
export type CheckedDelay = number | Filled<Distribution>;

const anyMs = msFrom(0);

export const distributions: Option<Filled<Distribution>> = variants<Filled<Distribution>>({
  uniform: { minMs: anyMs, maxMs: ({ minMs }) => msFrom(minMs) },
  exponential: {
    minMs: { ...anyMs, default: 0 },
    meanMs: ({ minMs }) => msFrom(minMs),
    maxMs: ({ meanMs }) => tailFrom(meanMs),
  },
  pareto: {
    minMs: msFrom(0.001),
    shape: decimal({ min: 0.1, max: 100 }),
    maxMs: ({ minMs }) => tailFrom(minMs),
  },
});

/** The validator for a delay, which is a distribution or a plain number of milliseconds. */
export const delayOption: Option<CheckedDelay> = {
  expected: `${anyMs.expected}, or a distribution`,
  accept: (delay, name) => (typeof delay === 'number' ? anyMs : distributions).accept(delay, name),
};

/** Samples one delay in milliseconds. A fixed delay consumes no random numbers. */
export function drawMs(delay: CheckedDelay, prng: Prng): number {
  if (typeof delay === 'number') return delay;
  switch (delay.kind) {
    case 'uniform':
      return delay.minMs + (delay.maxMs - delay.minMs) * prng.next();
    case 'exponential': {
      // 1 - next() is never 0, whose logarithm would be infinite.
      const tailMs = -Math.log(1 - prng.next()) * (delay.meanMs - delay.minMs);
      return Math.min(delay.minMs + tailMs, delay.maxMs);
    }
    case 'pareto':
      return Math.min(delay.minMs * (1 - prng.next()) ** (-1 / delay.shape), delay.maxMs);
    default:
      return assertNever(delay);
  }
}

function tailFrom(min: number): Option<number> {
  return { ...msFrom(min), default: Math.max(tailMsMax, min) };
}

function msFrom(min: number): Option<number> {
  return decimal({ min, max: delayMsMax });
}
