/** Runs random seeds or a pinned scenario against a mutant, to see whether they detect its bug. */
import { isDeepStrictEqual } from 'node:util';
import type { Piscina } from 'piscina';
import type { Scenario } from '../../src/lab/sim/scenario.ts';
import type { RunResult, SeedReport, SeedsTask } from '../../src/lab/sim/simulation.ts';
import { drawScenario, type SwarmKind } from '../../src/lab/sim/swarm/swarm.ts';
import { copyWith } from './copy.ts';
import type { Mutant } from './mutant.ts';

const simulator = 'src/lab/sim/simulation.ts';

interface Hunt {
  /** The first seed that violated an invariant, or `undefined` if none did. */
  readonly seed: number | undefined;
  readonly invariant: string | undefined;
  /** The number of seeds that were run, including the failing one. */
  readonly seeds: number;
  readonly simulatedHours: number;
}

function kindOf({ changes, coordinator }: Mutant): SwarmKind {
  return { changes, coordinator };
}

/** The module whose `runSeeds` looks for a bug. */
function seedsModuleOf(mutant: Mutant): string {
  const other = (['sharing', 'ownership', 'directories'] as const).find((one) => mutant[one]);
  if (other !== undefined) return `test/lab/sim/${other}/simulation.ts`;
  const kind = (['queue', 'cache', 'etcd', 'network'] as const).find((one) => mutant[one]);
  return kind === undefined ? simulator : `test/mutation/${kind}-seeds.ts`;
}

/** The damaged-disk simulation is ten times cheaper per seed, so it runs ten times as many. */
export function seedsFor(mutant: Mutant, seeds: number): number {
  return mutant.directories ? 10 * seeds : seeds;
}

/**
 * Returns the violated invariant. Throws if an edit refers to a name that no longer exists in the
 * source, because every seed would then appear to detect the bug.
 */
function invariantOf({ id }: Mutant, violation: RunResult['violation']): string | undefined {
  // Search all fields, because each simulator describes a violation differently.
  const lost = /\w+ is not defined/.exec(Object.values(violation ?? {}).join('\n'));
  if (lost !== null) throw new Error(`${id}: its edits do not fit the source: ${lost[0]}`);
  return violation?.invariant;
}

/** Runs seeds 1, 2, … until one violates an invariant. */
export async function hunt(pool: Piscina, mutant: Mutant, wanted: number): Promise<Hunt> {
  const seedsMax = seedsFor(mutant, wanted);
  await using copy = await copyWith(mutant, seedsModuleOf(mutant));
  const { filename } = copy;
  let simulatedMs = 0;
  let seeds = 0;
  for (let firstSeed = 1; firstSeed <= seedsMax;) {
    // Most bugs are found by the first seeds. Later batches are larger, to reduce overhead.
    const count = Math.min(seedsMax - firstSeed + 1, firstSeed < 16 ? 4 : 32);
    const task: SeedsTask = { firstSeed, count, ...kindOf(mutant) };
    const reports: SeedReport[] = await pool.run(task, { filename, name: 'runSeeds' });
    firstSeed += count;
    seeds += reports.length;
    for (const { counts } of reports) simulatedMs += counts.simulatedMs;
    const last = reports.at(-1);
    if (last?.violation === undefined) continue;
    const invariant = invariantOf(mutant, last.violation);
    return { seed: last.seed, invariant, seeds, simulatedHours: simulatedMs / 3_600_000 };
  }
  return { seed: undefined, invariant: undefined, seeds, simulatedHours: simulatedMs / 3_600_000 };
}

/** Resolves to the invariant that this seed breaks, if it breaks one. */
export async function runSeed(
  pool: Piscina,
  mutant: Mutant,
  seed: number,
): Promise<string | undefined> {
  await using copy = await copyWith(mutant, seedsModuleOf(mutant));
  const { filename } = copy;
  const task: SeedsTask = { firstSeed: seed, count: 1, ...kindOf(mutant) };
  const [report]: SeedReport[] = await pool.run(task, { filename, name: 'runSeeds' });
  return invariantOf(mutant, report?.violation);
}

/**
 * Returns the scenario with another seed. A randomly generated scenario is regenerated, while in a
 * scripted one only the random delays change.
 */
export function reseeded(scenario: Scenario, seed: number): Scenario {
  const isDrawn = isDeepStrictEqual(scenario, drawScenario(scenario.seed));
  return isDrawn ? drawScenario(seed) : { ...scenario, seed };
}

/** The result of running a mutant's pinned scenario. */
interface Pinned {
  /** The violated invariant, or `undefined` if there is none. */
  readonly invariant: string | undefined;
}

/** Runs the mutant's pinned scenario. Resolves to `undefined` if it has none. */
export async function runPinned(
  pool: Piscina,
  mutant: Mutant,
  seed: number,
): Promise<Pinned | undefined> {
  if (mutant.scenario === undefined) return undefined;
  await using copy = await copyWith(mutant, simulator);
  const { filename } = copy;
  const { violation }: RunResult = await pool.run(reseeded(mutant.scenario, seed), {
    filename,
    name: 'runScenario',
  });
  return { invariant: invariantOf(mutant, violation) };
}
