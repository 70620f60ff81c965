/** `simulate` counts its seeds from 1. The tests choose theirs (test/seeds.ts). */
import {
  type SimulatedTest,
  type SimulateOptions,
  type SimulationReport,
  simulate,
} from '../../../src/lab/test/index.js';

/** Like `simulate`, with a list of seeds. */
export async function simulateEach(
  { seeds, ...options }: Omit<SimulateOptions, 'seeds'> & { readonly seeds: readonly number[] },
  test: SimulatedTest,
): Promise<SimulationReport> {
  const sum = { seeds: 0, faults: {} as Record<string, number> };
  for (const seed of seeds) {
    const report = await simulate({ ...options, seed }, test);
    sum.seeds += report.seeds;
    for (const [name, count] of Object.entries(report.faults)) {
      sum.faults[name] = (sum.faults[name] ?? 0) + count;
    }
  }
  return sum;
}
