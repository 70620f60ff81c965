/** `simulate` counts its seeds from 1. The tests choose theirs (test/support/seeds.ts). */
import type {
  SimulatedTest,
  SimulateOptions,
  SimulationReport,
} from '../../../src/lab/test/index.js';
import { simulateWith } from '../../../src/lab/test/simulate.js';
import { smallBoundsOf } from '../../support/small-limits.js';

interface EachOptions extends Omit<SimulateOptions, 'seeds'> {
  readonly seeds: readonly number[];
  /** Whether each seed makes some bounds of the nodes and clients tiny. Default false. */
  readonly hasSmallLimits?: boolean;
  /** Makes the store or its entries smaller. */
  readonly sizes?: { readonly entryBytesMax?: number; readonly storeBytesMax?: number };
}

/** Like `simulate`, with a list of seeds. */
export async function simulateEach(
  { seeds, hasSmallLimits, sizes, ...options }: EachOptions,
  test: SimulatedTest,
): Promise<SimulationReport> {
  const sum = { seeds: 0, faults: {} as Record<string, number> };
  for (const seed of seeds) {
    const report = await simulateWith(
      { boundsOf: hasSmallLimits ? smallBoundsOf : undefined, sizes },
      { ...options, seed },
      test,
    );
    sum.seeds += report.seeds;
    for (const [name, count] of Object.entries(report.faults)) {
      sum.faults[name] = (sum.faults[name] ?? 0) + count;
    }
  }
  return sum;
}
