/**
 * Runs the user's workload and state machine under the simulator in `balsa bench --virtual-time`.
 * Their timers, clocks and `Math.random` are redirected to the simulation, so that runs are
 * deterministic.
 *
 * Importing this module wraps some globals, so it is loaded only on demand, and before the user's
 * modules.
 */

import { optionError } from '../../../src/base/options/options.ts';
import { Prng } from '../../../src/base/prng.ts';
import { assertNodeJs } from '../../../src/base/runtime/engine.ts';
import type { Clock } from '../../../src/base/time/clock.ts';
import { thrownText } from '../../../src/lab/load/thrown-text.ts';
import type { World } from '../../../src/lab/sim/world.ts';
import {
  inside,
  installAmbient,
  type SimulationContext,
} from '../../../src/lab/test/ambient/ambient.ts';
import { assertTimersAreVirtual } from '../../../src/lab/test/ambient/self-check.ts';
import type { Testbed } from '../testbed.ts';

interface Simulation {
  readonly world: World;
  readonly clock: Clock;
  /** Aborts the run with this error. */
  readonly fail: (error: unknown) => void;
}

/**
 * The virtual delay of a timer with no delay, such as an immediate. If it were 0, a loop of them
 * would stop the clock.
 */
const immediateMs = 0.05;

/**
 * Calls `load` with a seeded `Math.random`, so that the top-level code of the user's modules is
 * deterministic too.
 */
export async function loadSeeded<T>(seed: number, load: () => Promise<T>): Promise<T> {
  const usual = Math.random;
  let prng: Prng | undefined = new Prng(seed).fork('modules');
  // A module may keep a reference to this function, so it must still work after loading.
  Math.random = () => prng?.next() ?? usual();
  try {
    return await load();
  } finally {
    prng = undefined;
    Math.random = usual;
  }
}

/** Returns a function that runs work, and everything that it starts, in the simulation. */
export function virtualize({ world, clock, fail }: Simulation): Testbed['run'] {
  assertNodeJs('--workload with --virtual-time', 'async hooks');
  const prng = world.prng.fork('Math.random');
  const failWith = (cause: unknown): void => {
    const message =
      'The --workload module must await each of its calls and handle errors in its timers. ' +
      `It left this error unhandled: ${thrownText(cause)}`;
    fail(optionError('--workload', message, cause));
  };
  const simulationContext: SimulationContext = {
    nowMs: clock.nowMs,
    calendarMs: () => world.host.wallClockMs,
    random: () => prng.next(),
    setTimer: (delayMs, callback) =>
      clock.setTimer(delayMs || immediateMs, () => {
        try {
          callback();
        } catch (error) {
          failWith(error);
        }
      }),
    stir: () => world.requestFlush(),
    fail: failWith,
    unhandled: new Map(),
    outside: (what) => {
      const message =
        `The --workload module waits for ${what}, which cannot be simulated. Use only store ` +
        'calls and timers, or run without --virtual-time.';
      fail(optionError('--workload', message));
      return { [Symbol.dispose]: () => {} };
    },
  };
  return async (work) => {
    using _ = installAmbient();
    assertTimersAreVirtual();
    const result = await inside(simulationContext, work);
    const [rejection] = simulationContext.unhandled;
    if (rejection !== undefined) failWith(rejection[1]);
    return result;
  };
}
