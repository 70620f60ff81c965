/**
 * Implements exactly-once writes on etcd: a write is applied at most once, no matter how often it
 * is sent, and never after a later write of the same store. This covers all keys, or with
 * `exactlyOnce: false` only those of the adapters and the cache (`api/late-writes.ts`). etcd does
 * not deduplicate requests, so a write that is resent after a lost response could otherwise be
 * applied twice.
 *
 * Each write also sets a hidden idempotency key, which no other write in flight uses. The
 * transaction requires this key to be unchanged since its last use:
 *
 *     if   the key is at revision 7, and the write's own conditions hold
 *     then write, and set the key        now it is at revision 9, so a duplicate fails the check
 *     else read the key
 *
 * The keys are pooled and reused, and all of them are attached to one lease. When the lease expires
 * they are deleted, and writes still in flight fail because the lease is gone.
 * `idempotency-key-use.ts` determines the outcome of a write that got no response, and frees its
 * key. `unsettled-writes.ts` delays later writes until then.
 */
import type { CheckedCall } from '../../api/call-options.ts';
import { isRaftError } from '../../base/errors.ts';
import { CallDeadline } from '../../base/time/call-deadline.ts';
import type { Connection } from '../connection/connection.ts';
import {
  conditionsBeside,
  type EtcdTransaction,
  operationsMax,
  revisionIs,
} from '../connection/transaction-parts.ts';
import { etcdErrorIn } from '../failure.ts';
import type { KeySpace } from '../key-space.ts';
import { backgroundCall, EtcdLease, grantLease } from '../leases/lease.ts';
import type { Outgoing, Received } from '../protobuf/messages.ts';
import type { WriteAttempts } from './attempts.ts';
import {
  type IdempotencyKey,
  IdempotencyKeyUse,
  type IdempotencySession,
  idempotencyKeyName,
} from './idempotency-key-use.ts';
import { UnsettledWrites } from './unsettled-writes.ts';

/** How long the keys outlive an application that exits without closing its store. */
const sessionTtlMs = 60_000;
/**
 * The TTL with the `retry` option. A write can no longer be retried once its client has been
 * disconnected for this long.
 */
const retrySessionTtlMs = 86_400_000;

/**
 * The response to a write. If the original response was lost, `responses` is undefined and only the
 * revision is known.
 */
export interface WriteResponse {
  readonly succeeded: boolean;
  readonly revision: number;
  readonly responses: readonly Partial<Received<'ResponseOp'>>[] | undefined;
}

export class IdempotencyKeys {
  readonly #connection: Connection;
  readonly #space: KeySpace;
  /** Whether the writes to an etcd key need an idempotency key. */
  readonly #isNeeded: (key: Uint8Array) => boolean;
  /**
   * Whether every write needs an idempotency key, so that a write that is too large to include one
   * must fail.
   */
  readonly isRequired: boolean;
  readonly #unsettled: UnsettledWrites;
  #session: IdempotencySession | undefined;
  /** The running request for the session's lease. Also resolves if that times out. */
  #opening: Promise<void> | undefined;

  constructor(
    connection: Connection,
    space: KeySpace,
    needs: 'all' | ((key: Uint8Array) => boolean),
  ) {
    this.#connection = connection;
    this.#space = space;
    this.#isNeeded = needs === 'all' ? () => true : needs;
    this.isRequired = needs === 'all';
    this.#unsettled = new UnsettledWrites(connection.clock);
  }

  /** Whether a put of this etcd key can be sent immediately and without an idempotency key. */
  isPlain(key: Uint8Array): boolean {
    return this.#unsettled.isEmpty && !this.#isNeeded(key);
  }

  /**
   * Whether to add an idempotency key to a transaction. If the key does not fit within etcd's
   * operation limit, it is omitted unless `isRequired` is true.
   */
  covers({ compare, success, failure }: EtcdTransaction): boolean {
    const conditions = Math.max(compare.length, failure.length);
    const conditionsMax = conditionsBeside(success.length);
    const hasRoom = conditions <= conditionsMax && success.length <= operationsMax;
    return (hasRoom || this.isRequired) && this.#needs(success);
  }

  /** Waits until no failed write that had an idempotency key can still be applied. */
  async settleEarlier(remaining: () => CheckedCall): Promise<void> {
    if (!this.#unsettled.isEmpty) await this.#unsettled.settled(remaining());
  }

  /**
   * Executes a transaction exactly once. `remaining` returns the call's options with its remaining
   * timeout.
   */
  async write(
    transaction: EtcdTransaction,
    remaining: () => CheckedCall,
    attempts: WriteAttempts,
  ): Promise<WriteResponse> {
    attempts.isRepeatable = true;
    for (;;) {
      const session = this.#session ?? (await this.#open(remaining()));
      // The key is taken only when the request is about to be sent. etcd then holds as many keys as
      // there are requests in flight, however many writes are waiting.
      let use: IdempotencyKeyUse | undefined;
      const request = (): EtcdTransaction => {
        const taken = new IdempotencyKeyUse(this.#connection, this.#take(session), attempts);
        const { key, revision } = taken.idempotencyKey;
        use = taken;
        attempts.settle = () => taken.settle();
        return withIdempotencyKey(transaction, { key, revision, lease: session.lease.id });
      };
      const write = { transaction, remaining, attempts };
      try {
        const response = await this.#connection.call('txn', request, remaining(), attempts).then(
          (received) => afterResponse(received, use as IdempotencyKeyUse, write),
          (error) => (use ? this.#afterError(error, use, write) : Promise.reject(error)),
        );
        if (response) return response;
      } catch (error) {
        if (use && attempts.mayStillArrive) this.#unsettled.add(use.fence.bind(use));
        throw error;
      }
    }
  }

  async close(): Promise<void> {
    await this.#session?.lease.close();
  }

  #needs(writes: readonly Outgoing<'RequestOp'>[]): boolean {
    return writes.some(({ put, deleteRange, txn }) => {
      const key = (put ?? deleteRange)?.key;
      return key ? this.#isNeeded(key) : this.#needs(txn?.success ?? []);
    });
  }

  #take(session: IdempotencySession): IdempotencyKey {
    const idempotencyKey = session.free.pop();
    if (idempotencyKey) return idempotencyKey;
    session.count += 1;
    const [key, fenceKey] = (['key', 'fence'] as const).map((kind) =>
      this.#space.internalKey(idempotencyKeyName(kind, session.count, session.lease.id)),
    ) as [Uint8Array, Uint8Array];
    return { key, fenceKey, session, revision: 0 };
  }

  /**
   * Waits for the session's lease. All writes share one request for it, which has its own timeout,
   * because the write that has waited longest may have too little time left for a response.
   */
  async #open(call: CheckedCall): Promise<IdempotencySession> {
    const connection = this.#connection;
    using deadline = new CallDeadline({
      clock: connection.clock,
      signals: [call.signal],
      timeoutMs: call.timeoutMs,
      late: () => connection.timeoutError(call),
    });
    while (this.#session === undefined) {
      deadline.throwIfReached();
      this.#opening ??= this.#grant();
      await deadline.race(this.#opening);
    }
    return this.#session;
  }

  async #grant(): Promise<void> {
    const ttlMs = this.#connection.retry ? retrySessionTtlMs : sessionTtlMs;
    try {
      const grant = await grantLease(this.#connection, { ...backgroundCall, ttlMs });
      const lease = new EtcdLease(this.#connection, grant);
      // Drop a lost session without revoking its lease. The lease may still exist, and writes in
      // flight may still use it.
      lease.signal.addEventListener('abort', () => {
        this.#session = undefined;
      });
      this.#session = { lease, free: [], count: 0 };
    } catch (error) {
      if (!isRaftError(error, 'RAFT_TIMEOUT')) throw error;
    } finally {
      this.#opening = undefined;
    }
  }

  /**
   * Handles the failure of a request that was sent. Resolves to `undefined` if nothing was applied
   * and the key has become unusable, so that the caller tries another.
   */
  async #afterError(
    error: unknown,
    use: IdempotencyKeyUse,
    { remaining, attempts }: KeyedWrite,
  ): Promise<WriteResponse | undefined> {
    const { session, revision: unchanged } = use.idempotencyKey;
    if (!attempts.isInDoubt) use.free(unchanged);
    if (etcdErrorIn(error) !== 'leaseNotFound') throw error;
    const mustSettle = attempts.isInDoubt && (this.#connection.retry || attempts.outlastsLeases);
    if (!mustSettle && (await use.isAlive(remaining()))) throw error;
    if (!attempts.isInDoubt) {
      // The session's lease is already gone in etcd.
      session.lease.close().catch(() => undefined);
      return undefined;
    }
    // A lease expired while the write was being retried. If it was the session's, `settle` rejects.
    const { revision } = await use.settle(remaining());
    if (revision) return { succeeded: true, revision, responses: undefined };
    attempts.notDone();
    throw error;
  }
}

interface KeyedWrite {
  readonly transaction: EtcdTransaction;
  readonly remaining: () => CheckedCall;
  readonly attempts: WriteAttempts;
}

/**
 * Derives the result of a write from etcd's response. Resolves to `undefined` if nothing was applied
 * and the key has become unusable, so that the caller tries another.
 */
async function afterResponse(
  { succeeded, responses, header }: Received<'TxnResponse'>,
  use: IdempotencyKeyUse,
  { transaction, remaining, attempts }: KeyedWrite,
): Promise<WriteResponse | undefined> {
  const { idempotencyKey } = use;
  const revision = header?.revision ?? 0;
  if (succeeded) {
    use.free(revision);
    const isFull = transaction.success.length === operationsMax;
    const own = isFull ? responses.flatMap(({ txn }) => txn?.responses ?? []) : responses;
    return { succeeded, revision, responses: own };
  }
  const found = responses[0]?.range?.kvs[0];
  const foundRevision = found?.modRevision ?? 0;
  if (foundRevision > idempotencyKey.revision) {
    // An earlier attempt was applied, or a proxy sent this one twice.
    use.free(foundRevision);
    return { succeeded: true, revision: foundRevision, responses: undefined };
  }
  attempts.ended('none');
  if (attempts.isInDoubt) {
    // An earlier attempt may still arrive and find that the conditions hold.
    const settled = await use.settle(remaining());
    if (settled.revision)
      return { succeeded: true, revision: settled.revision, responses: undefined };
  } else if (foundRevision < idempotencyKey.revision) {
    // The lease has expired or etcd was restored, so the other free keys are stale too.
    idempotencyKey.session.free.length = 0;
    return undefined;
  } else {
    use.free(idempotencyKey.revision);
  }
  return { succeeded, revision, responses: responses.slice(1) };
}

/** Makes a transaction require that the idempotency key is at `revision`, and write that key. */
export function withIdempotencyKey(
  { compare, success, failure }: EtcdTransaction,
  { key, revision, lease }: { key: Uint8Array; revision: number; lease: string },
): EtcdTransaction {
  let writes = success;
  if (success.length === operationsMax) {
    // The writes already reach etcd's operation limit, so they move into nested transactions to
    // leave space for the key's put. etcd applies the limit to each of those separately, reduced by
    // the longest list of the outer transaction.
    const outer = 1 + Math.max(compare.length, failure.length);
    const size = Math.max(1, Math.min(operationsMax / 2, operationsMax - outer));
    writes = Array.from({ length: Math.ceil(operationsMax / size) }, (_, at) => {
      return { txn: { success: success.slice(at * size, (at + 1) * size) } };
    });
  }
  return {
    compare: [revisionIs(key, revision), ...compare],
    success: [...writes, { put: { key, lease } }],
    failure: [{ range: { key } }, ...failure],
  };
}
