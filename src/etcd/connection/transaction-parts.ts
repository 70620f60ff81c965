/**
 * Building blocks for translating balsa's store operations into an etcd transaction: `writesOf`
 * builds the puts and deletes, `sumOf` computes an increment in the client, and the remaining
 * functions build comparisons. `Writer` and `Conditions` assemble them into a request.
 */
import type { StoreOperation } from '../../api/operation.ts';
import type { LeaseId } from '../../api/store.ts';
import { exactSumOf, numberLike } from '../../protocol/number.ts';
import type { EtcdSpan, KeySpace } from '../key-space.ts';
import type { Outgoing } from '../protobuf/messages.ts';

/**
 * By default, etcd accepts at most this many comparisons, and this many writes, in one transaction.
 */
export const operationsMax = 128;

/**
 * Returns how many comparisons fit into a transaction that has an idempotency key and this many
 * writes. The key takes one comparison. If the writes leave no space for its put, they are nested in
 * groups of at least two, which takes two more (`withIdempotencyKey`).
 */
export function conditionsBeside(writes: number): number {
  return operationsMax - (writes < operationsMax ? 1 : 3);
}

/** A store operation, or an operation that only the etcd engine uses. */
export type EtcdOperation =
  | StoreOperation
  /**
   * Deletes the pieces of a range that lie between lock keys. If a condition fails, the whole write
   * fails and returns no entries.
   */
  | {
      readonly kind: 'pieces';
      readonly spans: readonly EtcdSpan[];
      readonly conditions: readonly Outgoing<'Compare'>[];
    };

export type OperationOf<Kind extends StoreOperation['kind']> = Extract<
  StoreOperation,
  { readonly kind: Kind }
>;

/** The last known state of a key that is to be incremented. */
export interface Counter {
  /** The encoded value, or `undefined` if the key does not exist. */
  readonly value: Uint8Array | undefined;
  /** The key's revision, or 0 if the key does not exist. */
  readonly revision: number;
}

/** The result of an increment. etcd has no increment operation, so the client writes the sum. */
export interface Sum {
  readonly key: Uint8Array;
  /** The key's revision before the increment. */
  readonly revision: number;
  readonly total: number;
  /** The total, encoded. */
  readonly value: Uint8Array;
}

/**
 * Computes an increment. Returns `undefined` if the value is not a number or the sum is not exact.
 * An existing key keeps its number format, and a new one is written as text if `isText`.
 */
export function sumOf(
  { key, by }: OperationOf<'increment'>,
  { value, revision }: Counter,
  isText: boolean,
): Sum | undefined {
  const total = exactSumOf(value, by);
  if (total === undefined) return undefined;
  const like = value ? value[0] : isText ? digit : undefined;
  return { key, revision, total, value: numberLike(like, total) };
}

/**
 * ASCII `0`, which makes `numberLike` write the number as text, as clients in other languages do.
 */
const digit = 0x30;

export interface RequestParts {
  readonly space: KeySpace;
  /** One sum for each increment, in order. */
  readonly sums: readonly Sum[];
  /** The leases for keys with a TTL, by TTL in milliseconds. */
  readonly leases: ReadonlyMap<number, { readonly id: LeaseId }>;
  /** Whether an etcd key is certain to exist if the comparisons hold. */
  readonly exists: (key: Uint8Array) => boolean;
}

export interface EtcdTransaction {
  readonly compare: readonly Outgoing<'Compare'>[];
  readonly success: readonly Outgoing<'RequestOp'>[];
  readonly failure: readonly Outgoing<'RequestOp'>[];
}

/** Returns how many puts and deletes `writesOf` builds for an operation. */
export function writeCountOf(one: EtcdOperation): number {
  if (one.kind === 'pieces') return one.spans.length;
  return Number(['set', 'delete', 'increment', 'expire'].includes(one.kind));
}

/** Builds the success branch of a transaction: the puts and deletes for these operations. */
export function writesOf(
  operations: readonly EtcdOperation[],
  { space, sums, leases, exists }: RequestParts,
): Outgoing<'RequestOp'>[] {
  const left = [...sums];
  return operations.flatMap((one): Outgoing<'RequestOp'> | Outgoing<'RequestOp'>[] => {
    if (one.kind === 'pieces') return one.spans.map((deleteRange) => ({ deleteRange }));
    if (one.kind === 'delete') return { deleteRange: space.span(one.span) };
    if (one.kind !== 'set' && one.kind !== 'increment' && one.kind !== 'expire') return [];
    const key = space.toEtcdKey(one.key);
    const lease = (one.kind === 'set' && one.leaseId) || leases.get(one.ttlMs ?? 0)?.id;
    if (one.kind === 'expire') return { put: { key, ignoreValue: true, lease } };
    const { value } = one.kind === 'set' ? one : (left.shift() as Sum);
    const keepsLease = (one.kind === 'increment' || one.keepTtl) && exists(key);
    return { put: keepsLease ? { key, value, ignoreLease: true } : { key, value, lease } };
  });
}

/**
 * Builds a transaction that only evaluates comparisons. It includes a read, because a member serves
 * a transaction without any from its own state, which may be outdated.
 */
export function testOf(compare: readonly Outgoing<'Compare'>[]): EtcdTransaction {
  const success = compare.slice(0, 1).map(({ key }) => ({ range: { key, countOnly: true } }));
  return { compare, success, failure: [] };
}

/** etcd's enum values for the field that a comparison tests, and for its operator. */
const target = { createRevision: 1, modRevision: 2, value: 3, lease: 4 } as const;
const result = { less: 2, notEqual: 3 } as const;

/** Holds if the key was last modified at `revision`. Revision 0 means that it does not exist. */
export function revisionIs(key: Uint8Array, revision: number): Outgoing<'Compare'> {
  return { target: target.modRevision, key, modRevision: revision };
}

/** Holds if the key was created at `revision`. Revision 0 means that it does not exist. */
export function createdAt(key: Uint8Array, revision: number): Outgoing<'Compare'> {
  return { target: target.createRevision, key, createRevision: revision };
}

export function exists(key: Uint8Array): Outgoing<'Compare'> {
  return { ...createdAt(key, 0), result: result.notEqual };
}

/** Holds if the key exists and is attached to a lease. */
export function hasLease(key: Uint8Array): Outgoing<'Compare'> {
  return { target: target.lease, result: result.notEqual, key };
}

/** Holds if no key in the span was modified after `revision`. */
export function notModifiedAfter(span: EtcdSpan, revision: number): Outgoing<'Compare'> {
  return { ...span, target: target.modRevision, result: result.less, modRevision: revision + 1 };
}

/** Never holds, because no key can have this revision. */
export function never(key: Uint8Array): Outgoing<'Compare'> {
  return revisionIs(key, Number.MAX_SAFE_INTEGER);
}

/** Holds if the key exists and is attached to this lease. */
export function leaseIs(key: Uint8Array, lease: LeaseId): Outgoing<'Compare'> {
  return { target: target.lease, key, lease };
}

/** Holds if the key is missing, or is not attached to this lease. */
export function leaseIsNot(key: Uint8Array, lease: LeaseId): Outgoing<'Compare'> {
  return { ...leaseIs(key, lease), result: result.notEqual };
}

/** Holds if every key in the span has no lease, or one with a lower id. */
export function leaseBelow(span: EtcdSpan, lease: LeaseId): Outgoing<'Compare'> {
  return { ...span, target: target.lease, result: result.less, lease };
}

/** Holds if no key in the span was created after `revision`. */
export function notCreatedAfter(span: EtcdSpan, revision: number): Outgoing<'Compare'> {
  const createRevision = revision + 1;
  return { ...span, target: target.createRevision, result: result.less, createRevision };
}

/** Holds if the span has at least one key and none of its values is empty. */
export function noValueIsEmpty(span: EtcdSpan): Outgoing<'Compare'> {
  return { ...span, target: target.value, result: result.notEqual };
}

/** Holds if the key exists and has this value. */
export function valueIs(key: Uint8Array, expected: Uint8Array): Outgoing<'Compare'> {
  return { target: target.value, key, value: expected };
}
