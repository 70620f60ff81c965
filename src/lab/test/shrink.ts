/**
 * Shrinks a failure that `simulate` found: reruns the failing seed with subsets of its random
 * faults until every remaining fault is needed to reproduce it. The error message then lists only
 * the faults that matter.
 */
import type { DrawnFault } from './faults/draw.js';
import type { SeedResult } from './seed.js';

/** Runs the same seed again with only these faults. */
export type Rerun = (faults: readonly DrawnFault[]) => Promise<SeedResult>;

/** The step budget for all runs together, as a multiple of the limit for one seed. */
const stepBudgetFactor = 2;

/** Resolves to the failing run with the fewest faults that was found within the step budget. */
export async function shrinkFaults(
  first: SeedResult,
  rerun: Rerun,
  stepsMax: number,
): Promise<SeedResult> {
  if (first.faults.length === 0) return first;
  let stepsLeft = stepBudgetFactor * stepsMax - first.steps;
  const runWith = async (faults: readonly DrawnFault[]): Promise<SeedResult> => {
    const result = await rerun(faults);
    stepsLeft -= result.steps;
    return result;
  };
  // If the test fails without any faults, the user has to fix that failure first.
  const plain = await runWith([]);
  if (plain.failure !== undefined) return plain;
  let best = first;
  // A long run has many faults, so try removing halves, then quarters, and finally single faults.
  for (let count = best.faults.length; count > 1; ) {
    count = Math.ceil(count / 2);
    for (let at = 0; at < best.faults.length && count < best.faults.length && stepsLeft > 0; ) {
      const result = await runWith(best.faults.toSpliced(at, count));
      if (kindOf(result) === kindOf(first)) [best, at] = [result, 0];
      else at += count;
    }
  }
  return best;
}

/**
 * Classifies a failure by its error name and code. Shrinking must preserve the class, so that a
 * wrong result does not turn into a timeout, for example.
 */
function kindOf({ failure }: SeedResult): string | undefined {
  if (failure === undefined) return undefined;
  const { name, code } = (failure.error ?? {}) as Record<string, unknown>;
  return `${String(name)} ${String(code)}`;
}
