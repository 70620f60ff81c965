/**
 * Runs the linearizability checker on the history of client calls at the end of a simulator run.
 * The history is split into independent parts, and the search in each has a fixed budget of steps.
 * If a search exhausts its budget, the verdict is `unknown`.
 */
import type { HistoryEvent } from '../../check/event.ts';
import { fullLabelOf } from '../../check/label.ts';
import { type Operation, operationsOf } from '../../check/operation.ts';
import { checkPart, partsOf, problemOf } from '../../check/part.ts';
import type { Verdict } from '../../check/search.ts';
import { VirtualTime } from '../virtual-time.ts';

export interface HistoryVerdict {
  readonly verdict: Verdict;
  /** For an illegal history: which operation cannot be placed in any valid order. */
  readonly text?: string;
}

/**
 * The search is limited by steps and not by time, so that every computer reaches the same verdict.
 */
const stepsMax = 500_000;
const cacheMax = 500_000;

/** Checks whether a history is linearizable, assuming that the store was initially empty. */
export function verdictOf(history: readonly HistoryEvent[]): HistoryVerdict {
  const limits = {
    clock: new VirtualTime(),
    deadlineMs: Number.POSITIVE_INFINITY,
    cacheMax,
    stepsMax,
  };
  let isDecided = true;
  for (const part of partsOf(operationsOf(history))) {
    const { verdict, stuck, reason } = checkPart(problemOf(part), limits);
    if (verdict === 'illegal') {
      // An illegal history always has an operation that cannot be placed.
      const first = part.operations[stuck[0] ?? 0] as Operation;
      const atMs = (Number(first.invokedAt) / 1e6).toFixed(3);
      const where = `called by process ${first.process} at ${atMs} ms`;
      const why = reason === undefined ? '.' : `: ${reason}`;
      const text = `No valid order of the operations includes '${fullLabelOf(first)}', ${where}${why}`;
      return { verdict, text };
    }
    if (verdict === 'unknown') isDecided = false;
  }
  return { verdict: isDecided ? 'linearizable' : 'unknown' };
}
