/**
 * Checks whether the simulator still detects a mutant's bug. Any change in timing alters which
 * seeds trigger it, so the recorded seed is only the first one to try.
 */
import type { Piscina } from 'piscina';
import { isCaught, type ScoredBug } from '../../src/cli/report/mutation-score.ts';
import { hunt, runPinned, runSeed, seedsFor } from './hunt.ts';
import type { Mutant } from './mutant.ts';

/** With this many seeds, a bug that 1 in 50 seeds detects is missed by 1 in 400 searches. */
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
export function withoutBug(mutant: Mutant): Mutant {
  return { ...mutant, id: `${mutant.id}-without`, edits: [] };
}

/** Tries the recorded seed, and then seeds 1, 2, … */
export async function findBySeed(
  pool: Piscina,
  mutant: Mutant,
  { recorded, seedsMax }: { readonly recorded?: number; readonly seedsMax: number },
): Promise<Finding | undefined> {
  if (recorded !== undefined && recorded <= seedsFor(mutant, seedsMax)) {
    const invariant = await runSeed(pool, mutant, recorded);
    if (invariant !== undefined) return { seed: recorded, invariant };
  }
  const { seed, invariant } = await hunt(pool, mutant, seedsMax);
  return seed === undefined || invariant === undefined ? undefined : { seed, invariant };
}

/** Runs the mutant's pinned scenario with its own seed, and then with the following seeds. */
export async function findByScenario(
  pool: Piscina,
  mutant: Mutant,
  seedsMax: number,
): Promise<Finding | undefined> {
  if (mutant.scenario === undefined) return undefined;
  const first = mutant.scenario.seed;
  for (let seed = first; seed < first + seedsMax; seed += 1) {
    const invariant = (await runPinned(pool, mutant, seed))?.invariant;
    if (invariant !== undefined) return { seed, invariant };
  }
  return undefined;
}

/** Runs a mutant's recorded seed and scenario, and tries other seeds if they miss the bug. */
export async function checkBug(
  pool: Piscina,
  mutant: Mutant,
  { recorded, seedsMax }: { readonly recorded?: ScoredBug; readonly seedsMax: number },
): Promise<Verdict> {
  if (recorded === undefined) return { kind: 'failed', text: 'it is not in the record' };
  if (!isCaught(recorded)) return { kind: 'as recorded', text: 'nothing shows it' };
  const { swarm, pinned } = recorded;
  const bySeed = swarm === null ? undefined : await runSeed(pool, mutant, swarm.seed);
  const byScenario = await findByScenario(pool, mutant, seedsMax);
  const isSameSeed = swarm === null || bySeed === swarm.invariant;
  const isSameScenario =
    byScenario?.invariant === (pinned?.invariant ?? undefined) &&
    (byScenario === undefined || byScenario.seed === mutant.scenario?.seed);
  if (isSameSeed && isSameScenario) {
    return { kind: 'as recorded', text: `'${bySeed ?? byScenario?.invariant}' breaks` };
  }

  if (byScenario !== undefined) {
    const { seed, invariant } = byScenario;
    const control = await runPinned(pool, withoutBug(mutant), seed);
    return verdictOf(`its scenario with seed ${seed} breaks '${invariant}'`, control?.invariant);
  }
  const found =
    swarm !== null && bySeed !== undefined
      ? { seed: swarm.seed, invariant: bySeed }
      : await findBySeed(pool, mutant, { seedsMax });
  if (found === undefined) {
    return { kind: 'failed', text: `none of ${seedsFor(mutant, seedsMax)} seeds finds it` };
  }
  const control = await runSeed(pool, withoutBug(mutant), found.seed);
  return verdictOf(`seed ${found.seed} breaks '${found.invariant}'`, control);
}

/** A run that also fails without the injected bug has found a different, real bug. */
function verdictOf(finding: string, control: string | undefined): Verdict {
  if (control === undefined) return { kind: 'moved', text: finding };
  return { kind: 'failed', text: `${finding}, and '${control}' without the bug` };
}
