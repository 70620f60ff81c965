/** The two halves of an operation in a history: what was asked, and what was answered. */
import type { HistoryEvent } from '../check/event.js';

/** The fields of an invocation. */
export type Request = Omit<HistoryEvent, 'process' | 'type' | 'time' | 'error'>;

/** The fields of the event that ends the operation. */
export type Answer = Pick<
  HistoryEvent,
  'value' | 'revision' | 'entries' | 'results' | 'error' | 'isSettled' | 'isRepeat'
> & {
  readonly type: 'ok' | 'fail' | 'info';
};
