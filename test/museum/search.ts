/**
 * Whether a bug is still found. Any change of timing moves the seeds, so a recorded seed is only
 * the first one to try.
 */
import type { Piscina } from 'piscina';
import { isCaught, type ScoredBug } from '../../src/cli/report/museum-score.js';
import type { Exhibit } from './exhibit.js';
import { hunt, runPinned, runSeed, seedsFor } from './hunt.js';

/** A bug that one seed in fifty shows is missed by one such search in four hundred. */
export const searchSeedsMax = 300;

interface Finding {
  readonly seed: number;
  readonly invariant: string;
}

export interface Verdict {
  /** `moved`: the bug is found, but the record is out of date. */
  readonly kind: 'as recorded' | 'moved' | 'failed';
  readonly text: string;
}

/** A thread keeps the modules that it has loaded, so the copy needs a name of its own. */
export function withoutBug(exhibit: Exhibit): Exhibit {
  return { ...exhibit, id: `${exhibit.id}-without`, edits: [] };
}

/** Tries the recorded seed, and then seeds 1, 2, … */
export async function findBySeed(
  pool: Piscina,
  exhibit: Exhibit,
  { recorded, seedsMax }: { readonly recorded?: number; readonly seedsMax: number },
): Promise<Finding | undefined> {
  if (recorded !== undefined && recorded <= seedsFor(exhibit, seedsMax)) {
    const invariant = await runSeed(pool, exhibit, recorded);
    if (invariant !== undefined) return { seed: recorded, invariant };
  }
  const { seed, invariant } = await hunt(pool, exhibit, seedsMax);
  return seed === undefined || invariant === undefined ? undefined : { seed, invariant };
}

/** Tries the scenario of a bug with its own seed, and then with the next ones. */
export async function findByScenario(
  pool: Piscina,
  exhibit: Exhibit,
  seedsMax: number,
): Promise<Finding | undefined> {
  if (exhibit.scenario === undefined) return undefined;
  const first = exhibit.scenario.seed;
  for (let seed = first; seed < first + seedsMax; seed += 1) {
    const invariant = (await runPinned(pool, exhibit, seed))?.invariant;
    if (invariant !== undefined) return { seed, invariant };
  }
  return undefined;
}

/** Runs the recorded seed and scenario of a bug, and searches on if they miss it. */
export async function checkBug(
  pool: Piscina,
  exhibit: Exhibit,
  { recorded, seedsMax }: { readonly recorded?: ScoredBug; readonly seedsMax: number },
): Promise<Verdict> {
  if (recorded === undefined) return { kind: 'failed', text: 'it is not in the record' };
  if (!isCaught(recorded)) return { kind: 'as recorded', text: 'nothing shows it' };
  const { swarm, pinned } = recorded;
  const bySeed = swarm === null ? undefined : await runSeed(pool, exhibit, swarm.seed);
  const byScenario = await findByScenario(pool, exhibit, seedsMax);
  const isSameSeed = swarm === null || bySeed === swarm.invariant;
  const isSameScenario =
    byScenario?.invariant === (pinned?.invariant ?? undefined) &&
    (byScenario === undefined || byScenario.seed === exhibit.scenario?.seed);
  if (isSameSeed && isSameScenario) {
    return { kind: 'as recorded', text: `'${bySeed ?? byScenario?.invariant}' breaks` };
  }

  if (byScenario !== undefined) {
    const { seed, invariant } = byScenario;
    const control = await runPinned(pool, withoutBug(exhibit), seed);
    return verdictOf(`its scenario with seed ${seed} breaks '${invariant}'`, control?.invariant);
  }
  const found =
    swarm !== null && bySeed !== undefined
      ? { seed: swarm.seed, invariant: bySeed }
      : await findBySeed(pool, exhibit, { seedsMax });
  if (found === undefined) {
    return { kind: 'failed', text: `none of ${seedsFor(exhibit, seedsMax)} seeds finds it` };
  }
  const control = await runSeed(pool, withoutBug(exhibit), found.seed);
  return verdictOf(`seed ${found.seed} breaks '${found.invariant}'`, control);
}

/** A run that also breaks the code without the bug has found another bug, and a real one. */
function verdictOf(finding: string, control: string | undefined): Verdict {
  if (control === undefined) return { kind: 'moved', text: finding };
  return { kind: 'failed', text: `${finding}, and '${control}' without the bug` };
}
