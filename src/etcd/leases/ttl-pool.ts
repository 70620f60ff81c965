/**
 * Tracks the etcd leases that a store has granted for keys with `ttlMs`, and revokes those that are
 * no longer needed. etcd would keep a lease until it expires, even if all its keys were replaced
 * long before.
 *
 * For each write, `TtlLeases` asks the pool to `find` a lease that the keys can share. If there is
 * none, it calls `add` with a new one, and then `granted` or `forget`, depending on etcd's response.
 *
 * The pool _checks_ each lease at growing intervals, by asking etcd for its keys. A lease that
 * appears to have none is no longer shared, and goes to `EmptyLeases`. That class makes sure that
 * the lease is empty, and the pool then revokes it.
 *
 * ## Why a revoke is safe
 *
 * A revoke names only an id, and once a lease is gone, etcd grants its id to any store that asks.
 * A revoke from this pool nevertheless can't hit the lease of another store:
 *
 * 1. The lease was this store's, because etcd confirmed the grant, and refuses an id that is in
 *    use. If the response to a grant is lost, the retry is refused, and that lease is left to
 *    expire. So is a lease that a delayed copy of a grant creates.
 * 2. The lease still exists when the revoke is sent. It can't have expired, by the monotonic clock,
 *    and no store revokes a lease of another. If etcd reports the lease as missing, or was restored
 *    from a backup, the pool gives the lease up.
 * 3. At most one revoke can reach etcd. It is sent again only if etcd has rejected it, or it never
 *    left this process. If its outcome is unknown, the lease is left to expire.
 * 4. While that revoke is delayed, the lease keeps its id in use. If the lease expires first, its
 *    window has ended, so every key that can get the id afterwards has already expired.
 * 5. A late put can't attach a key to a later lease with this id. A write whose outcome is unknown
 *    prevents the revoke, so the id becomes free only by expiring, and then step 4 applies.
 *
 * Three events are beyond a client's control: an operator revokes the lease between two checks, a
 * proxy repeats the revoke, or the revoke outlasts the lease while the clocks of two stores
 * disagree. Each does harm only if another store also draws the same id, of two million for
 * a long TTL.
 */

import type { Timer } from '../../base/time/clock.ts';
import type { Connection } from '../connection/connection.ts';
import { etcdErrorIn } from '../failure.ts';
import type { KeySpace } from '../key-space.ts';
import type { EtcdLimits } from '../limits.ts';
import { WriteAttempts } from '../writes/attempts.ts';
import { EmptyLeases, listingOf } from './empty-leases.ts';
import { type Grant, revokeTimeoutMs } from './lease.ts';
import { SharedLeases } from './shared-leases.ts';
import { TtlLease } from './ttl-lease.ts';

/** The factor by which a lease's age grows from one check to the next. */
const checkFactor = 8;
const revokeCall = { timeoutMs: revokeTimeoutMs, signal: undefined, node: undefined };

export class TtlPool {
  readonly #connection: Connection;
  readonly #limits: EtcdLimits;
  /**
   * The leases that the pool knows, oldest first, each with the timer of its next check. There are
   * at most `leasesMax`. Those that have an id are also in `Connection.ownLeases`. A lease that has
   * left this map never returns, and is never revoked.
   */
  readonly #tracked = new Map<TtlLease, Timer>();
  /** The tracked leases that new keys may join. */
  readonly #shared: SharedLeases;
  /** The tracked leases that appeared to be empty. None of them is in `#shared`. */
  readonly #empty: EmptyLeases;

  constructor(connection: Connection, space: KeySpace) {
    this.#connection = connection;
    this.#limits = connection.limits;
    this.#shared = new SharedLeases(connection.limits.leaseKeysMax);
    this.#empty = new EmptyLeases(connection, space);
  }

  /** Finds a lease for a key that expires at the wall clock time `expiryMs`, `ttlMs` from now. */
  find(expiryMs: number, ttlMs: number): TtlLease | undefined {
    return this.#shared.find({ expiryMs, ttlMs, nowMs: this.#connection.clock.nowMs() });
  }

  /** Starts tracking and sharing a lease that is about to be requested from etcd. */
  add(lease: TtlLease): void {
    this.#tracked.set(lease, this.#startTimer(lease, this.#limits.firstCheckMs));
    this.#shared.add(lease);
    if (this.#tracked.size <= this.#limits.leasesMax) return;
    const [oldest] = this.#tracked.keys();
    this.forget(oldest as TtlLease);
  }

  /** Records that etcd has confirmed the grant of a lease. */
  granted(lease: TtlLease, grant: Grant): void {
    const { ownLeases } = this.#connection;
    lease.confirmGrant(grant);
    // etcd had no lease with this id, so an earlier one of this store is gone.
    const earlier = ownLeases.get(grant.id);
    if (earlier instanceof TtlLease) this.forget(earlier);
    if (this.#tracked.has(lease)) ownLeases.set(grant.id, lease);
  }

  /** Stops tracking a lease. If it still exists in etcd, it is left to expire. */
  forget(lease: TtlLease): void {
    const timer = this.#tracked.get(lease);
    if (timer === undefined) return;
    timer[Symbol.dispose]();
    this.#tracked.delete(lease);
    this.#shared.delete(lease);
    if (!lease.hasId) return;
    this.#connection.ownLeases.delete(lease.id);
    this.#empty.delete(lease.id);
  }

  /**
   * Cleans up when the store closes. Leases that were never checked get their first check. A lease
   * whose writes were all rejected is revoked directly: no key has ever exposed its id, so no other
   * client can use it. Never rejects.
   */
  async close(): Promise<void> {
    const steps: Promise<void>[] = [];
    this.#shared.clear();
    for (const [lease, timer] of this.#tracked) {
      timer[Symbol.dispose]();
      if (!this.#isWorthChecking(lease)) continue;
      if (lease.counts.writesApplied === 0) steps.push(this.#revoke(lease));
      else if (lease.counts.checks === 0) steps.push(this.#check(lease));
    }
    await this.#empty.close(Promise.allSettled(steps)).catch(() => undefined);
  }

  /** Starts a timer for when the lease is `ageMs` old, or can be forgotten if that is earlier. */
  #startTimer(lease: TtlLease, ageMs: number): Timer {
    const { clock } = this.#connection;
    const forgetAtMs = Math.max(lease.endMs, lease.sharedUntilMs + 1);
    const delayMs = Math.max(0, Math.min(lease.createdAtMs + ageMs, forgetAtMs) - clock.nowMs());
    return clock.setTimer(delayMs, () => this.#handleTimer(lease, ageMs), { keepsAlive: false });
  }

  #handleTimer(lease: TtlLease, ageMs: number): void {
    const nowMs = this.#connection.clock.nowMs();
    if (nowMs >= lease.endMs && nowMs > lease.sharedUntilMs) {
      this.forget(lease);
      return;
    }
    const nextAgeMs = checkFactor * Math.max(ageMs, nowMs - lease.createdAtMs);
    this.#tracked.set(lease, this.#startTimer(lease, nextAgeMs));
    // If the check fails, a later one follows or the lease expires.
    if (this.#isWorthChecking(lease)) this.#check(lease).catch(() => undefined);
  }

  /** Whether the lease has no write in flight, and enough time left to justify a request. */
  #isWorthChecking({ hasId, endMs, counts }: TtlLease): boolean {
    const endsSoon = endMs < this.#connection.clock.nowMs() + this.#limits.shortLeaseMs;
    return hasId && !endsSoon && counts.writesEnded === counts.writesBegun;
  }

  async #check(lease: TtlLease): Promise<void> {
    const { id } = lease;
    const { writesBegun } = lease.counts;
    const listing = await listingOf(this.#connection, id);
    lease.recordCheck();
    if (listing === 'missing') this.forget(lease);
    // The listing says nothing about a write that has joined the lease in the meantime.
    const isEmpty = listing === 'empty' && lease.counts.writesBegun === writesBegun;
    if (!isEmpty || !this.#tracked.has(lease)) return;
    this.#shared.delete(lease);
    this.#empty.add(id, { revoke: () => this.#revoke(lease), forget: () => this.forget(lease) });
  }

  /** Revokes an empty lease, unless the id might name another one by the time etcd gets to it. */
  async #revoke(lease: TtlLease): Promise<void> {
    if (!this.#tracked.has(lease) || !lease.isOwnFor(revokeTimeoutMs)) return;
    lease.beginRevoke();
    // These attempts are not repeatable, so the connection stops at the first one in doubt.
    const attempts = new WriteAttempts();
    try {
      await this.#connection.call('leaseRevoke', { id: lease.id }, revokeCall, attempts);
    } catch (error) {
      const mayBeGone = attempts.isInDoubt || etcdErrorIn(error) === 'leaseNotFound';
      if (!mayBeGone) {
        // The next check tries again.
        lease.cancelRevoke();
        return;
      }
    }
    this.forget(lease);
  }
}
