/**
 * The options of the actor runtime's `Supervisor`: the restart strategy and limits, the number of
 * actors and the sizes of their ring buffers. The tables at the end validate the options and supply
 * their defaults.
 */

import {
  decimal,
  type Filled,
  group,
  integer,
  type Omissible,
  type Option,
  type OptionTable,
  oneOf,
  optional,
} from '../../base/options/options.ts';
import { type Clock, systemClock } from '../../base/time/clock.ts';
import type { RingOptions } from '../mailbox/link.ts';

/**
 * Which actors a `Supervisor` restarts when one dies. An actor is a message handler that runs in a
 * worker thread. `one-for-one` restarts only the dead actor, and `one-for-all` restarts all of
 * them.
 */
export type Strategy = 'one-for-one' | 'one-for-all';

/**
 * How long a `Supervisor` waits before it restarts an actor that died. An actor is a message
 * handler that runs in a worker thread. The delay starts at `initialMs`, and is multiplied by
 * `factor` each time the actor dies again.
 */
export interface Backoff {
  /**
   * The delay before a dead actor is first restarted, in milliseconds. An actor is a message
   * handler that runs in a worker thread. Default: 50.
   */
  readonly initialMs: number;
  /**
   * The factor by which the restart delay grows with each further restart. At least 1. Default: 2.
   */
  readonly factor: number;
  /** The maximum delay before a restart, in milliseconds. At least `initialMs`. Default: 5,000. */
  readonly maxMs: number;
}

export interface RestartLimits {
  readonly intensity: number;
  readonly periodMs: number;
  readonly backoff: Backoff;
}

/**
 * The options of a `Supervisor`: how it restarts its actors, and how many it can have. An actor is
 * a message handler that runs in a worker thread.
 */
export interface SupervisorOptions {
  /**
   * The maximum number of restarts that a supervisor allows within `periodMs`. If an actor (a
   * message handler in a worker thread) dies more often, it is no longer restarted. Default: 5.
   */
  readonly intensity?: number | undefined;
  /**
   * The sliding window in which a supervisor counts restarts, in milliseconds. The supervisor
   * allows at most `intensity` restarts within the window, and then stops restarting. Must be
   * greater than 0. Default: 10,000.
   */
  readonly periodMs?: number | undefined;
  /**
   * Which actors the supervisor restarts when one dies. An actor is a message handler that runs in
   * a worker thread. `one-for-one` restarts only the dead actor, and `one-for-all` restarts all of
   * them. Default: `one-for-one`.
   */
  readonly strategy?: Strategy | undefined;
  /**
   * The delay before the supervisor restarts an actor that died. An actor is a message handler that
   * runs in a worker thread. Default: 50 ms, doubling each time, at most 5,000 ms.
   */
  readonly backoff?: Omissible<Backoff> | undefined;
  /**
   * The maximum number of actors under one supervisor. An actor is a message handler that runs in a
   * worker thread. The supervisor itself counts as one, and so does each `openGuest` connection
   * from another thread. An integer from 2 to 65,536. Default: 256.
   */
  readonly actorsMax?: number | undefined;
  /** The clock for timeouts and backoff. Default: the system clock. */
  readonly clock?: Clock | undefined;
  /**
   * The default sizes of the ring buffers that carry messages between two actors. An actor is a
   * message handler that runs in a worker thread. `supervisor.connect()` can override the sizes for
   * one pair of actors.
   */
  readonly linkOptions?: RingOptions | undefined;
}

type ValidSupervisorOptions = Filled<Omit<SupervisorOptions, 'backoff'>> & RestartLimits;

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
    expected: 'a clock with nowMs() and setTimer() methods',
    accept: (clock) => (isClock(clock) ? clock : undefined),
    default: systemClock,
  },
  linkOptions: group<RingOptions>(ringOptions, {}),
};

function isClock(clock: unknown): clock is Clock {
  const { nowMs, setTimer } = (clock ?? {}) as Omissible<Clock>;
  return typeof nowMs === 'function' && typeof setTimer === 'function';
}
