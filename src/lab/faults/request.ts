/**
 * The two halves of an operation in a Jepsen-style history: the request that a test workload makes,
 * and the response that it gets. Both are subsets of `HistoryEvent`. Whoever records the history
 * adds the process number and the timestamp.
 */
import type { HistoryEvent } from '../check/event.ts';

/** The fields of the event that invokes an operation. */
export type Request = Omit<HistoryEvent, 'process' | 'type' | 'time' | 'error'>;

/**
 * The fields of the event that completes an operation. `type` is `ok` if it took effect, `fail` if
 * it certainly did not, and `info` if the outcome is unknown.
 */
export type OperationResponse = Pick<
  HistoryEvent,
  'value' | 'revision' | 'entries' | 'results' | 'error' | 'isSettled' | 'isRepeat'
> & {
  readonly type: 'ok' | 'fail' | 'info';
};
