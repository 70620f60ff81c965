/** How long a frame travels, as a distribution to draw from. */

import { assertNever } from '../base/errors.js';
import { decimal, type Option, variants } from '../base/options/options.js';
import type { Prng } from '../base/prng.js';

/** A distribution of delays. All times are ms from 0 to 3,600,000, fractions allowed. */
export type Distribution =
  /** Always the same delay. */
  | {
      readonly kind: 'fixed';
      /** @deprecated Give the number itself instead of a distribution. */
      readonly ms: number;
    }
  /** Every delay from `minMs` to `maxMs` is equally likely. */
  | { readonly kind: 'uniform'; readonly minMs: number; readonly maxMs: number }
  /**
   * `meanMs` on average, often short and seldom long, as independent small causes add up. A longer
   * delay is cut to `maxMs` (at least `meanMs`, default 60,000). None is shorter than `minMs` (at
   * most `meanMs`, default 0).
   */
  | {
      readonly kind: 'exponential';
      readonly meanMs: number;
      readonly minMs?: number;
      readonly maxMs?: number;
    }
  /**
   * The heavy tail of real networks: P(delay > x) = (minMs / x) ^ shape. `minMs` is at least 0.001.
   * `shape` is 0.1 to 100; a smaller one has a heavier tail, and 3 resembles a LAN. A longer delay
   * is cut to `maxMs` (at least `minMs`, default 60,000).
   */
  | {
      readonly kind: 'pareto';
      readonly minMs: number;
      readonly shape: number;
      readonly maxMs?: number;
    };

/** No delay is longer: an hour. */
export const delayMsMax = 3_600_000;

/** The default of `maxMs`, which cuts the tail of a distribution: a minute. */
const tailMsMax = 60_000;

/** A fixed delay, or a distribution with every default filled in. */
export type CheckedDelay = number | Required<Distribution>;

const anyMs = msFrom(0);

export const distributions: Option<Required<Distribution>> = variants<Required<Distribution>>({
  fixed: { ms: anyMs },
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

/** A delay: a distribution, or a plain number of ms. */
export const delayOption: Option<CheckedDelay> = {
  expected: `${anyMs.expected}, or a distribution`,
  accept: (delay, name) => (typeof delay === 'number' ? anyMs : distributions).accept(delay, name),
};

/** Draws one delay in ms. A fixed one draws nothing. */
export function drawMs(delay: CheckedDelay, prng: Prng): number {
  if (typeof delay === 'number') return delay;
  switch (delay.kind) {
    case 'fixed':
      return delay.ms;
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
