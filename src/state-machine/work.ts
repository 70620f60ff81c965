/**
 * Pausable work for the store's state machine. A long operation, such as deleting many keys, is a
 * generator that yields when its `Budget` runs out, and is resumed in a later iteration of the
 * node's loop. This keeps the node responsive, so that it does not miss an election timeout.
 *
 * The budget counts steps and never reads a clock, so the simulator can reproduce every pause. The
 * result of the work must not depend on where it pauses.
 */

/** A pausable operation: a generator that yields whenever it has to pause. */
export type Work<Result = void> = Generator<undefined, Result, undefined>;

/** The steps that remain in this loop iteration. A step is roughly the cost of handling one key. */
export class Budget {
  left: number = Number.POSITIVE_INFINITY;

  /** Deducts steps from the budget. Returns true if the work has to pause now. */
  spend(steps = 1): boolean {
    this.left -= steps;
    return this.left <= 0;
  }
}

/** Runs the work to completion without pausing, and returns its result. */
export function finish<Result>(work: Work<Result>): Result {
  for (;;) {
    const step = work.next();
    if (step.done) return step.value;
  }
}
