/**
 * Everything that a feature (the queue, the cache or an adapter) may use of the database. Apart from
 * this file, a feature imports only `base/` and other features, which `test/tidy/tables.ts` enforces.
 *
 * A feature is bundled apart from the store, and its `store` may be the application's wrapper around
 * one. So nothing here may depend on the class of a store, or on state in a module. Whatever goes
 * beyond the public API travels through `api/hooks.ts` or the call context.
 */

// ── The public API ──
// A feature reads and writes only through these types, so a wrapper sees all of its calls.

export type { Codec, CodecName } from './api/codec.ts';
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
  SetOptions,
  Store,
  StoreEntry,
  StoreInfo,
  Transaction,
  Value,
  WriteResult,
} from './api/store.ts';
// In the package, this is an import of `balsa`, so no feature contains a copy of the store.
export { openStore } from './index.ts';
export type { OpenOptions } from './open-store.ts';

// ── The store's hooks ──
// What the public API does not offer: cheaper scans, reads and writes that a full transaction may
// drop, keys under `level/`, the store's identity and free space, and the failed writes of its
// client that may still be applied.

export { entryPages, getOptional, lateWritesOf, setOptional } from './api/hooks.ts';
export { asRecordKey } from './api/key-range.ts';
export type { LateWrites } from './api/late-writes.ts';
export { isSameStore } from './api/store-info.ts';
export { type Usage, usageOf } from './api/store-usage.ts';

// ── The call context ──
// The transactions, locks, cache loads and job handlers that enclose a call, and the means to take
// part in a transaction.

export { type Activity, enclosing, type Load, refuseInTransaction } from './api/call-context.ts';
export { type EnclosingRun, pendingCallsOf } from './api/transactions/enclosing.ts';
export { asJoined } from './api/transactions/pending-calls.ts';

// ── Timeouts and failures ──
// A feature's calls time out, abort and report the outcome of a failed write as the store's do.

export { type Call, unboundedCall } from './api/bounds/bounded-call.ts';
export {
  CallLimit,
  type CallLimitOptions,
  callClock,
  callTimeout,
} from './api/bounds/call-limit.ts';
export { orRejected } from './api/store-errors.ts';
export {
  failureOf,
  isRejectedForSize,
  outcomeClaimedBy,
  type Settle,
  settledBy,
} from './api/write-outcome.ts';

// ── Keys and size limits ──
// The features' own prefixes, and the store's limits and checks, with which a feature rejects a call
// before it has written a part of it.

export { anyKey, keyBytes, rangeFields } from './api/key-range.ts';
export {
  infoOf,
  reportedInfoOf,
  type SizeLimits,
  sizeLimitsOf,
  tooLarge,
  type WriteLimits,
} from './api/write-limits.ts';
export { checkValueSize, valueTooLarge } from './protocol/encoding/value-errors.ts';
export { type ReservedName, reservedPrefixes } from './protocol/reserved-keys.ts';

// ── Values ──
// The store's encodings, for a feature that packs the application's values into records of its own.

export { bufferOf, plainBytesOf, unpooled } from './protocol/bytes.ts';
export { codecs } from './protocol/codecs.ts';
export { jsonToBytes, strictJsonToBytes } from './protocol/encoding/json-writer.ts';
export { customToJsonOf } from './protocol/encoding/supported.ts';
export { isWellFormed } from './protocol/text.ts';
export { applyToJson, encodeWithToJson } from './protocol/to-json.ts';
export { checkBytes, decodeValue, requireAttached, valueToBytes } from './protocol/value.ts';

// ── Utilities ──
// The location of balsa's code, assertions, and the text format of Prometheus.

export { codeFile } from './built-file.ts';
export { assert } from './raft/assert.ts';
export { formatMetricFamily, quoted } from './status/prometheus-text.ts';
