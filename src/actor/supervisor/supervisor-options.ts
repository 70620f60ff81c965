/**
 * The options of the actor runtime's `Supervisor`: the restart strategy and limits, the number of
 * actors and the sizes of their ring buffers. The tables at the end validate the options and supply
 * their defaults.
 */

import {
  decimal,
  group,
  integer,
  type Option,
  type OptionTable,
  oneOf,
  optional,
} from '../../base/options/options.js';
import { type Clock, systemClock } from '../../base/time/clock.js';
import type { RingOptions } from '../mailbox/link.js';

/**
 * Which children are restarted when one dies. `one-for-one` restarts only that child, and
 * `one-for-all` restarts all of them.
 */
export type Strategy = 'one-for-one' | 'one-for-all';

/**
 * The exponential backoff before a restart. The delay is `initialMs` after the first death, and is
 * multiplied by `factor` after each further one.
 */
export interface Backoff {
  /** The delay after the first death. Ms >= 0. Default 50. */
  readonly initialMs: number;
  /** The factor by which each further death multiplies the delay. >= 1. Default 2. */
  readonly factor: number;
  /** The maximum delay, at least `initialMs`. Default 5,000. */
  readonly maxMs: number;
}

export interface RestartLimits {
  /** The maximum number of restarts within `periodMs`. An integer >= 0, default 5. */
  readonly intensity: number;
  /** The sliding window in which restarts count toward `intensity`. Ms > 0. Default 10,000. */
  readonly periodMs: number;
  readonly backoff: Backoff;
}

/** How a supervisor restarts its children, and how many actors it can have. */
export interface SupervisorOptions extends Partial<Omit<RestartLimits, 'backoff'>> {
  /** Whether a death restarts only that child, or all children. Default `one-for-one`. */
  readonly strategy?: Strategy;
  /** The delay before a restart. Default: 50 ms, doubling each time, at most 5,000 ms. */
  readonly backoff?: Partial<Backoff>;
  /**
   * The maximum number of actors, including guests and the supervisor. 2 to 65,536. Default 256.
   */
  readonly actorsMax?: number;
  /** The clock for timeouts and backoff. Default: the system clock. */
  readonly clock?: Clock;
  /** The ring sizes for links that do not specify their own. */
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
  intensity: integer({ min: 0, default: 5 }),
  periodMs: decimal({ min: Number.MIN_VALUE, default: 10_000 }),
  backoff: group<Backoff>(
    {
      initialMs: decimal({ min: 0, default: 50 }),
      factor: decimal({ min: 1, default: 2 }),
      maxMs: ({ initialMs }) => decimal({ min: initialMs, default: Math.max(5_000, initialMs) }),
    },
    {},
  ),
  actorsMax: integer({ min: 2, max: 65_536, default: 256 }),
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
