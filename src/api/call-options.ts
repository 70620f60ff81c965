/**
 * The options of a `Store` method after validation (`method-options.ts`). Each type corresponds to a
 * public option type in `store-options.ts`, but has all of its fields. The rest of the code calls
 * such an object a `call`.
 */

import type { Clock } from '../base/time/clock.ts';
import type { Consistency } from '../protocol/frames.ts';
import type { NodeId } from '../raft/index.ts';
import type { LeaseId, Lock, WriteName } from './store.ts';

/** Validated `CallOptions`. */
export interface CheckedCall {
  readonly timeoutMs: number;
  readonly signal: AbortSignal | undefined;
  readonly node: NodeId | undefined;
}

/**
 * Starts the call's timeout now. Returns a function that gives a copy of `call` whose `timeoutMs`
 * is the time remaining, at least 1 ms.
 */
export function remainderOf<Call extends CheckedCall>(call: Call, clock: Clock): () => Call {
  const endMs = clock.nowMs() + call.timeoutMs;
  return () => ({ ...call, timeoutMs: Math.max(1, Math.ceil(endMs - clock.nowMs())) });
}

/** A validated idempotency key (the `once` option). */
export interface OnceKey {
  readonly name: string;
  /** The store key of the record that holds the write's result. */
  readonly key: Uint8Array;
  readonly ttlMs: number;
  /** The hash of the fingerprint that the caller passed. */
  readonly fingerprint: Uint8Array | undefined;
  readonly onRepeat: (() => void) | undefined;
}

/** Validated `ReserveOptions`. Not every kind of call accepts them. */
export interface Reserve {
  readonly reserveBytes?: number | undefined;
}

/** Validated `WriteOptions`. */
export interface WriteCall extends CheckedCall {
  readonly once: OnceKey | WriteName | undefined;
  readonly lock: readonly Lock[] | undefined;
}

/** Validated `TransactionOptions`. */
export interface CheckedTransaction extends WriteCall, Reserve {
  readonly once: OnceKey | undefined;
}

export function isOnceKey(once: WriteCall['once']): once is OnceKey {
  return once !== undefined && 'key' in once;
}

/** Whether a write has a lock or an idempotency key. */
export function isGuarded({ once, lock }: WriteCall): boolean {
  return lock !== undefined || isOnceKey(once);
}

/** Validated `ReadOptions`, without the revision. */
export interface ReadCall extends CheckedCall {
  readonly consistency: Consistency;
}

/** Validated `ReadOptions`. */
export interface CheckedRead extends ReadCall {
  /** The revision to read, or 0 for the latest. */
  readonly revision: number;
}

/** Validated `RangeOptions`. */
export interface CheckedRange extends CheckedRead {
  readonly limit: number;
  readonly reverse: boolean;
}

/** Validated `ExpiryOptions`. The three fields are mutually exclusive. */
export interface Expiry {
  readonly ttlMs: number | undefined;
  readonly leaseId: LeaseId | undefined;
  readonly keepTtl: boolean;
}

/** Returns the TTL for a write operation, in which `undefined` stands for none. */
export function finiteTtl(ttlMs: number | undefined): number | undefined {
  return ttlMs === Infinity ? undefined : ttlMs;
}

export function hasExpiry({ ttlMs, leaseId, keepTtl }: Partial<Expiry>): boolean {
  return keepTtl === true || (ttlMs ?? leaseId) !== undefined;
}

/** Validated `SetOptions`. */
export interface CheckedSet extends WriteCall, Expiry {
  readonly ifAbsent: boolean;
  readonly ifPresent: boolean;
  /**
   * The required revision, or `undefined` for none. 0 means that the key must not exist, and is
   * also set by `ifAbsent`.
   */
  readonly ifRevision: number | undefined;
}

/** Validated `DeleteOptions`. */
export interface CheckedDelete extends WriteCall {
  readonly ifRevision: number | undefined;
}

/** Validated `IncrementOptions`. */
export interface CheckedIncrement extends WriteCall, Pick<Expiry, 'ttlMs'> {}

/** Validated `BreakLockOptions`. */
export interface CheckedBreak extends CheckedCall {
  readonly token: number | undefined;
}

/** Validated `LeaseOptions`. */
export interface CheckedLease extends CheckedCall, Reserve {
  readonly ttlMs: number;
}

/** Validated `WatchOptions`. */
export interface CheckedWatch extends Pick<CheckedCall, 'node' | 'signal'> {
  readonly since: number | undefined;
}
