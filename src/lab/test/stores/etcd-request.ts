/**
 * Checks a commit in `simulate` against etcd's default limits on request size and operation count,
 * so that a write which would be too large in production also fails in the simulation.
 *
 * No etcd server is involved. This file builds the request with the etcd engine's code and measures
 * it. If a limit is exceeded, it throws the error that the engine would create from the server's
 * response.
 */
import type { StoreOperation } from '../../../api/operation.ts';
import {
  type EtcdTransaction,
  type OperationOf,
  type Sum,
  operationsMax as serverOperationsMax,
  sumOf,
  writesOf,
} from '../../../etcd/connection/transaction-parts.ts';
import { classifyFailure } from '../../../etcd/failure.ts';
import type { KeySpace } from '../../../etcd/key-space.ts';
import { HeldLock } from '../../../etcd/locks/held-lock.ts';
import type { KeyValue } from '../../../etcd/locks/lock-keys.ts';
import { requestBytesMax } from '../../../etcd/plans/move-plan.ts';
import type { Outgoing } from '../../../etcd/protobuf/messages.ts';
import { encode } from '../../../etcd/protobuf/wire.ts';
import { Conditions } from '../../../etcd/writes/conditions.ts';
import { idempotencyKeyName } from '../../../etcd/writes/idempotency-key-use.ts';
import { withIdempotencyKey } from '../../../etcd/writes/idempotency-keys.ts';
import { checkComparisons } from '../../../etcd/writes/range-guards.ts';
import type { EtcdTarget } from './etcd-target.ts';

/**
 * A range that a transaction has read, with the keys in it. `guard` is the precondition that the
 * range is unchanged at commit time.
 */
export interface GuardedRange {
  readonly guard: OperationOf<'range'>;
  readonly keys: readonly Uint8Array[];
}

export interface RequestContext {
  readonly etcd: EtcdTarget;
  readonly space: KeySpace;
  /**
   * The maximum number of checks per commit. With `exactlyOnce`, this is one less than the
   * server's limit, because the idempotency key takes a check.
   */
  readonly operationsMax: number;
  readonly ranges: readonly GuardedRange[];
}

/** The request is only measured, so any lease id of the usual length will do. */
const lease = '7'.repeat(16);

/** Throws the error that this commit would get on etcd, if there is one. */
export function checkRequest(operations: readonly StoreOperation[], context: RequestContext): void {
  const { etcd, space, operationsMax, ranges } = context;
  let request = requestOf(operations, context);
  if (ranges.length > 0) checkComparisons(request.compare.length, operationsMax);
  if (etcd.exactlyOnce && request.success.length > 0) {
    const key = space.internalKey(idempotencyKeyName('key', 1, lease));
    request = withIdempotencyKey(request, { key, revision: 1, lease });
  }
  let refusal: string | undefined;
  if (encode('TxnRequest', request).length > requestBytesMax) refusal = 'request is too large';
  if (operationsIn(request) > serverOperationsMax) refusal = 'too many operations in txn request';
  if (refusal === undefined) return;
  const [address = ''] = etcd.addresses;
  throw classifyFailure({ address }, { code: 3, details: `etcdserver: ${refusal}` }).error;
}

function requestOf(given: readonly StoreOperation[], context: RequestContext): EtcdTransaction {
  const { space } = context;
  const operations = given.map((one) => (one.kind === 'lock' ? withLockKey(one, space) : one));
  const sums = operations
    .filter((one) => one.kind === 'increment')
    .map((one) => sumOf({ ...one, by: 0 }, { value: undefined, revision: 0 }, false) as Sum);
  const ranges = context.ranges.map(({ guard: { span, revision }, keys }) => ({
    span: space.span(span),
    revision,
    keys: keys.map((key) => ({ key: space.toEtcdKey(key), modRevision: revision }) as KeyValue),
  }));
  const conditions = new Conditions(operations, space, { sums, ranges, found: undefined });
  const exists = (key: Uint8Array): boolean => conditions.exists(key);
  const success = writesOf(operations, { space, sums, exists, leases: new Map() });
  return { compare: conditions.compare, success, failure: conditions.failure };
}

/**
 * Converts a precondition that a lock is held. On etcd that compares the lock's key, which a
 * simulated lock does not have, so this makes up a key of realistic length.
 */
function withLockKey({ lock }: OperationOf<'lock'>, space: KeySpace): StoreOperation {
  const key = space.lockStem(Buffer.from(`${lock.name}/${lease}`));
  const held = new HeldLock(lock.name, { key, createRevision: lock.token }, lock as never);
  return { kind: 'lock', lock: held };
}

/**
 * Counts operations as etcd does for its limit: the length of the longest of the transaction's
 * three lists, plus the count of its largest nested transaction.
 */
function operationsIn({
  compare = [],
  success = [],
  failure = [],
}: Outgoing<'TxnRequest'>): number {
  const nested = success.map(({ txn }) => (txn ? operationsIn(txn) : 0));
  const own = Math.max(compare.length, success.length, failure.length);
  return own + nested.reduce((most, count) => Math.max(most, count), 0);
}
