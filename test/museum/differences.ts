/** Whether a bug is still caught as the score records it. */
import type { Piscina } from 'piscina';
import type { ScoredBug } from '../../src/cli/report/museum-score.js';
import type { Exhibit } from './exhibit.js';
import { runPinned, runSeed } from './hunt.js';

/** Runs the recorded seed and scenario of a bug. Resolves to a sentence for each that differs. */
export async function differencesOf(
  pool: Piscina,
  exhibit: Exhibit,
  recorded: ScoredBug | undefined,
): Promise<string[]> {
  if (recorded === undefined) return ['it is not in the record'];
  const { swarm, pinned } = recorded;
  const differences: string[] = [];
  const compare = (run: string, found?: string, expected?: string): void => {
    if (found === expected) return;
    differences.push(`${run} breaks ${named(found)}; expected ${named(expected)}`);
  };
  if (swarm !== null) {
    compare(`seed ${swarm.seed}`, await runSeed(pool, exhibit, swarm.seed), swarm.invariant);
  }
  if (pinned !== null) {
    const found = await runPinned(pool, exhibit);
    compare('its scenario', found?.invariant, pinned.invariant ?? undefined);
  }
  return differences;
}

function named(invariant: string | undefined): string {
  return invariant === undefined ? 'nothing' : `'${invariant}'`;
}
