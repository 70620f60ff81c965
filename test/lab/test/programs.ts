/** Provides small programs and helpers that the tests of `simulate()` share. */
import assert from 'node:assert/strict';
import type { Client } from '../../../src/index.ts';
import {
  type Sim,
  type SimulatedTest,
  type SimulateOptions,
  type SimulationError,
  simulate,
} from '../../../src/lab/test/index.ts';

const passing = ['RAFT_TIMEOUT', 'RAFT_NODE_DOWN', 'RAFT_NO_QUORUM'];

/** Retries a call through temporary failures until it resolves. */
export async function persist<T>(call: () => Promise<T>): Promise<T> {
  for (;;) {
    try {
      return await call();
    } catch (error) {
      if (!passing.includes((error as SimulationError).code)) throw error;
    }
  }
}

export const countOnce = (store: Client, serial = 1) =>
  persist(() => store.increment('n', 1, { once: { session: store.id, serial } }));

export const countBlindly = (store: Client) => persist(() => store.increment('n'));

export function twoCount(work: (store: Client) => Promise<unknown>) {
  return async (sim: Sim) => {
    await Promise.all(['a', 'b'].map((name) => sim.run(name, work)));
    assert.equal(await sim.cluster.get('n'), 2);
  };
}

export async function failureOf(options: SimulateOptions, run: SimulatedTest) {
  const error = await simulate(options, run).catch((found) => found);
  assert.equal(error.code, 'RAFT_SIMULATION_FAILED', error.stack ?? 'The simulation passed.');
  return error as SimulationError & { cause: SimulationError };
}

/** Runs a test without random faults, so that only the faults that it injects itself occur. */
export const byHand = (run: SimulatedTest, options: SimulateOptions = {}) =>
  simulate({ seeds: 3, faults: 'none', checkRepeat: false, ...options }, run);
