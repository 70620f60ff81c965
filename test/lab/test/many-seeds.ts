/**
 * Provides a variant of `simulate()` that runs a given list of seeds (see test/support/seeds.ts)
 * instead of counting from 1.
 */
import type {
  SimulatedTest,
  SimulateOptions,
  SimulationReport,
} from '../../../src/lab/test/index.ts';
import { simulateWith } from '../../../src/lab/test/simulate.ts';
import { smallBoundsOf } from '../../support/small-limits.ts';

interface EachOptions extends Omit<SimulateOptions, 'seeds'> {
  readonly seeds: readonly number[];
  /** Whether each seed makes some internal limits of the nodes and clients tiny. Default false. */
  readonly hasSmallLimits?: boolean;
  /** Makes the store or its entries smaller. */
  readonly sizes?: { readonly entryBytesMax?: number; readonly storeBytesMax?: number };
}

/** Like `simulate`, with a list of seeds. */
export function simulateEach(
  { seeds, hasSmallLimits, sizes, ...options }: EachOptions,
  test: SimulatedTest,
): Promise<SimulationReport> {
  const boundsOf = hasSmallLimits ? smallBoundsOf : undefined;
  return simulateWith(
    { boundsOf, sizes, seedList: seeds },
    { checkRepeat: false, ...options },
    test,
  );
}
