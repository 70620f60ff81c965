/**
 * Decides which random faults each seed of `simulate` gets. `seeded-faults.ts` then injects them.
 *
 * The plan lists every pair of a surveyed call (`survey.ts`) and a fault that applies to it
 * (`variants.ts`), the most promising first. The first seeds each inject one of these single
 * faults. After that, every second seed injects a random combination instead, because a long
 * program has more single faults than a test has seeds. Once the list is exhausted, all seeds do.
 *
 * A seed's faults depend only on its number and on the survey, not on the seeds before it, so any
 * seed can be repeated alone.
 */
import { Prng } from '../../../base/prng.js';
import type { SimulateSettings } from '../options.js';
import type { InjectionPoint } from './injection-points.js';
import type { Survey } from './survey.js';
import { type Variant, variants } from './variants.js';

/** A chosen fault. It is plain data, so that a seed can be rerun with a subset of its faults. */
export interface DrawnFault {
  readonly variant: Variant;
  /** The `id` of the injection point that triggers the fault. */
  readonly point: string;
  /** The delay of a fault that begins `between` two calls. */
  readonly delayMs: number;
  /** Whether the call wrote in the survey. That matters for a transaction, which may only read. */
  readonly expectsWrite: boolean;
  /** The length of the surveyed run, which a long pause outlasts. */
  readonly spanMs: number;
  /** Seeds the fault's remaining details, such as its length. 0 selects the most telling ones. */
  readonly choice: number;
}

/** Returns the fault that an injection point triggers, if any. */
export type FaultSource = (point: InjectionPoint) => DrawnFault | undefined;

/** A single fault: a variant, aimed at the point of this kind and rank. */
interface Aim {
  readonly variant: Variant;
  readonly example: InjectionPoint;
  readonly priority: number;
}

/** The number of seeds that inject single faults before the first combination. */
const leadingSingles = 14;
/** How much a fault loses in priority at each further example of the same kind of call. */
const repeatFactor = 0.35;
/** How much it loses for each earlier fault of the same variant, or at the same kind of call. */
const spreadFactor = 0.88;
/** The weight from which a fault counts as likely to reveal a bug. */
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
 * any fault it is half as high: such a call belongs to a random workload or to a lost race.
 */
const recoveryRate = 0.7;

// Each combination picks one value from each of these lists.

/** The probability that the first fault's variant also hits another call at which it is telling. */
const recurrenceRates = [0, 0.25, 0.5];
/** The probability of a fault at the call that follows a fault. */
const retryRates = [0.1, 0.25, 0.5];
/** The expected number of further faults. */
const extraCounts = [0, 0, 0.5, 1, 2, 4];

/** Returns a source that replays exactly these faults, for shrinking. */
export function listedFaults(faults: readonly DrawnFault[]): FaultSource {
  const byPoint = new Map(faults.map((fault) => [fault.point, fault]));
  return ({ id }) => byPoint.get(id);
}

export class FaultPlan {
  readonly #survey: Survey;
  readonly #variants: readonly Variant[];
  readonly #singles: readonly Aim[];
  /** The number of injection points in the survey. */
  readonly #points: number;
  readonly #timeoutMs: number;

  constructor(
    survey: Survey,
    settings: Pick<SimulateSettings, 'faults' | 'faultsIfOnEtcd' | 'requestTimeoutMs'>,
  ) {
    const { faults, faultsIfOnEtcd } = settings;
    const names = faults.filter((name) => survey.isOnEtcd || !faultsIfOnEtcd.includes(name));
    this.#survey = survey;
    this.#timeoutMs = settings.requestTimeoutMs;
    this.#variants = variants.filter(
      ({ name, through = name }) => names.includes(name) && names.includes(through),
    );
    const aims = this.#variants.flatMap((variant) => this.#aimsOf(variant));
    this.#singles = spread(
      spread(aims, ({ variant }) => variant),
      ({ example }) => example.kind,
    );
    const counts = Array.from(survey.kinds.keys(), (kind) => this.#countOf(kind));
    this.#points = counts.reduce((sum, count) => sum + count, 0);
  }

  /** Whether none of the enabled faults applies to any surveyed call. */
  get isEmpty(): boolean {
    return this.#singles.length === 0;
  }

  sourceOf(seed: number): FaultSource {
    const later = seed - leadingSingles;
    const position = later <= 0 ? seed : leadingSingles + later / 2;
    const single = this.#singles[position - 1];
    if (single === undefined) return this.#combination(new Prng(seed).fork('faults'));
    const { variant, example } = single;
    return ({ id, kind, rank }) => {
      if (kind !== example.kind || rank !== example.rank) return undefined;
      return {
        variant,
        point: id,
        delayMs: gapMsOf(example) / 2,
        expectsWrite: writesAt(example),
        spanMs: this.#survey.spanMs,
        choice: 0,
      };
    };
  }

  /** Lists the surveyed points to which a variant applies, with their priorities. */
  #aimsOf(variant: Variant): Aim[] {
    return [...this.#survey.kinds.values()].flatMap(({ examples }) => {
      // The last call of a loop often differs from the others, so it comes third.
      const ordered = [...examples.slice(0, 2), ...examples.slice(2).reverse()];
      return ordered
        .map((example) => ({ example, weight: this.#weightOf(variant, example) }))
        .filter(({ weight }) => weight > 0)
        .sort((one, other) => other.weight - one.weight)
        .map(({ example, weight }, at) => ({
          variant,
          example,
          priority: weight * repeatFactor ** at,
        }));
    });
  }

  #weightOf(variant: Variant, { client, subject }: InjectionPoint): number {
    const survey = this.#survey;
    if (typeof subject === 'string') return variant.weight(subject);
    // The test's own calls set up and check the data, unless they are all there is.
    if (subject.isTest && survey.clients.size > 0) return 0;
    const previous = { groups: subject.previousGroups ?? [], writes: false };
    return variant.weight({
      ...subject,
      isContended: survey.isContended(client, subject),
      followsContended: survey.isContended(client, previous),
      hasLongWaits: survey.hasClaims || survey.spanMs > this.#timeoutMs,
      hasStaleReads: survey.hasStaleReads,
    });
  }

  #countOf(kind: string): number {
    return this.#survey.kinds.get(kind)?.examples.at(-1)?.rank ?? 0;
  }

  /**
   * Generates a combination. Its first fault is a promising single one, whose variant may recur at
   * other calls. Further faults hit the calls that react to a fault, and a few calls anywhere. The
   * calls that react are the client's next ones, such as a retry, and those that the survey never
   * saw, such as recovery code.
   */
  #combination(prng: Prng): FaultSource {
    const first = pickWeighted(prng, this.#singles, ({ priority }) => priority ** 2);
    // The single faults hit the ends of a loop. Its bug may lie at any one round in between.
    const rounds = first === undefined ? 0 : this.#countOf(first.example.kind);
    const isInLoop = rounds > earlyRanks && prng.chance(midLoopRate);
    const firstRank = isInLoop ? prng.int(1, rounds) : first?.example.rank;
    const isSweep = isInLoop && isSweeping(first?.variant) && prng.chance(sweepRate);
    let sweepsLeft = isSweep ? sweptRounds : 0;
    const recurrenceRate = prng.pick(recurrenceRates);
    const retryRate = prng.pick(retryRates);
    // A long run has room for more faults.
    const extras = prng.pick(extraCounts) * Math.max(1, Math.sqrt(this.#points / 20));
    // Swarm testing: each seed favours some variants, so that those coincide more often.
    const favoured = new Set(this.#variants.filter(() => prng.chance(0.4)));
    /** The clients whose latest call got a fault. */
    const hit = new Set<string>();
    let faults = 0;

    const variantAt = (point: InjectionPoint): Variant | undefined => {
      const { kind, rank, client } = point;
      const weightOf = (variant: Variant): number => this.#weightOf(variant, point);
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
      const count = this.#countOf(kind);
      const isRecovery =
        count === 0 && rank <= 2 && prng.chance(faults > 0 ? recoveryRate : recoveryRate / 2);
      // Recovery code is as likely to fail under one telling fault as under another.
      if (isRecovery || (hit.has(client) && prng.chance(retryRate)))
        return pickWeighted(prng, this.#variants, (one) => Math.min(weightOf(one), telling) ** 2);
      const mayRecur = first && rank <= earlyRanks && weightOf(first.variant) >= telling;
      if (mayRecur && prng.chance(recurrenceRate)) return first.variant;
      const share = 1 / Math.max(1, this.#survey.kinds.size) / Math.max(count, rank);
      if (!prng.chance(Math.min(1, extras * share))) return undefined;
      return pickWeighted(
        prng,
        this.#variants,
        (one) => weightOf(one) * (favoured.has(one) ? 5 : 1),
      );
    };

    const { kinds, spanMs } = this.#survey;
    return (point) => {
      const example = kinds.get(point.kind)?.examples[0] ?? point;
      const variant = variantAt(withHindsight(point, example));
      hit.delete(point.client);
      if (variant === undefined) return undefined;
      hit.add(point.client);
      faults += 1;
      const delayMs = gapMsOf(example) * prng.next();
      const expectsWrite = writesAt(example);
      return { variant, point: point.id, delayMs, expectsWrite, spanMs, choice: prng.uint32() };
    };
  }
}

/** Whether the fault affects just one write, so that a loop can meet it in every round. */
function isSweeping(variant: Variant | undefined): boolean {
  return variant?.fate !== undefined || variant?.at === 'write';
}

/** Sorts faults by priority, and moves those back that resemble earlier ones in some respect. */
function spread(aims: readonly Aim[], respectOf: (aim: Aim) => unknown): Aim[] {
  const byPriority = (one: Aim, other: Aim): number => other.priority - one.priority;
  const factors = new Map<unknown, number>();
  const lowered = aims.toSorted(byPriority).map((aim) => {
    const factor = factors.get(respectOf(aim)) ?? 1;
    factors.set(respectOf(aim), Math.max(0.5, factor * spreadFactor));
    return { ...aim, priority: aim.priority * factor };
  });
  return lowered.sort(byPriority);
}

/** Completes a call that is just beginning with what the survey saw after a similar one. */
function withHindsight(point: InjectionPoint, { subject }: InjectionPoint): InjectionPoint {
  if (typeof subject === 'string' || typeof point.subject === 'string') return point;
  const { groups, isOverlapped, acquires, acquiresLease, gapMs } = subject;
  const later = { groups, isOverlapped, acquires, acquiresLease, gapMs };
  return { ...point, subject: { ...point.subject, ...later } };
}

function writesAt({ subject }: InjectionPoint): boolean {
  return typeof subject !== 'string' && subject.writes;
}

function gapMsOf({ subject }: InjectionPoint): number {
  return typeof subject === 'string' ? 0 : subject.gapMs;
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
