/**
 * Implements exactly-once writes on etcd: a write is applied at most once, no matter how often it
 * is sent, and never after a later write of the same store. This covers the keys of the adapters
 * and the cache (`api/late-writes.ts`), and with the `exactlyOnce` option all keys. etcd does not
 * deduplicate requests, so a write that is resent after a lost response could otherwise be applied
 * twice.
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
 * key.
 */
import type { CheckedCall } from '../../api/call-options.js';
import { LateWrites } from '../../api/late-writes.js';
import { RaftError } from '../../base/errors.js';
import { CallDeadline } from '../../base/time/call-deadline.js';
import { sleep } from '../../base/time/clock.js';
import type { Connection } from '../connection/connection.js';
import {
  type EtcdTransaction,
  operationsMax,
  revisionIs,
} from '../connection/transaction-parts.js';
import { etcdErrorIn } from '../failure.js';
import type { KeySpace } from '../key-space.js';
import { EtcdLease, grantLease } from '../leases/lease.js';
import type { Outgoing, Received } from '../protobuf/messages.js';
import type { WriteAttempts } from './attempts.js';
import {
  type IdempotencyKey,
  IdempotencyKeyUse,
  type IdempotencySession,
} from './idempotency-key-use.js';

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
  readonly #late = new LateWrites();
  #session: IdempotencySession | undefined;
  /** Resolves when the first lease request has finished, even if it failed. */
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
  }

  /** Whether a put of this etcd key can be sent immediately and without an idempotency key. */
  isPlain(key: Uint8Array): boolean {
    return this.#late.isEmpty && !this.#isNeeded(key);
  }

  /**
   * Whether to add an idempotency key to a transaction. If the key does not fit within etcd's
   * operation limit, it is omitted unless `isRequired` is true.
   */
  covers({ compare, success, failure }: EtcdTransaction): boolean {
    const conditions = Math.max(compare.length, failure.length);
    const conditionsMax = success.length < operationsMax ? operationsMax : operationsMax / 2;
    const hasRoom = conditions < conditionsMax && success.length <= operationsMax;
    return (hasRoom || this.isRequired) && this.#needs(success);
  }

  /** Waits until no failed write that had an idempotency key can still be applied. */
  async settleEarlier(remaining: () => CheckedCall): Promise<void> {
    if (this.#late.isEmpty) return;
    const { signal, timeoutMs } = remaining();
    const late = (): RaftError => unsettledError(timeoutMs);
    const { clock } = this.#connection;
    using deadline = new CallDeadline({ clock, signals: [signal], timeoutMs, late });
    await this.#late.settled(deadline.signal);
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
      const idempotencyKey = await this.#take(remaining());
      try {
        const response = await this.#writeWith(idempotencyKey, transaction, remaining, attempts);
        if (response) return response;
      } catch (error) {
        if (attempts.mayStillArrive && attempts.settle) this.#late.addSettle(attempts.settle);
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

  async #take(call: CheckedCall): Promise<IdempotencyKey> {
    const session = this.#session ?? (await this.#open(call));
    const idempotencyKey = session.free.pop();
    if (idempotencyKey) return idempotencyKey;
    session.count += 1;
    const key = this.#space.internalKey(`${session.lease.id}/${session.count}`);
    return { key, session, revision: 0 };
  }

  /**
   * Obtains the session's lease. The first write requests it, with its own signal and timeout, so
   * that request may fail or hang. Every other write therefore waits for at most half of its own
   * timeout, and then requests a lease itself if there still is none. Unused leases expire.
   */
  async #open(call: CheckedCall): Promise<IdempotencySession> {
    const until = this.#opening;
    if (until === undefined) {
      const granting = this.#grant(call);
      this.#opening = Promise.allSettled([granting]).then(() => {
        this.#opening = undefined;
      });
      return await granting;
    }
    const { signal, timeoutMs } = call;
    const remaining = this.#connection.remainderOf(call);
    await sleep(this.#connection.clock, timeoutMs / 2, signal ? { signal, until } : { until });
    return this.#session ?? (await this.#grant(remaining()));
  }

  async #grant(call: CheckedCall): Promise<IdempotencySession> {
    const ttlMs = this.#connection.retry ? retrySessionTtlMs : sessionTtlMs;
    const grant = await grantLease(this.#connection, { ...call, ttlMs });
    if (this.#session) return this.#session;
    const lease = new EtcdLease(this.#connection, grant);
    // Drop a lost session without revoking its lease. The lease may still exist, and writes in
    // flight may still use it.
    lease.signal.addEventListener('abort', () => {
      this.#session = undefined;
    });
    this.#session = { lease, free: [], count: 0 };
    return this.#session;
  }

  /**
   * Sends the transaction with one idempotency key. Resolves to `undefined` if nothing was applied
   * and the key has become unusable, so that the caller tries another.
   */
  async #writeWith(
    idempotencyKey: IdempotencyKey,
    transaction: EtcdTransaction,
    remaining: () => CheckedCall,
    attempts: WriteAttempts,
  ): Promise<WriteResponse | undefined> {
    const { key, session } = idempotencyKey;
    const mark = { key, revision: idempotencyKey.revision, lease: session.lease.id };
    const request = withIdempotencyKey(transaction, mark);
    const isFull = transaction.success.length === operationsMax;
    const use = new IdempotencyKeyUse(this.#connection, idempotencyKey, attempts);
    attempts.settle = () => use.settle();
    let response: Received<'TxnResponse'>;
    try {
      response = await this.#connection.call('txn', request, remaining(), attempts);
    } catch (error) {
      if (attempts.isInDoubt) {
        const mayContinue = this.#connection.retry || attempts.outlastsLeases;
        if (!mayContinue || etcdErrorIn(error) !== 'leaseNotFound') throw error;
        // The lease of one of the written keys expired while the write was being retried.
        const { revision } = await use.settle(remaining());
        if (revision) return { succeeded: true, revision, responses: undefined };
        attempts.notDone();
        throw error;
      }
      use.free(idempotencyKey.revision);
      if (etcdErrorIn(error) !== 'leaseNotFound' || (await use.isAlive(remaining()))) throw error;
      // The session's lease is already gone in etcd.
      session.lease.close().catch(() => undefined);
      return undefined;
    }
    const { succeeded, responses } = response;
    const revision = response.header?.revision ?? 0;
    if (succeeded) {
      use.free(revision);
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
      session.free.length = 0;
      return undefined;
    } else {
      use.free(idempotencyKey.revision);
    }
    return { succeeded, revision, responses: responses.slice(1) };
  }
}

function unsettledError(timeoutMs: number): RaftError {
  const message =
    `The call timed out after ${timeoutMs} ms and was never sent, because etcd has not confirmed ` +
    'the outcome of an earlier write. Check that etcd is reachable and not overloaded.';
  return new RaftError('RAFT_TIMEOUT', message, { details: { outcome: 'rejected', timeoutMs } });
}

/** Makes a transaction require that the idempotency key is at `revision`, and write that key. */
export function withIdempotencyKey(
  { compare, success, failure }: EtcdTransaction,
  { key, revision, lease }: { key: Uint8Array; revision: number; lease: string },
): EtcdTransaction {
  // If the writes already reach etcd's operation limit, split them into two nested transactions to
  // leave space for the key's put. etcd applies the limit to each of them separately, reduced by
  // the size of the outer transaction.
  const half = operationsMax / 2;
  const isFull = success.length === operationsMax;
  const halves = isFull ? [success.slice(0, half), success.slice(half)] : undefined;
  const writes = halves?.map((one) => ({ txn: { success: one } })) ?? success;
  return {
    compare: [revisionIs(key, revision), ...compare],
    success: [...writes, { put: { key, lease } }],
    failure: [{ range: { key } }, ...failure],
  };
}
