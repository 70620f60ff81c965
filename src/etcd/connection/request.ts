/** Operations of the store as a transaction of etcd. */
import type { StoreOperation } from '../../api/operation.js';
import type { LeaseId } from '../../api/store.js';
import { numberAt, numberLike } from '../../protocol/number.js';
import type { EtcdSpan, KeySpace } from '../key-space.js';
import type { Given } from '../protobuf/messages.js';

/** An operation of the store, or a part that only etcd has. */
export type EtcdOperation =
  | StoreOperation
  /** Deletes the spans. If the condition fails, the write does, and has no entries. */
  | {
      readonly kind: 'pieces';
      readonly spans: readonly EtcdSpan[];
      readonly condition: Given<'Compare'>;
    };

export type OperationOf<Kind extends StoreOperation['kind']> = Extract<
  StoreOperation,
  { readonly kind: Kind }
>;

/** What is known of a key that is to be incremented. */
export interface Counter {
  /** Encoded; `undefined` for a key that does not exist. */
  readonly value: Uint8Array | undefined;
  /** 0 for a key that does not exist. */
  readonly revision: number;
}

/** What an increment comes to. etcd cannot add, so it gets the sum. */
export interface Sum {
  readonly key: Uint8Array;
  /** Of the key, before. */
  readonly revision: number;
  readonly total: number;
  /** The total, encoded. */
  readonly value: Uint8Array;
}

/** `undefined` if the key has another value than a number. */
export function sumOf(
  { key, by }: OperationOf<'increment'>,
  { value, revision }: Counter,
  isText: boolean,
): Sum | undefined {
  const bytes = Buffer.from(value ?? []);
  const number = value ? numberAt(bytes, 0, bytes.length) : 0;
  if (number === undefined || !Number.isFinite(number + by)) return undefined;
  const total = number + by;
  const like = value ? bytes[0] : isText ? digit : undefined;
  return { key, revision, total, value: numberLike(like, total) };
}

/** Programs in other languages write numbers as text. */
const digit = 0x30;

export interface RequestParts {
  readonly space: KeySpace;
  /** For each increment, in order. */
  readonly sums: readonly Sum[];
  /** The leases of keys that end after a time, by that time in ms. */
  readonly leases: ReadonlyMap<number, { readonly id: LeaseId }>;
  /** Whether a key of etcd exists if the comparisons hold. */
  readonly exists: (key: Uint8Array) => boolean;
}

export interface EtcdTransaction {
  readonly compare: readonly Given<'Compare'>[];
  readonly success: readonly Given<'RequestOp'>[];
  readonly failure: readonly Given<'RequestOp'>[];
}

/** What a transaction does if its comparisons hold. */
export function writesOf(
  operations: readonly EtcdOperation[],
  { space, sums, leases, exists }: RequestParts,
): Given<'RequestOp'>[] {
  const left = [...sums];
  return operations.flatMap((one): Given<'RequestOp'> | Given<'RequestOp'>[] => {
    if (one.kind === 'pieces') return one.spans.map((deleteRange) => ({ deleteRange }));
    if (one.kind === 'delete') return { deleteRange: space.span(one.span) };
    if (one.kind !== 'set' && one.kind !== 'increment' && one.kind !== 'expire') return [];
    const key = space.inside(one.key);
    const lease = (one.kind === 'set' && one.leaseId) || leases.get(one.ttlMs ?? 0)?.id;
    if (one.kind === 'expire') return { put: { key, ignoreValue: true, lease } };
    const { value } = one.kind === 'set' ? one : (left.shift() as Sum);
    const keepsLease = (one.kind === 'increment' || one.keepTtl) && exists(key);
    return { put: keepsLease ? { key, value, ignoreLease: true } : { key, value, lease } };
  });
}

/** What a comparison looks at. */
const target = { createRevision: 1, modRevision: 2, value: 3, lease: 4 } as const;
const result = { less: 2, notEqual: 3 } as const;

/** Revision 0 stands for a key that does not exist. */
export function revisionIs(key: Uint8Array, revision: number): Given<'Compare'> {
  return { target: target.modRevision, key, modRevision: revision };
}

/** Revision 0 stands for a key that does not exist. */
export function createdAt(key: Uint8Array, revision: number): Given<'Compare'> {
  return { target: target.createRevision, key, createRevision: revision };
}

export function exists(key: Uint8Array): Given<'Compare'> {
  return { ...createdAt(key, 0), result: result.notEqual };
}

/** Fails if the key does not exist. */
export function hasLease(key: Uint8Array): Given<'Compare'> {
  return { target: target.lease, result: result.notEqual, key };
}

/** Holds if no key of the span was set after the revision. */
export function setUpTo(span: EtcdSpan, revision: number): Given<'Compare'> {
  return { ...span, target: target.modRevision, result: result.less, modRevision: revision + 1 };
}

/** Always fails: no key is at this revision. */
export function never(key: Uint8Array): Given<'Compare'> {
  return revisionIs(key, Number.MAX_SAFE_INTEGER);
}

/** Fails if the key does not exist. */
export function leaseIs(key: Uint8Array, lease: LeaseId): Given<'Compare'> {
  return { target: target.lease, key, lease };
}

/** Holds if no key of the span was created after the revision. */
export function createdUpTo(span: EtcdSpan, revision: number): Given<'Compare'> {
  const createRevision = revision + 1;
  return { ...span, target: target.createRevision, result: result.less, createRevision };
}

/** Fails if the span has no keys. */
export function noValueIsEmpty(span: EtcdSpan): Given<'Compare'> {
  return { ...span, target: target.value, result: result.notEqual };
}

/** Fails if the key does not exist. */
export function valueIs(key: Uint8Array, expected: Uint8Array): Given<'Compare'> {
  return { target: target.value, key, value: expected };
}
