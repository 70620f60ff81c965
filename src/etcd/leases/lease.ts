/**
 * Grants, renews and revokes etcd leases for the etcd-backed store.
 *
 * `EtcdLease` is the handle behind `store.lease()`, locks and idempotency keys. It is renewed
 * automatically until it is closed, and aborts its `signal` when it is closed or lost.
 */

import type { CheckedCall } from '../../api/call-options.ts';
import type { Lease, LeaseId } from '../../api/store.ts';
import { leaseEnded } from '../../api/store-errors.ts';
import { unscoped } from '../../base/runtime/scope.ts';
import type { Connection } from '../connection/connection.ts';
import { etcdErrorIn } from '../failure.ts';
import { withAttempts } from '../writes/attempts.ts';
import type { Renewable } from './renewals.ts';

/** The timeout for a revoke, chosen to outlast a leader election. */
export const revokeTimeoutMs = 5_000;

/** The call options for background requests, which no caller waits for. */
export const backgroundCall = { timeoutMs: 5_000, signal: undefined, node: undefined } as const;

export interface Grant {
  readonly id: LeaseId;
  readonly ttlMs: number;
  /** The earliest time at which the lease can expire, on the local clock. */
  readonly endMs: number;
}

/**
 * Grants a lease without renewing it. etcd counts TTLs in whole seconds, and grants at least 2. It
 * chooses the id unless `wantedId` is given.
 */
export async function grantLease(
  connection: Connection,
  { ttlMs, ...call }: CheckedCall & { readonly ttlMs: number },
  wantedId?: LeaseId,
): Promise<Grant> {
  const beganMs = connection.clock.nowMs();
  // Retrying is safe. If a response is lost, nobody uses that lease and it simply expires. With
  // `wantedId`, the retry is then refused.
  const request = { ttl: Math.ceil(ttlMs / 1_000), id: wantedId };
  const { id, ttl } = await connection.call('leaseGrant', request, call);
  return { id, ttlMs: ttl * 1_000, endMs: beganMs + ttl * 1_000 };
}

/**
 * Revokes a lease, which deletes its keys. Succeeds if the lease is already gone. The request is
 * repeated after a failure, which is safe only for an id that etcd chose: etcd never chooses an id
 * twice, and no store asks for such an id (`expiry-window.ts`).
 */
async function revokeLease(connection: Connection, id: LeaseId): Promise<void> {
  const timeoutMs = connection.retry ? Number.POSITIVE_INFINITY : revokeTimeoutMs;
  const call = { timeoutMs, signal: undefined, node: undefined };
  await withAttempts(async (attempts) => {
    attempts.isRepeatable = true;
    try {
      await connection.call('leaseRevoke', { id }, call, attempts);
    } catch (error) {
      if (etcdErrorIn(error) !== 'leaseNotFound') throw error;
    }
  });
}

export class EtcdLease implements Lease {
  readonly id: LeaseId;
  readonly ttlMs: number;
  readonly #connection: Connection;
  readonly #controller = new AbortController();
  readonly #renewing: Disposable;
  #closing: Promise<void> | undefined;

  constructor(connection: Connection, grant: Grant) {
    this.id = grant.id;
    this.ttlMs = grant.ttlMs;
    this.#connection = connection;
    const renewable: Renewable = { ...grant, lose: () => this.#end() };
    this.#renewing = connection.renewals.add(renewable);
  }

  get signal(): AbortSignal {
    return this.#controller.signal;
  }

  /** Resolves when no revoke is in flight. Call it after `signal` has aborted. Never rejects. */
  async settled(): Promise<void> {
    // `close` aborts the signal before it starts the revoke, so let it get that far.
    await Promise.resolve();
    await this.#closing?.catch(() => undefined);
  }

  close(): Promise<void> {
    this.#end();
    this.#closing ??= revokeLease(this.#connection, this.id).catch((error) => {
      // Let the next call to `close` try again.
      this.#closing = undefined;
      throw error;
    });
    return this.#closing;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.close();
  }

  #end(): void {
    if (this.signal.aborted) return;
    this.#renewing[Symbol.dispose]();
    unscoped(() => this.#controller.abort(leaseEnded(this.id)));
  }
}
