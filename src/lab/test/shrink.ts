/** Runs a failed seed again with fewer faults, until each one that is left is needed. */
import type { DrawnFault } from './faults/draw.js';
import type { SeedResult } from './seed.js';

export type Rerun = (faults: readonly DrawnFault[]) => Promise<SeedResult>;

/** All runs together may take this many times the steps of one seed. */
const seedsOfStepsMax = 2;

/** Resolves to the smallest run that still fails. */
export async function shrinkFaults(
  first: SeedResult,
  rerun: Rerun,
  stepsMax: number,
): Promise<SeedResult> {
  if (first.faults.length === 0) return first;
  let stepsLeft = seedsOfStepsMax * stepsMax - first.steps;
  const runWith = async (faults: readonly DrawnFault[]): Promise<SeedResult> => {
    const result = await rerun(faults);
    stepsLeft -= result.steps;
    return result;
  };
  // Whatever goes wrong without any fault has to be mended first.
  const plain = await runWith([]);
  if (plain.failure !== undefined) return plain;
  let best = first;
  // A long run has many faults. So it drops halves, then quarters, and at last single ones.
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

/** A wrong result must not shrink to a timeout. */
function kindOf({ failure }: SeedResult): string | undefined {
  if (failure === undefined) return undefined;
  const { name, code } = (failure.error ?? {}) as Record<string, unknown>;
  return `${String(name)} ${String(code)}`;
}
