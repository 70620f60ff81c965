/**
 * One write's use of an idempotency key, a hidden key in etcd that keeps a retried write from being
 * applied twice. This file determines whether a write with an unknown outcome was applied
 * (`settle`), and then frees the key for the next write.
 *
 * Each write requires its idempotency key to be at a known revision, and also modifies that key
 * (`idempotency-keys.ts`). The key's state therefore shows whether the write was applied.
 *
 * An attempt that got no response may still arrive at etcd later. A key may therefore be reused
 * only when no attempt that uses it can be applied any more. That is the case if etcd has responded
 * to all attempts, or if the key has changed. Otherwise `settle` fences off the write by storing
 * the value "claimed" in the key, provided it is still unchanged. After that, the write can never
 * be applied.
 */
import type { CheckedCall } from '../../api/call-options.js';
import { failureOf } from '../../api/write-outcome.js';
import { RaftError, type Settled } from '../../base/errors.js';
import type { Connection } from '../connection/connection.js';
import { revisionIs } from '../connection/transaction-parts.js';
import { etcdErrorIn } from '../failure.js';
import type { EtcdLease } from '../leases/lease.js';
import type { Received } from '../protobuf/messages.js';
import type { WriteAttempts } from './attempts.js';

export interface IdempotencyKey {
  readonly key: Uint8Array;
  readonly session: IdempotencySession;
  /** The revision of the key's last use, or 0 before its first use. */
  readonly revision: number;
}

/** A set of idempotency keys, and the lease that they are all attached to. */
export interface IdempotencySession {
  readonly lease: EtcdLease;
  /**
   * The keys available for reuse. No earlier attempt that used one of them can still be applied.
   */
  readonly free: IdempotencyKey[];
  /** The number of keys created so far, which is used to name the next one. */
  count: number;
}

const settleCall = { timeoutMs: 5_000, signal: undefined, node: undefined };
/** The value that marks a key whose write was not applied and never will be. */
const fenceValue = Buffer.from('claimed');
const notDone: Settled = { done: false, revision: undefined };

export class IdempotencyKeyUse {
  readonly #connection: Connection;
  readonly #idempotencyKey: IdempotencyKey;
  readonly #attempts: WriteAttempts;
  /** Kept once it has resolved, because the key is then reused and reflects other writes. */
  #settling: Promise<Settled> | undefined;

  constructor(connection: Connection, idempotencyKey: IdempotencyKey, attempts: WriteAttempts) {
    this.#connection = connection;
    this.#idempotencyKey = idempotencyKey;
    this.#attempts = attempts;
  }

  /** Makes the key available to the next write. `revision` is its current revision in etcd. */
  free(revision: number): void {
    const { key, session } = this.#idempotencyKey;
    session.free.push({ key, session, revision });
  }

  /**
   * Determines whether the write was applied. If that fails, it rejects with an unknown outcome and
   * may be called again.
   */
  settle(call: CheckedCall = settleCall): Promise<Settled> {
    this.#settling ??= this.#determineOutcome(this.#connection.remainderOf(call)).catch((error) => {
      this.#settling = undefined;
      const reason = etcdErrorIn(error) === 'leaseNotFound' ? keysExpiredError(error) : error;
      throw failureOf(reason, 'unknown', () => this.settle());
    });
    return this.#settling;
  }

  /** Whether the key's lease still exists in etcd. */
  async isAlive(call: CheckedCall): Promise<boolean> {
    const { id } = this.#idempotencyKey.session.lease;
    return (await this.#connection.call('leaseTimeToLive', { id }, call)).ttl > 0;
  }

  async #determineOutcome(remaining: () => CheckedCall): Promise<Settled> {
    const { key, session, revision } = this.#idempotencyKey;
    // Read first, because a full etcd would reject the fencing write.
    const [found] = (await this.#connection.call('range', { key }, remaining())).kvs;
    if ((found?.modRevision ?? 0) !== revision) return this.#outcomeFrom(found);
    if (!this.#attempts.mayStillArrive) {
      // A key that expired with its lease looks the same as one that was never set.
      if (found === undefined && !(await this.isAlive(remaining()))) throw keysExpiredError();
      this.free(revision);
      return notDone;
    }
    const request = {
      compare: [revisionIs(key, revision)],
      success: [{ put: { key, value: fenceValue, lease: session.lease.id } }],
      failure: [{ range: { key } }],
    };
    const { succeeded, responses, header } = await this.#connection.call(
      'txn',
      request,
      remaining(),
    );
    if (!succeeded) return this.#outcomeFrom(responses[0]?.range?.kvs[0]);
    this.free(header?.revision ?? 0);
    return notDone;
  }

  /** Derives the outcome from a key that has changed since its last use. */
  #outcomeFrom(found: Received<'KeyValue'> | undefined): Settled {
    if (found === undefined || found.modRevision <= this.#idempotencyKey.revision)
      throw keysExpiredError();
    this.free(found.modRevision);
    return fenceValue.equals(found.value) ? notDone : { done: true, revision: found.modRevision };
  }
}

function keysExpiredError(cause?: unknown): RaftError {
  const message =
    "It is no longer possible to determine whether the write was applied, because this client's " +
    'idempotency keys in etcd have expired. Read the affected data before you repeat the write.';
  const details = { outcome: 'unknown' } as const;
  return new RaftError('RAFT_SESSION_EXPIRED', message, { cause, details });
}
