/** The seeds of a generated program, in the form of the other simulators. */
import type { SeedsTask } from '../../src/lab/sim/simulation.js';
import type { History } from '../generated/history.js';

/** `invariants`: by what the program reports. The search stops at the first seed that fails. */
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
