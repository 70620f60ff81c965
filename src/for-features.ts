/**
 * The interface between the database and the features: the queue, the cache and the adapters.
 * A feature may import only this file, `base/` and other features (`test/tidy/tables.ts`).
 */

// Timeouts and abort signals.
export { type Call, unboundedCall } from './api/bounds/bounded-call.ts';
export {
  CallLimit,
  type CallLimitOptions,
  callClock,
  callTimeout,
} from './api/bounds/call-limit.ts';
// The callback that a call is made in.
export {
  type Activity,
  enclosing,
  type Load,
  refuseInTransaction,
  transactionOn,
} from './api/call-context.ts';
// The public API of a store.
export type { Codec, CodecName } from './api/codec.ts';
// Keys and size limits.
export { anyKey, asRecordKey, keyBytes, rangeFields } from './api/key-range.ts';
// The store's internal hooks.
export { type LateWrites, lateWritesOf } from './api/late-writes.ts';
export {
  byPage,
  optionalRead,
  optionalWrite,
  type PagedEntries,
  withoutValues,
} from './api/optional-access.ts';
export type {
  Atomic,
  AtomicResult,
  BalsaAtomic,
  BasicStore,
  BasicTransaction,
  Change,
  ExpiryOptions,
  Key,
  KeyRange,
  Lease,
  LeaseId,
  MoveResult,
  ReadOptions,
  ReadRange,
  SetOptions,
  Store,
  StoreEntry,
  StoreInfo,
  Transaction,
  Value,
  WriteResult,
} from './api/store.ts';
// The outcome of a failed write.
export { orRejected } from './api/store-errors.ts';
export { isSameStore } from './api/store-info.ts';
export { asJoined, type PendingCalls } from './api/transactions/pending-calls.ts';
export type { TransactionRun } from './api/transactions/run.ts';
export {
  infoOf,
  reportedInfoOf,
  type SizeLimits,
  sizeLimitsOf,
  tooLarge,
  type WriteLimits,
} from './api/write-limits.ts';
export {
  failureOf,
  isRejectedForSize,
  outcomeClaimedBy,
  type Settle,
  settledBy,
} from './api/write-outcome.ts';
// Helpers that have nothing to do with a store.
export { codeFile } from './built-file.ts';
export type { OpenOptions } from './open-store.ts';

// The encoding of values.
export { bufferOf, plainBytesOf, unpooled } from './protocol/bytes.ts';
export { codecs } from './protocol/codecs.ts';
export { keysOfArray } from './protocol/encoding/array-keys.ts';
export { levelsMax } from './protocol/encoding/byte-reader.ts';
export { jsonToBytes, strictJsonToBytes } from './protocol/encoding/json-writer.ts';
export { kindOf, type ObjectKind } from './protocol/encoding/kind.ts';
export { errorOf, setHidden, setProperty } from './protocol/encoding/parts.ts';
export { errorNames } from './protocol/encoding/structured-format.ts';
export { dataFieldsOf, hiddenFieldsOf } from './protocol/encoding/structured-writer.ts';
export { customToJsonOf, rejectInstance, toJsonAdvice } from './protocol/encoding/supported.ts';
export {
  checkValueSize,
  mapKey,
  notCloneable,
  type PathStep,
  valueTooLarge,
} from './protocol/encoding/value-errors.ts';
export { type ReservedName, reservedPrefixes } from './protocol/reserved-keys.ts';
export { isWellFormed } from './protocol/text.ts';
export { checkBytes, decodeValue, requireAttached, valueToBytes } from './protocol/value.ts';
export { assert } from './raft/assert.ts';
export { formatMetricFamily, quoted } from './status/prometheus-text.ts';
