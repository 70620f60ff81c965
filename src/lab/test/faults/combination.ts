/**
 * Generates the random combinations of faults that `simulate` injects, to find bugs that no single
 * fault reveals. The choice is based on the _survey_, a record of the calls that the test makes
 * without faults (`survey.ts`). A _variant_ is a specific form of a fault (`variants.ts`).
 *
 * A combination starts with one high-priority fault, whose variant may recur at other calls.
 * Further faults target the calls that react to a fault: the client's next calls, such as a retry,
 * and calls that are not in the survey, such as those of recovery code. A few more faults hit
 * random calls.
 */
import type { Prng } from '../../../base/prng.ts';
import { drawnFault, type FaultSource } from './drawn-fault.ts';
import type { InjectionPoint } from './injection-points.ts';
import type { Survey } from './survey.ts';
import type { Variant } from './variants.ts';

/**
 * A single fault: a variant, and the surveyed injection point that it targets. In later runs, that
 * point is recognized by its `kind` and `rank` (its position among the points of that kind).
 */
export interface Aim {
  readonly variant: Variant;
  readonly example: InjectionPoint;
  readonly priority: number;
}

/** What a combination chooses from. */
interface Targets {
  readonly survey: Survey;
  /** The enabled variants. */
  readonly variants: readonly Variant[];
  readonly singles: readonly Aim[];
  readonly weightOf: (variant: Variant, point: InjectionPoint) => number;
}

/** A fault with at least this weight is _telling_, that is, likely to reveal a bug. */
const telling = 0.5;
/** The number of calls of each kind that count as the start of a loop. */
const earlyRanks = 3;
/** The probability that a combination starts at a random round of a loop. */
const midLoopRate = 0.7;
/** The probability that such a combination repeats its fault in every round, as a _sweep_. */
const sweepRate = 0.6;
/** The number of rounds that a sweep hits. In a longer loop, they are chosen at random. */
const sweptRounds = 40;
/**
 * The probability of a fault at a call that the survey never saw, after an earlier fault. Before
 * any fault it is half as high: such a call is not recovery code, and is due only to a random
 * workload or a different race outcome.
 */
const recoveryRate = 0.7;

// Each combination picks one value from each of these lists.

/** The probability that the first fault's variant also hits another call at which it is telling. */
const recurrenceRates = [0, 0.25, 0.5];
/** The probability of a fault at the call that follows a fault. */
const retryRates = [0.1, 0.25, 0.5];
/** The expected number of further faults. */
const extraCounts = [0, 0, 0.5, 1, 2, 4];

export function combination(prng: Prng, targets: Targets): FaultSource {
  const { survey, variants } = targets;
  const first = pickWeighted(prng, targets.singles, ({ priority }) => priority ** 2);
  // Single faults target the first and last iterations of a loop, but a bug may need a fault in
  // between, so sometimes pick a random iteration.
  const rounds = first === undefined ? 0 : survey.countOf(first.example.kind);
  const isInLoop = rounds > earlyRanks && prng.chance(midLoopRate);
  const firstRank = isInLoop ? prng.int(1, rounds) : first?.example.rank;
  const isSweep = isInLoop && isSweeping(first?.variant) && prng.chance(sweepRate);
  let sweepsLeft = isSweep ? sweptRounds : 0;
  const recurrenceRate = prng.pick(recurrenceRates);
  const retryRate = prng.pick(retryRates);
  // Longer runs get more faults.
  const extras = prng.pick(extraCounts) * Math.max(1, Math.sqrt(survey.size / 20));
  // Swarm testing: each seed favours some variants, so that those coincide more often.
  const favoured = new Set(variants.filter(() => prng.chance(0.4)));
  /** The clients whose latest call got a fault. */
  const hit = new Set<string>();
  let faults = 0;

  const variantAt = (point: InjectionPoint): Variant | undefined => {
    const { kind, rank, client } = point;
    const weightOf = (variant: Variant): number => targets.weightOf(variant, point);
    if (kind === first?.example.kind && rank === firstRank) return first.variant;
    const isRound = kind === first?.example.kind && !point.isRetry;
    if (
      isRound &&
      sweepsLeft > 0 &&
      weightOf(first.variant) > 0 &&
      prng.next() < sweptRounds / rounds
    ) {
      sweepsLeft -= 1;
      return first.variant;
    }
    const count = survey.countOf(kind);
    const isRecovery =
      count === 0 && rank <= 2 && prng.chance(faults > 0 ? recoveryRate : recoveryRate / 2);
    // Cap the weights, so that all telling faults are equally likely to hit recovery code.
    if (isRecovery || (hit.has(client) && prng.chance(retryRate)))
      return pickWeighted(prng, variants, (one) => Math.min(weightOf(one), telling) ** 2);
    const mayRecur = first && rank <= earlyRanks && weightOf(first.variant) >= telling;
    if (mayRecur && prng.chance(recurrenceRate)) return first.variant;
    const share = 1 / Math.max(1, survey.kinds.size) / Math.max(count, rank);
    if (!prng.chance(Math.min(1, extras * share))) return undefined;
    return pickWeighted(prng, variants, (one) => weightOf(one) * (favoured.has(one) ? 5 : 1));
  };

  return (point) => {
    const example = survey.kinds.get(point.kind)?.examples[0] ?? point;
    const variant = variantAt(withHindsight(point, example));
    hit.delete(point.client);
    if (variant === undefined) return undefined;
    hit.add(point.client);
    faults += 1;
    return drawnFault({ variant, point, example }, survey, prng);
  };
}

/**
 * Whether the fault affects just one write, so that it can be repeated in every loop iteration.
 */
function isSweeping(variant: Variant | undefined): boolean {
  return variant?.fate !== undefined || variant?.at === 'write';
}

/**
 * Fills in the traits that are known only after a call has completed, by copying them from a
 * similar call in the survey. The call at `point` is just beginning.
 */
function withHindsight(point: InjectionPoint, { subject }: InjectionPoint): InjectionPoint {
  if (typeof subject === 'string' || typeof point.subject === 'string') return point;
  const { groups, isOverlapped, acquires, acquiresLease, gapMs } = subject;
  const later = { groups, isOverlapped, acquires, acquiresLease, gapMs };
  return { ...point, subject: { ...point.subject, ...later } };
}

/** Picks an item with a probability that is proportional to its weight, if any has a weight. */
function pickWeighted<T>(
  prng: Prng,
  items: readonly T[],
  weightOf: (item: T) => number,
): T | undefined {
  const weights = items.map(weightOf);
  let left = prng.next() * weights.reduce((sum, weight) => sum + weight, 0);
  return items.find((_, at) => {
    left -= weights[at] as number;
    return left < 0;
  });
}
