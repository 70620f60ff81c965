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
 * to all attempts, or if the key has changed. Otherwise `settle` fences off the write by rewriting
 * the key, provided it is still unchanged. After that, the write can never be applied. The fence
 * also writes a second key, which tells it apart from the write if its own response is lost.
 *
 * Both keys have the form of lock keys (`locks/lock-keys.ts`). They lie in the ranges of any store
 * whose `prefix` is shorter, and that form makes such a store hide them and never delete them.
 */
import type { CheckedCall } from '../../api/call-options.ts';
import { failureOf } from '../../api/write-outcome.ts';
import { isRaftError, RaftError, type Settled } from '../../base/errors.ts';
import type { Connection } from '../connection/connection.ts';
import { revisionIs } from '../connection/transaction-parts.ts';
import { etcdErrorIn } from '../failure.ts';
import type { EtcdLease } from '../leases/lease.ts';
import type { KeyValue } from '../locks/lock-keys.ts';
import type { WriteAttempts } from './attempts.ts';

export interface IdempotencyKey {
  readonly key: Uint8Array;
  /** Has the same revision as `key` if that was last written by a fence. */
  readonly fenceKey: Uint8Array;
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
const notDone: Settled = { done: false, revision: undefined };

/** Returns the name of a session's key, which follows the reserved bytes of `KeySpace`. */
export function idempotencyKeyName(kind: 'key' | 'fence', count: number, lease: string): string {
  return `${count}${kind === 'fence' ? '-fence' : ''}/${lease}`;
}

/** Whether the Latin-1 name of a lock really belongs to an idempotency key of another store. */
export function isIdempotencyStem(name: string): boolean {
  return /\xff{3}\d+(?:-fence)?$/.test(name);
}

export class IdempotencyKeyUse {
  readonly #connection: Connection;
  readonly idempotencyKey: IdempotencyKey;
  readonly #attempts: WriteAttempts;
  /** Kept once it has resolved, because the key is then reused and reflects other writes. */
  #settling: Promise<Settled> | undefined;
  /** Whether a fence was sent, so that a changed key no longer proves that the write was applied. */
  #hasFenced = false;

  constructor(connection: Connection, idempotencyKey: IdempotencyKey, attempts: WriteAttempts) {
    this.#connection = connection;
    this.idempotencyKey = idempotencyKey;
    this.#attempts = attempts;
  }

  /** Makes the key available to the next write. `revision` is its current revision in etcd. */
  free(revision: number): void {
    this.idempotencyKey.session.free.push({ ...this.idempotencyKey, revision });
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

  /** Resolves when the write can no longer be applied, even if its outcome stays unknown. */
  async fence(): Promise<void> {
    try {
      await this.settle();
    } catch (error) {
      if (isRaftError(error, 'RAFT_SESSION_EXPIRED')) return;
      if (etcdErrorIn(error) !== 'full') throw error;
      // A full etcd rejects the fence, and would accept the write once it has space again. It does
      // revoke leases, and the write fails without the lease of its key.
      await this.idempotencyKey.session.lease.close();
    }
  }

  /** Whether the key's lease still exists in etcd. */
  async isAlive(call: CheckedCall): Promise<boolean> {
    const { id } = this.idempotencyKey.session.lease;
    return (await this.#connection.call('leaseTimeToLive', { id }, call)).ttl > 0;
  }

  async #determineOutcome(remaining: () => CheckedCall): Promise<Settled> {
    const { key, fenceKey, session, revision } = this.idempotencyKey;
    if (!this.#hasFenced) {
      // Read first, because a full etcd would reject the fencing write.
      const [found] = (await this.#connection.call('range', { key }, remaining())).kvs;
      if ((found?.modRevision ?? 0) !== revision) return this.#outcomeFrom(found);
      if (!this.#attempts.mayStillArrive) {
        // A key that expired with its lease looks the same as one that was never set.
        if (found === undefined && !(await this.isAlive(remaining()))) throw keysExpiredError();
        this.free(revision);
        return notDone;
      }
    }
    this.#hasFenced = true;
    const request = {
      compare: [revisionIs(key, revision)],
      success: [key, fenceKey].map((one) => ({ put: { key: one, lease: session.lease.id } })),
      failure: [key, fenceKey].map((one) => ({ range: { key: one } })),
    };
    const { succeeded, responses, header } = await this.#connection.call(
      'txn',
      request,
      remaining(),
    );
    if (!succeeded) return this.#outcomeFrom(...responses.map(({ range }) => range?.kvs[0]));
    this.free(header?.revision ?? 0);
    return notDone;
  }

  /** Derives the outcome from a key that has changed since its last use, and from its fence key. */
  #outcomeFrom(found?: KeyValue, fence?: KeyValue): Settled {
    const revision = found?.modRevision ?? 0;
    if (revision <= this.idempotencyKey.revision) throw keysExpiredError();
    this.free(revision);
    return fence?.modRevision === revision ? notDone : { done: true, revision };
  }
}

function keysExpiredError(cause?: unknown): RaftError {
  const message =
    "It is no longer possible to determine whether the write was applied, because this client's " +
    'idempotency keys in etcd have expired. Read the affected data before you repeat the write.';
  const details = { outcome: 'unknown' } as const;
  return new RaftError('RAFT_SESSION_EXPIRED', message, { cause, details });
}
