/** Leases that renew themselves, and say when they are lost. */
import { leaseEnded } from '../client/refusal.js';
import type { Lease, LeaseId } from '../client/store.js';
import type { CheckedCall } from '../client/verb-options.js';
import type { Timer } from '../clock.js';
import type { Connection } from './connection.js';
import { answerIn } from './failure.js';
import { withFate } from './fate.js';

/** A lease is renewed when this part of its time has passed. */
const renewalShare = 1 / 3;
/** Longer than it takes to elect another leader. */
const revokeTimeoutMs = 5_000;
/** The least time for a renewal. The event loop may have been busy until the lease had ended. */
const renewalTimeoutMs = 1_000;

interface Grant {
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

/** Ends a lease and deletes its keys. One that has ended before is no error. */
export async function revokeLease(connection: Connection, id: LeaseId): Promise<void> {
  const call = { timeoutMs: revokeTimeoutMs, signal: undefined, node: undefined };
  await withFate(async (fate) => {
    fate.isRepeatable = true;
    try {
      await connection.call('leaseRevoke', { id }, call, fate);
    } catch (error) {
      if (answerIn(error) !== 'leaseNotFound') throw error;
    }
  });
}

export class EtcdLease implements Lease {
  readonly id: LeaseId;
  readonly ttlMs: number;
  readonly #connection: Connection;
  readonly #ending = new AbortController();
  #endMs: number;
  #timer: Timer | undefined;
  #closing: Promise<void> | undefined;

  constructor(connection: Connection, { id, ttlMs, endMs }: Grant) {
    this.id = id;
    this.ttlMs = ttlMs;
    this.#connection = connection;
    this.#endMs = endMs;
    this.#renewLater();
  }

  get signal(): AbortSignal {
    return this.#ending.signal;
  }

  close(): Promise<void> {
    this.#end();
    this.#closing ??= revokeLease(this.#connection, this.id);
    return this.#closing;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.close();
  }

  #end(): void {
    this.#timer?.[Symbol.dispose]();
    this.#ending.abort(leaseEnded(this.id));
  }

  #renewLater(): void {
    const { clock } = this.#connection;
    const renew = (): void => void this.#renew();
    this.#timer = clock.setTimer(this.ttlMs * renewalShare, renew, { keepsAlive: false });
  }

  async #renew(): Promise<void> {
    const beganMs = this.#connection.clock.nowMs();
    const timeoutMs = Math.max(renewalTimeoutMs, this.#endMs - beganMs);
    const call = { timeoutMs, signal: this.signal, node: undefined };
    // Without an answer in time nobody knows whether it still lives, so it counts as lost.
    const answer = await this.#connection
      .call('leaseKeepAlive', { id: this.id }, call)
      .catch(() => undefined);
    if (this.signal.aborted) return;
    if (answer === undefined || answer.ttl <= 0) {
      this.#end();
      return;
    }
    this.#endMs = beganMs + answer.ttl * 1_000;
    this.#renewLater();
  }
}
