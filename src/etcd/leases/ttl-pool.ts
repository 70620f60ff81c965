/**
 * Tracks the etcd leases that a store has granted for keys with `ttlMs`. Keys that expire at about
 * the same time share a lease. The pool finds a lease for a new key to join, and detects leases
 * that are no longer needed.
 *
 * etcd keeps a lease until it expires, even if all its keys were replaced long before. The pool
 * therefore checks each lease at growing intervals, and hands it to `empty-leases.ts` to be revoked
 * if it appears to have no keys.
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

import type { LeaseId } from '../../api/store.ts';
import type { Timer } from '../../base/time/clock.ts';
import type { Connection } from '../connection/connection.ts';
import { etcdErrorIn } from '../failure.ts';
import type { KeySpace } from '../key-space.ts';
import type { EtcdLimits } from '../limits.ts';
import { WriteAttempts } from '../writes/attempts.ts';
import { EmptyLeases, listingOf } from './empty-leases.ts';
import { type ExpiryWindow, widthFor, widthsMs } from './expiry-window.ts';
import { type Grant, revokeTimeoutMs } from './lease.ts';

/**
 * The fraction of its TTL during which a lease accepts new keys. It is small because a new leader
 * resets the TTL, which delays the deletion of the keys by the lease's age.
 */
const sharedPart = 1 / 20;
const sharedMs = { min: 1_000, max: 600_000 } as const;
/** The factor by which a lease's age grows from one check to the next. */
const checkFactor = 8;
const revokeCall = { timeoutMs: revokeTimeoutMs, signal: undefined, node: undefined };

/** The client-side state of one lease that keys with a TTL share. */
export class TtlLease {
  /** The lease id. Empty until etcd has granted the lease. */
  id: LeaseId = '';
  /** Resolves when the grant has succeeded, failed or been abandoned. */
  granting: Promise<unknown> | undefined;
  /** The earliest time at which the lease can expire, on the local clock. */
  endMs: number;
  /**
   * `taken` counts the writes that were given this lease. `ended` counts those of them that can no
   * longer reach etcd.
   */
  taken = 0;
  ended = 0;
  /** The number of keys in those writes. A key that is written twice counts twice. */
  keys = 0;
  /** Whether a key may ever have been attached to the lease. */
  isWritten = false;
  /** Whether etcd has responded to a check of this lease. */
  isChecked = false;
  /** Whether a revoke is in flight, or may have reached etcd. */
  isRevoked = false;
  timer: Timer | undefined;
  readonly beganMs: number;
  /** The time until which further writes may join the lease. */
  readonly sharedUntilMs: number;
  /** The period in which the lease's keys expire. */
  readonly window: ExpiryWindow;
  readonly slot: string;
  readonly #connection: Connection;
  /** The history of etcd in which the lease is granted. A restore from a backup replaces it. */
  readonly #timeline: unknown;
  /** The time at which the last TTL of the lease's keys runs out, on the local clock. */
  #expiryMs = -Infinity;

  constructor(connection: Connection, grantedMs: number, window: ExpiryWindow) {
    const { min, max } = sharedMs;
    const beganMs = connection.clock.nowMs();
    this.#connection = connection;
    this.#timeline = connection.restores.timeline;
    this.beganMs = beganMs;
    this.endMs = beganMs + grantedMs;
    this.sharedUntilMs = beganMs + Math.min(max, Math.max(min, grantedMs * sharedPart));
    this.window = window;
    this.slot = slotOf(window.fromMs, window.toMs - window.fromMs);
  }

  /** Whether the keys with this id are certain to have expired, whatever the wall clock says. */
  get haveKeysExpired(): boolean {
    return this.isOwnFor(0) && this.#expiryMs <= this.#connection.clock.nowMs();
  }

  /** Whether the id is certain to name this store's lease for another `ms` milliseconds. */
  isOwnFor(ms: number): boolean {
    const { clock, restores } = this.#connection;
    const exists = !this.isRevoked && clock.nowMs() + ms < this.endMs;
    return exists && restores.timeline === this.#timeline;
  }

  /** Gives the lease to a write whose keys expire at `expiryMs` on the local clock. */
  take(keys: number, expiryMs: number): void {
    this.taken += 1;
    this.keys += keys;
    this.#expiryMs = Math.max(this.#expiryMs, expiryMs);
  }
}

export class TtlPool {
  readonly #connection: Connection;
  readonly #limits: EtcdLimits;
  readonly #empty: EmptyLeases;
  /** All tracked leases, oldest first. */
  readonly #all = new Set<TtlLease>();
  /** For each time slot (`slotOf`), the newest lease whose window begins in it. */
  readonly #slots = new Map<string, TtlLease>();

  constructor(connection: Connection, space: KeySpace) {
    this.#connection = connection;
    this.#limits = connection.limits;
    this.#empty = new EmptyLeases(connection, space);
  }

  /**
   * Finds a lease for a key that expires at the wall clock time `expiryMs`, `ttlMs` from now. The
   * lease is neither too old nor too full to share.
   */
  find(expiryMs: number, ttlMs: number): TtlLease | undefined {
    const nowMs = this.#connection.clock.nowMs();
    const fits = (lease: TtlLease): boolean =>
      lease.window.fromMs <= expiryMs &&
      expiryMs <= lease.window.toMs &&
      // If the wall clock was set back, the window can match although the lease ends too soon.
      lease.endMs >= nowMs + ttlMs &&
      nowMs <= lease.sharedUntilMs &&
      lease.keys < this.#limits.leaseKeysMax;
    for (const widthMs of widthsMs) {
      if (widthMs > widthFor(ttlMs)) break;
      for (const fromMs of [expiryMs, expiryMs - widthMs]) {
        const lease = this.#slots.get(slotOf(fromMs, widthMs));
        if (lease && fits(lease)) return lease;
      }
    }
    return undefined;
  }

  add(lease: TtlLease): void {
    this.#all.add(lease);
    this.#slots.set(lease.slot, lease);
    this.#scheduleCheck(lease, this.#limits.firstCheckMs);
    const [oldest] = this.#all.size > this.#limits.leasesMax ? this.#all : [];
    if (oldest) this.forget(oldest);
  }

  /** Records that etcd has confirmed the grant of a lease. */
  granted(lease: TtlLease, { id, endMs }: Grant): void {
    lease.id = id;
    lease.endMs = endMs;
    // etcd had no lease with this id, so an earlier one of this store is gone.
    const earlier = this.#connection.ownLeases.get(id);
    if (earlier instanceof TtlLease) this.forget(earlier);
    if (this.#all.has(lease)) this.#connection.ownLeases.set(id, lease);
  }

  forget(lease: TtlLease): void {
    lease.timer?.[Symbol.dispose]();
    if (!this.#all.delete(lease)) return;
    this.#connection.ownLeases.delete(lease.id);
    this.#empty.delete(lease.id);
    this.#stopSharing(lease);
  }

  /**
   * Cleans up when the store closes. Leases that were never checked get their first check. A lease
   * whose writes were all rejected is revoked directly: no key has ever exposed its id, so no other
   * client can use it. Never rejects.
   */
  async close(): Promise<void> {
    const steps: Promise<void>[] = [];
    this.#slots.clear();
    for (const lease of this.#all) {
      lease.timer?.[Symbol.dispose]();
      if (!this.#isIdle(lease)) continue;
      if (!lease.isWritten) steps.push(this.#revoke(lease));
      else if (!lease.isChecked) steps.push(this.#check(lease));
    }
    await this.#empty.close(Promise.allSettled(steps)).catch(() => undefined);
  }

  #stopSharing(lease: TtlLease): void {
    if (this.#slots.get(lease.slot) === lease) this.#slots.delete(lease.slot);
  }

  /** Schedules the check of a lease for when it is `ageMs` old. */
  #scheduleCheck(lease: TtlLease, ageMs: number): void {
    const { clock } = this.#connection;
    const atAge = (): void => {
      const nowMs = clock.nowMs();
      this.#scheduleCheck(lease, checkFactor * Math.max(ageMs, nowMs - lease.beganMs));
      if (nowMs > lease.sharedUntilMs && nowMs >= lease.endMs) this.forget(lease);
      // If the check fails, a later one follows or the lease expires.
      else if (this.#isIdle(lease)) this.#check(lease).catch(() => undefined);
    };
    // A lease that expires early is not forgotten before `sharedUntilMs`, so don't fire before
    // then.
    const lastMs = Math.max(lease.endMs, lease.sharedUntilMs + 1);
    const delayMs = Math.max(0, Math.min(lease.beganMs + ageMs, lastMs) - clock.nowMs());
    lease.timer = clock.setTimer(delayMs, atAge, { keepsAlive: false });
  }

  /** Whether the lease has no write in flight, and enough time left to be worth a request. */
  #isIdle(lease: TtlLease): boolean {
    const isShort = lease.endMs < this.#connection.clock.nowMs() + this.#limits.shortLeaseMs;
    return !isShort && lease.id !== '' && lease.ended === lease.taken;
  }

  async #check(lease: TtlLease): Promise<void> {
    const { id, taken } = lease;
    const listing = await listingOf(this.#connection, id);
    lease.isChecked = true;
    if (listing === 'missing') this.forget(lease);
    if (listing !== 'empty' || taken !== lease.taken || !this.#all.has(lease)) return;
    this.#stopSharing(lease);
    this.#empty.add(id, { revoke: () => this.#revoke(lease), forget: () => this.forget(lease) });
  }

  /** Revokes an empty lease, unless the id might name another one by the time etcd gets to it. */
  async #revoke(lease: TtlLease): Promise<void> {
    if (!this.#all.has(lease) || !lease.isOwnFor(revokeTimeoutMs)) return;
    lease.isRevoked = true;
    // These attempts are not repeatable, so the connection stops at the first one in doubt.
    const attempts = new WriteAttempts();
    try {
      await this.#connection.call('leaseRevoke', { id: lease.id }, revokeCall, attempts);
    } catch (error) {
      // After a certain rejection, the next check tries again.
      lease.isRevoked = attempts.isInDoubt || etcdErrorIn(error) === 'leaseNotFound';
    }
    if (lease.isRevoked) this.forget(lease);
  }
}

/** Names the time slot in which a window begins. The slots are as long as the window. */
function slotOf(fromMs: number, widthMs: number): string {
  return `${widthMs} ${Math.floor(fromMs / widthMs)}`;
}
