/** Leases that renew themselves, and say when they are lost. */

import type { CheckedCall } from '../../api/call-options.js';
import { leaseEnded } from '../../api/refusal.js';
import type { Lease, LeaseId } from '../../api/store.js';
import type { Connection } from '../connection/connection.js';
import { answerIn } from '../failure.js';
import { withAttempts } from '../writes/attempts.js';
import type { Renewable } from './renewals.js';

/** Longer than it takes to elect another leader. */
const revokeTimeoutMs = 5_000;

/** For requests that no caller waits for. */
export const backgroundCall = { timeoutMs: 5_000, signal: undefined, node: undefined } as const;

export interface Grant {
  readonly id: LeaseId;
  readonly ttlMs: number;
  /** It does not end before. */
  readonly endMs: number;
}

/** Opens a lease that nobody renews. etcd counts in whole seconds, and gives at least 2. */
export async function grantLease(
  connection: Connection,
  { ttlMs, ...call }: CheckedCall & { readonly ttlMs: number },
): Promise<Grant> {
  const beganMs = connection.clock.nowMs();
  // A lease whose answer is lost does not matter: nobody knows its id, and it ends by itself.
  const { id, ttl } = await connection.call('leaseGrant', { ttl: Math.ceil(ttlMs / 1_000) }, call);
  return { id, ttlMs: ttl * 1_000, endMs: beganMs + ttl * 1_000 };
}

/** Gives a lease its full time again. Resolves to its new end, or to 0 if it has ended. */
export async function renewLease(connection: Connection, id: LeaseId): Promise<number> {
  const beganMs = connection.clock.nowMs();
  const { leases } = await connection.call('leaseKeepAlive', { leases: [{ id }] }, backgroundCall);
  const ttl = leases[0]?.ttl ?? 0;
  return ttl > 0 ? beganMs + ttl * 1_000 : 0;
}

/** Ends a lease and deletes its keys. One that has ended before is no error. */
export async function revokeLease(connection: Connection, id: LeaseId): Promise<void> {
  const timeoutMs = connection.retry ? Number.POSITIVE_INFINITY : revokeTimeoutMs;
  const call = { timeoutMs, signal: undefined, node: undefined };
  await withAttempts(async (attempts) => {
    attempts.isRepeatable = true;
    try {
      await connection.call('leaseRevoke', { id }, call, attempts);
    } catch (error) {
      if (answerIn(error) !== 'leaseNotFound') throw error;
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

  /** For a lease that has ended here: resolves when no revocation is under way. Never rejects. */
  async settled(): Promise<void> {
    // `close` aborts the signal before it revokes.
    await Promise.resolve();
    await this.#closing?.catch(() => undefined);
  }

  close(): Promise<void> {
    this.#end();
    this.#closing ??= revokeLease(this.#connection, this.id).catch((error) => {
      // The next call tries again.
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
    this.#controller.abort(leaseEnded(this.id));
  }
}
