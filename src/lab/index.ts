/**
 * The checker of linearizability: `import { checkHistory } from 'balsa/chaos'`.
 *
 * Histories of any store can be checked here, and calls of any object against a model of one's own.
 */
import '../base/runtime/disposal.js';

export { type CallsResult, type CheckOptions, checkCalls } from './check/call-check.js';
export { type EventType, formatEvent, type HistoryEvent, type Nanoseconds } from './check/event.js';
export { readHistory } from './check/history.js';
export {
  checkHistory,
  type HistoryCheckOptions,
  type HistoryResult,
  type KeyResult,
} from './check/history-check.js';
export type { Json } from './check/json.js';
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
} from './check/model.js';
export { type Operation, operationsOf } from './check/operation.js';
export {
  type Band,
  historyPage,
  type PageHistory,
  type PageLeader,
} from './check/page/history-page.js';
export type { Verdict } from './check/search.js';
