/** What a supervisor can be told: with ranges and defaults, checked in one place. */

import {
  decimal,
  group,
  type Option,
  type OptionTable,
  oneOf,
  optional,
  whole,
} from '../../base/options/options.js';
import { type Clock, systemClock } from '../../base/time/clock.js';
import type { RingOptions } from '../mailbox/link.js';

/** `one-for-one`: the dead child alone; `one-for-all`: all of its siblings with it. */
export type Strategy = 'one-for-one' | 'one-for-all';

/**
 * How long a restart waits: `initialMs` after the first death, `factor` times as long each time.
 */
export interface Backoff {
  /** The wait after the first death. Ms >= 0. Default 50. */
  readonly initialMs: number;
  /** Each further death multiplies the wait by this. >= 1. Default 2. */
  readonly factor: number;
  /** The longest wait, at least `initialMs`. Default 5,000. */
  readonly maxMs: number;
}

export interface RestartLimits {
  /** This many restarts within `periodMs` are allowed. Whole number >= 0, default 5. */
  readonly intensity: number;
  /** The time in which restarts count against `intensity`. Ms > 0. Default 10,000. */
  readonly periodMs: number;
  readonly backoff: Backoff;
}

/** How a supervisor restarts its children, and how many actors it can have. */
export interface SupervisorOptions extends Partial<Omit<RestartLimits, 'backoff'>> {
  /** Whether a death restarts only that child, or all children. Default `one-for-one`. */
  readonly strategy?: Strategy;
  /** How long a restart waits. Default: 50 ms, twice as long each time, at most 5,000 ms. */
  readonly backoff?: Partial<Backoff>;
  /** Ids for children and guests, the supervisor's own included. 2 to 65,536. Default 256. */
  readonly actorsMax?: number;
  /** The clock for timeouts and backoff. Default: the clock of the machine. */
  readonly clock?: Clock;
  /** The ring sizes of all links that are not given their own. */
  readonly linkOptions?: RingOptions;
}

type ValidSupervisorOptions = Required<Omit<SupervisorOptions, 'backoff'>> & RestartLimits;

const capacities = Array.from({ length: 23 }, (_, at) => 2 ** (8 + at));
const ringBytes: Option<number> = {
  expected: 'a power of two from 2^8 to 2^30',
  accept: (value) => capacities.find((bytes) => bytes === value),
};

export const ringOptions: OptionTable<RingOptions> = {
  controlBytes: optional(ringBytes),
  bulkBytes: optional(ringBytes),
};

export const supervisorOptions: OptionTable<ValidSupervisorOptions> = {
  strategy: { ...oneOf(['one-for-one', 'one-for-all']), default: 'one-for-one' },
  intensity: whole({ min: 0, default: 5 }),
  periodMs: decimal({ min: Number.MIN_VALUE, default: 10_000 }),
  backoff: group<Backoff>(
    {
      initialMs: decimal({ min: 0, default: 50 }),
      factor: decimal({ min: 1, default: 2 }),
      maxMs: ({ initialMs }) => decimal({ min: initialMs, default: Math.max(5_000, initialMs) }),
    },
    {},
  ),
  actorsMax: whole({ min: 2, max: 65_536, default: 256 }),
  clock: {
    expected: 'a clock',
    accept: (clock) => (isClock(clock) ? clock : undefined),
    default: systemClock,
  },
  linkOptions: group<RingOptions>(ringOptions, {}),
};

function isClock(clock: unknown): clock is Clock {
  const { nowMs, setTimer } = (clock ?? {}) as Partial<Clock>;
  return typeof nowMs === 'function' && typeof setTimer === 'function';
}
