/** Whether what the clients of a run saw is linearizable, decided within a number of steps. */
import type { HistoryEvent } from '../../check/event.js';
import { fullLabelOf } from '../../check/label.js';
import { type Operation, operationsOf } from '../../check/operation.js';
import { checkPart, partsOf, problemOf } from '../../check/part.js';
import type { Verdict } from '../../check/search.js';
import { VirtualTime } from '../virtual-time.js';

export interface HistoryVerdict {
  readonly verdict: Verdict;
  /** Of an illegal history: which operation has no place. */
  readonly text?: string;
}

/** Steps limit the search, not time, so every machine reaches the same verdict. */
const stepsMax = 500_000;
const cacheMax = 500_000;

/** Checks the history of a store that is empty at the beginning. */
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
      // An illegal history has an operation without a place.
      const first = part.operations[stuck[0] ?? 0] as Operation;
      const atMs = (Number(first.invokedAt) / 1e6).toFixed(3);
      const where = `of process ${first.process} at ${atMs} ms`;
      const why = reason === undefined ? '' : `: ${reason}`;
      return { verdict, text: `no place for '${fullLabelOf(first)}' ${where}${why}` };
    }
    if (verdict === 'unknown') isDecided = false;
  }
  return { verdict: isDecided ? 'linearizable' : 'unknown' };
}
