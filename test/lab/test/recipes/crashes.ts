/**
 * Provides functions that declare tests of the documentation's recipes under all faults, including
 * client crashes. `holds` expects a recipe to pass, and `isFound` expects a deliberately broken one
 * to fail.
 */
import type { Client } from '../../../../src/index.ts';
import type { Sim, SimulatedTest, SimulateOptions } from '../../../../src/lab/test/index.ts';
import { seedsOf } from '../../../support/seeds.ts';
import { sized, soak } from '../../../support/soak.ts';
import { simulateEach } from '../many-seeds.ts';
import { failureOf } from '../programs.ts';

export const allFaults: SimulateOptions = { retry: true, faults: 'all' };

/** Runs `work`, and runs it again after each crash, as a process manager does. */
export async function restarting<T>(
  sim: Sim,
  name: string,
  work: (store: Client) => Promise<T>,
): Promise<T> {
  for (;;) {
    try {
      return await sim.run(name, work);
    } catch (error) {
      if (error.code !== 'RAFT_STOPPED') throw error;
    }
  }
}

export function holds(title: string, program: SimulatedTest): void {
  sized(`${title}, under faults and crashes`, async (t) => {
    const seeds = seedsOf('simulated programs', { quick: 3, full: 2_000 });

    t.like(await simulateEach({ ...allFaults, seeds }, program), { seeds: seeds.length });
  });
}

export function isFound(mistake: string, message: RegExp, program: SimulatedTest): void {
  soak(`simulate() detects the bug in ${mistake}`, async (t) => {
    const error = await failureOf({ ...allFaults, seeds: 300, shrink: false }, program);

    t.log(`seed ${error.seed}`);
    t.regex(error.message, message);
  });
}
