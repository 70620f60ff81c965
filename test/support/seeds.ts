/**
 * Chooses the seeds for randomized tests. A given commit always gets the same ones.
 *
 *     npm test          a few fixed seeds
 *     npm run soak      a twentieth of the full count, chosen by the checksum of the source
 *     npm run deep-run  the full count of fixed seeds
 *
 * The release check uses the same seeds as the soak tests. Both of them, and the deep run, also run
 * every seed that has ever failed. In addition, each CI run sets `BALSA_SOAK=failed` to run those
 * failed seeds and a few new seeds of the generated programs.
 */
import { createRequire } from 'node:module';
import { failedSeeds, type Program } from './failed-seeds.ts';
import { rotation } from './rotation.ts';

export type Depth = 'quick' | 'failed' | 'rotating' | 'full';

export interface SeedCounts {
  readonly quick: number;
  readonly full: number;
  /** The number of seeds, chosen by the source checksum, in every CI run. Default 0. */
  readonly fresh?: number;
  /** The number of seeds in a soak run. The default and maximum is a twentieth of `full`. */
  readonly rotating?: number;
  /** The first of the fixed seeds. Default 1. */
  readonly first?: number;
}

const depths: Record<string, Depth> = { '': 'quick', failed: 'failed', full: 'full' };
const depth: Depth = depths[process.env['BALSA_SOAK'] ?? ''] ?? 'rotating';

/** The number of soak runs that together use as many seeds as a full run. */
const rotations = 20;

function shareOf(full: number): number {
  return Math.ceil(full / rotations);
}

function seedsFrom(first: number, count: number): number[] {
  return Array.from({ length: count }, (_, at) => first + at);
}

/** Chooses seeds for the rotation `turn`. Each rotation has its own, above the fixed ones. */
export function chooseSeeds(
  { quick, full, fresh = 0, rotating = shareOf(full), first = 1 }: SeedCounts,
  run: { readonly depth: Depth; readonly turn: () => number; readonly failed: readonly number[] },
): number[] {
  if (run.depth === 'quick') return seedsFrom(first, quick);
  // Always include the quick seeds, which reach the cases whose coverage tests assert.
  const seeds = [...run.failed, ...seedsFrom(first, quick)];
  if (run.depth === 'full') seeds.push(...seedsFrom(first, full));
  const firstOfTurn = (): number => 100_000 * (1 + (run.turn() % 40_000));
  if (run.depth === 'rotating') seeds.push(...seedsFrom(firstOfTurn(), rotating));
  // Fresh seeds come after those of the soak run, which the same CI run may also include.
  if (run.depth === 'failed') seeds.push(...seedsFrom(firstOfTurn() + shareOf(full), fresh));
  return [...new Set(seeds)];
}

/** Returns the seeds that a randomized test should use in this run. */
export function seedsOf(program: Program, counts: SeedCounts): number[] {
  if (!(program in failedSeeds))
    throw new Error(`add '${program}' to test/support/failed-seeds.ts`);
  return chooseSeeds(counts, { depth, turn: rotation, failed: failedSeeds[program] });
}

/** Returns how many random trials to make, such as runs of a property or process kills. */
export function trials(quick: number, full: number): number {
  if (depth === 'rotating') return Math.max(quick, shareOf(full));
  return depth === 'full' ? full : quick;
}

/**
 * Yields the steps at which to inject a fault, starting at 1. A soak run takes the first and then
 * every fifth, so five full CI rotations cover them all.
 */
export function* faultSteps(): Generator<number, never> {
  yield 1;
  const stride = depth === 'rotating' ? 5 : 1;
  const { round } = createRequire(import.meta.url)('../../test/runner/parts.js').readTurn();
  for (let step = 2 + (round % stride); ; step += stride) yield step;
}

/** Returns the seed for fast-check, which a failing property prints. */
export function propertySeed(): number {
  return depth === 'rotating' ? rotation() | 0 : 1;
}
