/**
 * Work that may take several turns of a node. It counts its steps and never reads a clock, so the
 * simulator can repeat it. Its result does not depend on where it pauses.
 */

/** Yields when it has to pause. */
export type Work<Result = void> = Generator<undefined, Result, undefined>;

/** The steps that are left in this turn. A step is about what one key costs. */
export class Budget {
  left: number = Number.POSITIVE_INFINITY;

  /** Counts steps. True if the work has to pause now. */
  spend(steps = 1): boolean {
    this.left -= steps;
    return this.left <= 0;
  }
}

/** Does all of the work at once. */
export function finish<Result>(work: Work<Result>): Result {
  for (;;) {
    const step = work.next();
    if (step.done) return step.value;
  }
}
