/**
 * Provides a compact notation for sequential histories, as a list of request and response pairs.
 */
import type { HistoryEvent } from '../../../src/lab/check/event.ts';

export type Fields = Partial<HistoryEvent>;

/** A request and its response. Each call starts after the previous one has completed. */
export type Call = readonly [Fields, Fields];

export function historyOf(calls: readonly Call[]): HistoryEvent[] {
  return calls.flatMap(([request, response], process): HistoryEvent[] => {
    const { op = 'get', key = request.range || request.steps ? '' : 'x' } = request;
    return [
      { process, type: 'invoke', op, key, ...request, time: 10 * process },
      { process, type: 'ok', op, key, time: 10 * process + 5, ...response },
    ];
  });
}
