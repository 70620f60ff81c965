/** A call that changes keys, as data: its guards and operations, and what it comes to. */
import type { Expiry } from '../call-options.js';
import { anyKey, isOneKey, spanOf } from '../key-range.js';
import type { KeySpan, Move, StoreOperation } from '../operation.js';
import type { StoreEntry, WriteResult } from '../store.js';
import { bytesOfWrite } from '../write-limits.js';

/** Records of `once` store these names. */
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
  /** Without the locks of its call. */
  readonly operations: readonly StoreOperation[];
}

/** What a write has come to. It is plain data, which the record of `once` keeps. */
export interface Effect {
  readonly succeeded: boolean;
  /** What is there, if a condition did not hold. */
  readonly entries?: readonly (StoreEntry | undefined)[];
  /** Only of a failure that was found before the commit: the revision at which it was. */
  readonly revision?: number;
  /** Only of `delete` and `deleteMany`. */
  readonly deleted?: number;
  /** Only of `increment`: the new number. */
  readonly total?: number;
  /** Only of an atomic write with a move. */
  readonly moved?: readonly StoreEntry[];
  readonly hasMore?: boolean;
}

export type Outcome = Effect & WriteResult;

export function isDeletion(method: WriteMethod): boolean {
  return method === 'delete' || method === 'deleteMany';
}

/** Whether a failed guard uses up a key of `once`. The checks of an atomic write are made anew. */
export function recordsFailure(method: WriteMethod): boolean {
  return method !== 'atomic';
}

export function setOf(key: Uint8Array, value: Uint8Array, expiry: Expiry): StoreOperation {
  const { ttlMs, leaseId, keepTtl } = expiry;
  return { kind: 'set', key, value, ttlMs, leaseId, keepTtl };
}

export function checkOf(key: Uint8Array, revision: number | undefined): StoreOperation[] {
  return revision === undefined ? [] : [{ kind: 'check', key, revision }];
}

/** What a write changes, and the bytes of its values: its place in the order of calls. */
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
    else if (one.kind === 'delete') range = one.span;
    else if (one.kind === 'move') range = spanAround(one);
  }
  return { keys, range, bytes };
}

/** Both prefixes, and what lies between them. */
function spanAround({ from, to }: Move): KeySpan {
  const [start, last] = Buffer.compare(from, to) < 0 ? [from, to] : [to, from];
  return { start, end: spanOf({ prefix: last }, anyKey).end };
}
