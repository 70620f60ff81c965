/**
 * Makes the timers, clocks and random numbers of a workload and a machine follow the simulation.
 * Importing this module wraps some globals, so it is loaded on demand, before the user's modules.
 */

import { invalidOption } from '../../../src/base/options/options.js';
import { Prng } from '../../../src/base/prng.js';
import { assertNodeJs } from '../../../src/base/runtime/engine.js';
import type { Clock } from '../../../src/base/time/clock.js';
import { thrownText } from '../../../src/lab/load/thrown-text.js';
import type { World } from '../../../src/lab/sim/world.js';
import {
  inside,
  installAmbient,
  type SimulationContext,
} from '../../../src/lab/test/ambient/ambient.js';
import { assertTimersAreVirtual } from '../../../src/lab/test/ambient/self-check.js';
import type { Testbed } from '../testbed.js';

interface Simulation {
  readonly world: World;
  readonly clock: Clock;
  /** Ends the run with this error. */
  readonly fail: (error: unknown) => void;
}

/** An immediate takes some time, or else a loop of them would stop the clock. */
const immediateMs = 0.05;

/** Loads the user's modules, so that the random numbers of their top level follow from the seed. */
export async function loadSeeded(seed: number, load: () => Promise<void>): Promise<void> {
  const usual = Math.random;
  let prng: Prng | undefined = new Prng(seed).fork('modules');
  // A module may keep this function, so it has to work after the loading, too.
  Math.random = () => prng?.next() ?? usual();
  try {
    await load();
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
    const found = `has left an error unhandled: ${thrownText(cause)}`;
    fail(invalidOption('--workload', found, 'an await for each of its calls', cause));
  };
  const simulationContext: SimulationContext = {
    nowMs: clock.nowMs,
    wallClockMs: () => world.host.wallClockMs,
    random: () => prng.next(),
    setTimer: (delayMs, callback) =>
      clock.setTimer(delayMs || immediateMs, () => {
        try {
          callback();
        } catch (error) {
          failWith(error);
        }
      }),
    stir: () => world.stir(),
    fail: failWith,
    unhandled: new Map(),
    outside: (what) => {
      const expected = 'only store calls and timers, or a run without --virtual-time';
      fail(invalidOption('--workload', `waits for ${what}, which cannot be simulated`, expected));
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
