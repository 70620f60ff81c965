/**
 * Implements the `ttlMs` option of writes on etcd, where a key can expire only through a lease.
 * etcd expires at most 1,000 leases per second, so keys that expire at about the same time share
 * one.
 *
 *     lease   |------------------------------|
 *     key a    |--------------------------|
 *     key b      |--------------------------|
 *     key c      |~~~~~~|--------------------------|     slow write, so the lease is renewed
 *
 * A lease's TTL runs from its grant, but a key's TTL should run from its write, which comes later.
 * `take` therefore provides a lease with a safety margin. If a write takes longer than the margin,
 * `prolong` renews the lease, or moves the keys to another one.
 */
import type { CheckedCall } from '../../api/call-options.js';
import type { LeaseId } from '../../api/store.js';
import { CallDeadline } from '../../base/time/call-deadline.js';
import type { Connection } from '../connection/connection.js';
import { leaseIs } from '../connection/transaction-parts.js';
import type { KeySpace } from '../key-space.js';
import { backgroundCall, grantLease, renewLease } from './lease.js';
import { marginMs, TtlLease, TtlPool } from './ttl-pool.js';

export class TtlLeases {
  readonly #connection: Connection;
  readonly #pool: TtlPool;
  /** etcd's minimum lease TTL, learned when it grants more than was requested. */
  #grantedMsMin = 0;

  constructor(connection: Connection, space: KeySpace) {
    this.#connection = connection;
    this.#pool = new TtlPool(connection, space);
  }

  /**
   * Returns a shared or new lease for the keys of a write that starts now. The caller must
   * increment the lease's `ended` when the write has finished.
   */
  async take(
    ttlMs: number,
    keys: readonly Uint8Array[],
    remaining: () => CheckedCall,
  ): Promise<TtlLease> {
    const nowMs = this.#connection.clock.nowMs();
    const wantedMs = Math.ceil((ttlMs + 2 * marginMs) / 1_000) * 1_000;
    const grantedMs = Math.max(wantedMs, this.#grantedMsMin);
    const shared = this.#pool.find(nowMs + ttlMs + marginMs, nowMs + grantedMs);
    if (shared) {
      shared.taken += 1;
      shared.keys += keys.length;
      // An empty id means that etcd has not granted the lease yet.
      if (shared.id === '') await this.#waitFor(shared, remaining());
      if (shared.id !== '') return shared;
      shared.ended += 1;
    }
    const lease = new TtlLease(this.#connection.clock.nowMs(), grantedMs);
    lease.taken = 1;
    lease.keys = keys.length;
    this.#pool.add(lease);
    const granting = this.#grant(lease, grantedMs, remaining);
    lease.granting = granting.catch(() => this.#pool.forget(lease));
    await granting;
    return lease;
  }

  /**
   * Whether the lease would expire less than `ttlMs` from now, and so too early for a key just
   * written.
   */
  expiresTooSoon(lease: TtlLease, ttlMs: number): boolean {
    return lease.endMs < this.#connection.clock.nowMs() + ttlMs;
  }

  /** Ensures that the keys of a slow write live for their full TTL from now. Never rejects. */
  async prolong(lease: TtlLease, ttlMs: number, keys: readonly Uint8Array[]): Promise<void> {
    const nowMs = this.#connection.clock.nowMs();
    try {
      // An expired lease still accepts keys until etcd revokes it, but it cannot be renewed.
      const secondsLeft = lease.endMs > nowMs + marginMs ? 1 : await this.#secondsLeftOf(lease.id);
      if (secondsLeft <= 0) await this.#move(keys, lease, ttlMs);
      while (secondsLeft > 0 && lease.endMs < nowMs + ttlMs) {
        lease.renewing ??= this.#renew(lease);
        if (!(await lease.renewing)) return;
      }
    } catch {
      // The write itself succeeded. If etcd has lost its leader, the next leader renews all leases.
    }
  }

  /** Stops tracking a lease, so that no further write uses it. */
  forget(lease: TtlLease): void {
    this.#pool.forget(lease);
  }

  /** Resolves when the leases that are known to be empty have been revoked. Never rejects. */
  async close(): Promise<void> {
    await this.#pool.close();
  }

  /**
   * Waits a limited time for a grant that another write started. That grant uses the other write's
   * signal and timeout, so it may fail or hang.
   */
  async #waitFor({ granting }: TtlLease, call: CheckedCall): Promise<void> {
    using deadline = new CallDeadline({
      clock: this.#connection.clock,
      signals: [call.signal],
      timeoutMs: Math.min(call.timeoutMs / 2, backgroundCall.timeoutMs),
      late: () => undefined,
    });
    await deadline.race(Promise.resolve(granting)).catch(() => undefined);
  }

  async #grant(lease: TtlLease, ttlMs: number, remaining: () => CheckedCall): Promise<void> {
    const granted = await grantLease(this.#connection, { ...remaining(), ttlMs });
    if (granted.ttlMs > ttlMs) this.#grantedMsMin = granted.ttlMs;
    lease.id = granted.id;
    lease.endMs = granted.endMs;
  }

  /** Renews a lease. Resolves to false if it is already gone. */
  async #renew(lease: TtlLease): Promise<boolean> {
    try {
      lease.endMs = await renewLease(this.#connection, lease.id);
      return lease.endMs > 0;
    } finally {
      lease.renewing = undefined;
    }
  }

  async #secondsLeftOf(id: LeaseId): Promise<number> {
    return (await this.#connection.call('leaseTimeToLive', { id }, backgroundCall)).ttl;
  }

  /** Attaches the keys to another lease, if they are still attached to `from`. */
  async #move(keys: readonly Uint8Array[], from: TtlLease, ttlMs: number): Promise<void> {
    const to = await this.take(ttlMs, keys, () => backgroundCall);
    const moves = keys.map((key) => {
      const success = [{ put: { key, ignoreValue: true, lease: to.id } }];
      return { txn: { compare: [leaseIs(key, from.id)], success } };
    });
    let isMoved = false;
    while (moves.length > 0) {
      const success = moves.splice(0, this.#connection.limits.movesMax);
      const { responses } = await this.#connection.call('txn', { success }, backgroundCall);
      isMoved ||= responses.some(({ txn }) => txn?.succeeded);
    }
    to.isWritten = true;
    // `to.ended` is deliberately not incremented: a duplicate of these requests may still be in
    // flight.
    if (isMoved && this.expiresTooSoon(to, ttlMs)) await this.prolong(to, ttlMs, keys);
  }
}
