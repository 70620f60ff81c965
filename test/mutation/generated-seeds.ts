/** Adapts a generated test program to the `runSeeds` interface that the mutation tests call. */
import type { SeedsTask } from '../../src/lab/sim/simulation.ts';
import type { History } from '../generated/history.ts';

/**
 * Returns a `runSeeds` function that stops at the first failing seed. `invariants` maps patterns in
 * the failure message to the name of the violated invariant.
 */
export function generatedSeeds(
  run: (seed: number) => Promise<History>,
  invariants: readonly (readonly [RegExp, string])[],
): (task: SeedsTask) => Promise<object[]> {
  async function runSeed(seed: number): Promise<object> {
    try {
      const { round } = await run(seed);
      return { counts: { simulatedMs: round.beginMs } };
    } catch (error) {
      const text = String(error.cause?.message);
      if (error.code !== 'RAFT_SIMULATION_FAILED' || !text.includes('\n  round ')) throw error;
      const [, invariant] = invariants.find(([words]) => words.test(text));
      return { counts: { simulatedMs: 0 }, violation: { invariant, text } };
    }
  }
  return async ({ firstSeed, count }) => {
    const reports = [];
    for (let seed = firstSeed; seed < firstSeed + count && !reports.at(-1)?.violation; seed += 1) {
      reports.push({ seed, ...(await runSeed(seed)) });
    }
    return reports;
  };
}
