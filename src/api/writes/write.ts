/**
 * The internal representation of a `Store` call that changes keys, such as `set` or `cas`. A
 * `Write` is a list of guards (preconditions) and operations, and an `Outcome` is its result.
 * `key-writes.ts` creates writes from the methods' arguments, and the engine's `write` applies them.
 */
import { type Expiry, finiteTtl } from '../call-options.ts';
import { anyKey, isOneKey, spanOf } from '../key-range.ts';
import { checkSettable } from '../level-keys.ts';
import type { KeySpan, StoreOperation } from '../operation.ts';
import { amountIn } from '../option-fields.ts';
import type { IncrementArguments, StoreEntry, WriteResult } from '../store.ts';
import { bytesOfWrite } from '../write-limits.ts';

/** The method that made a write. Idempotency records (`once`) store these names. */
export type WriteMethod =
  | 'set'
  | 'setMany'
  | 'cas'
  | 'increment'
  | 'delete'
  | 'deleteMany'
  | 'expire'
  | 'persist'
  | 'atomic';

export interface Write {
  readonly method: WriteMethod;
  /** The guards and operations, excluding the guards for the call's `lock` option. */
  readonly operations: readonly StoreOperation[];
}

/** The result of a write, as plain data that an idempotency record can store. */
export interface Effect {
  readonly succeeded: boolean;
  /** The current entries, if a condition did not hold. */
  readonly entries?: readonly (StoreEntry | undefined)[];
  /**
   * The revision at which a condition was found to fail, if the client found that before the
   * commit.
   */
  readonly revision?: number;
  /** The number of deleted keys, for `delete` and `deleteMany`. */
  readonly deleted?: number;
  /** The new number, for `increment`. */
  readonly total?: number;
  /** The moved entries, for an atomic write with a move. */
  readonly moved?: readonly StoreEntry[];
  readonly hasMore?: boolean;
}

export type Outcome = Effect & WriteResult;

export function isDeletion(method: WriteMethod): boolean {
  return method === 'delete' || method === 'deleteMany';
}

/**
 * Whether a write whose guard failed still uses up its idempotency key. An atomic write does not,
 * because its retry has new checks.
 */
export function recordsFailure(method: WriteMethod): boolean {
  return method !== 'atomic';
}

export function setOf(key: Uint8Array, value: Uint8Array, expiry: Expiry): StoreOperation {
  checkSettable(key);
  const { ttlMs, leaseId, keepTtl } = expiry;
  return { kind: 'set', key, value, ttlMs: finiteTtl(ttlMs), leaseId, keepTtl };
}

export function incrementOf(
  key: Uint8Array,
  args: IncrementArguments<unknown>,
  { ttlMs }: Pick<Expiry, 'ttlMs'>,
): Extract<StoreOperation, { readonly kind: 'increment' }> {
  checkSettable(key);
  return { kind: 'increment', key, by: amountIn(args), ttlMs: finiteTtl(ttlMs) };
}

/** Returns a guard that the key has `revision` (0: does not exist), or none for `undefined`. */
export function checkOf(key: Uint8Array, revision: number | undefined): StoreOperation[] {
  return revision === undefined ? [] : [{ kind: 'check', key, revision }];
}

/** Returns the keys that a write changes, a range around its ranges, and the size of its values. */
export function footprintOf({ operations }: Write): {
  keys: Uint8Array[];
  range: KeySpan | undefined;
  bytes: number;
} {
  const keys: Uint8Array[] = [];
  let range: KeySpan | undefined;
  let bytes = 0;
  for (const one of operations) {
    bytes += bytesOfWrite(one);
    if (one.kind === 'set' || one.kind === 'increment' || one.kind === 'expire') keys.push(one.key);
    else if (one.kind === 'delete' && isOneKey(one.span)) keys.push(one.span.start);
    else if (one.kind === 'delete') range = hullOf(range, one.span);
    else if (one.kind === 'move')
      range = hullOf(spanOf({ prefix: one.from }, anyKey), spanOf({ prefix: one.to }, anyKey));
  }
  return { keys, range, bytes };
}

/** Returns the smallest span that covers both. */
function hullOf(a: KeySpan | undefined, b: KeySpan): KeySpan {
  if (a === undefined) return b;
  const start = Buffer.compare(a.start, b.start) < 0 ? a.start : b.start;
  return { start, end: a.end && b.end && (Buffer.compare(a.end, b.end) > 0 ? a.end : b.end) };
}
