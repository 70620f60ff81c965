/**
 * Decides which random faults each seed (numbered run of the test) gets in `simulate`.
 * `seeded-faults.ts` then injects them.
 *
 * The test first runs without faults, and the _survey_ (`survey.ts`) records its calls. The plan
 * lists every pair of a surveyed call and a fault that applies to it (`variants.ts`), ordered by
 * how likely it is to reveal a bug. The first seeds each inject one of these single faults. After
 * that, every second seed injects a random combination instead (`combination.ts`), because a long
 * program has more single faults than a test has seeds. Once the list is exhausted, all seeds
 * inject combinations.
 *
 * A seed's faults depend only on its number and on the survey, not on the seeds before it, so any
 * seed can be repeated alone.
 */
import { Prng } from '../../../base/prng.ts';
import type { SimulateSettings } from '../options.ts';
import { type Aim, combination } from './combination.ts';
import { drawnFault, type FaultSource } from './drawn-fault.ts';
import type { InjectionPoint } from './injection-points.ts';
import type { Survey } from './survey.ts';
import { type Variant, variants } from './variants.ts';

/** The number of seeds that inject single faults before the first combination. */
const leadingSingles = 14;
/** The factor that lowers a fault's priority for each further call of the same kind. */
const repeatFactor = 0.35;
/**
 * The factor that lowers a fault's priority for each earlier fault with the same variant or kind of
 * call.
 */
const spreadFactor = 0.88;
export class FaultPlan {
  readonly #survey: Survey;
  readonly #variants: readonly Variant[];
  readonly #singles: readonly Aim[];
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
    const singles = spread(
      spread(aims, ({ variant }) => variant),
      ({ example }) => example.kind,
    );
    // Give seed 1 a fault that targets a call. That seed repeats the surveyed run until its fault
    // begins, so the fault is certain to reach the call.
    const at = Math.max(
      0,
      singles.findIndex(({ variant }) => variant.outcome !== undefined),
    );
    this.#singles = [...singles.splice(at, 1), ...singles];
  }

  /** Whether none of the enabled faults applies to any surveyed call. */
  get isEmpty(): boolean {
    return this.#singles.length === 0;
  }

  sourceOf(seed: number): FaultSource {
    const later = seed - leadingSingles;
    const position = later <= 0 ? seed : leadingSingles + later / 2;
    const single = this.#singles[position - 1];
    if (single === undefined) {
      return combination(new Prng(seed).fork('faults'), {
        survey: this.#survey,
        variants: this.#variants,
        singles: this.#singles,
        weightOf: (variant, point) => this.#weightOf(variant, point),
      });
    }
    const { variant, example } = single;
    return (point) => {
      const isTarget = point.kind === example.kind && point.rank === example.rank;
      return isTarget ? drawnFault({ variant, point, example }, this.#survey) : undefined;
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
    // The test function's own calls only set up and check the data, so they get faults only if no
    // client makes any calls.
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
}

/**
 * Sorts faults by priority, but demotes each one that has the same `respectOf` value as an earlier
 * one, so that the first seeds try a variety of faults.
 */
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
