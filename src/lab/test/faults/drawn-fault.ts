/**
 * The random faults that `simulate` has chosen for a run, and the sources that supply them.
 *
 * A fault begins at an _injection point_, an event such as a store call. The points are known from
 * the _survey_, a first run of the test without faults. A _variant_ is a kind of fault together
 * with its timing and length (`variants.ts`).
 */
import type { Prng } from '../../../base/prng.ts';
import type { InjectionPoint } from './injection-points.ts';
import type { Survey } from './survey.ts';
import type { Variant } from './variants.ts';

/** A chosen fault. It is plain data, so that a seed can be rerun with a subset of its faults. */
export interface DrawnFault {
  readonly variant: Variant;
  /** The `id` of the injection point that triggers the fault. */
  readonly point: string;
  /** The delay of a fault that begins `between` two calls. */
  readonly delayMs: number;
  /** Whether the call wrote in the survey. That matters for a transaction, which may only read. */
  readonly expectsWrite: boolean;
  /** The virtual duration of the surveyed run. A long pause is made longer than this. */
  readonly spanMs: number;
  /**
   * Seeds the fault's remaining details, such as its length. 0 selects those most likely to reveal
   * a bug.
   */
  readonly choice: number;
}

/** Returns the fault that an injection point triggers, if any. */
export type FaultSource = (point: InjectionPoint) => DrawnFault | undefined;

/** Returns a source that replays exactly these faults, for shrinking. */
export function listedFaults(faults: readonly DrawnFault[]): FaultSource {
  const byPoint = new Map(faults.map((fault) => [fault.point, fault]));
  return ({ id }) => byPoint.get(id);
}

/**
 * A variant and the injection point that gets it. `example` is a similar point from the survey,
 * whose traits are complete because its call has finished.
 */
interface Choice {
  readonly variant: Variant;
  readonly point: InjectionPoint;
  readonly example: InjectionPoint;
}

/**
 * Creates a fault with random details. Without `prng`, it gets the details that are most likely to
 * reveal a bug.
 */
export function drawnFault(
  { variant, point, example }: Choice,
  { spanMs }: Survey,
  prng?: Prng,
): DrawnFault {
  const call = typeof example.subject === 'string' ? undefined : example.subject;
  const delayMs = (call?.gapMs ?? 0) * (prng?.next() ?? 0.5);
  const choice = prng?.uint32() ?? 0;
  return { variant, point: point.id, delayMs, expectsWrite: call?.writes ?? false, spanMs, choice };
}
