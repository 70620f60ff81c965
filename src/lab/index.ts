/**
 * The linearizability checker: `import { checkHistory } from 'balsa/chaos'`.
 *
 * A history is a log of concurrent operations, with the times at which each was invoked and
 * completed. It is linearizable if every operation appears to take effect atomically at some point
 * between those two times.
 *
 * To check the history of any key-value store, parse its events with `readHistory`, pair them into
 * operations with `operationsOf`, and pass those to `checkHistory`. `historyPage` renders histories
 * as an HTML page. To check the calls of any other object against your own sequential `Model`, use
 * `checkCalls`.
 */

export { type CallsResult, type CheckOptions, checkCalls } from './check/call-check.ts';
export { type EventType, formatEvent, type HistoryEvent, type Nanoseconds } from './check/event.ts';
export { readHistory } from './check/history.ts';
export {
  checkHistory,
  type HistoryCheckOptions,
  type HistoryResult,
  type KeyResult,
} from './check/history-check.ts';
export type { Json } from './check/json.ts';
export {
  type AppendInput,
  appendModel,
  type BankInput,
  bankModel,
  type Call,
  type CasInput,
  casModel,
  type Model,
  type RegisterInput,
  registerModel,
} from './check/model.ts';
export { type Operation, operationsOf } from './check/operation.ts';
export {
  type Band,
  historyPage,
  type PageHistory,
  type PageLeader,
} from './check/page/history-page.ts';
export type { Verdict } from './check/search.ts';
