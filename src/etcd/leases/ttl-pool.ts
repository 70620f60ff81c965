/**
 * Tracks the etcd leases that a store has granted for keys with `ttlMs`. Keys that expire at about
 * the same time share a lease. The pool finds a lease for a new key to join, and detects leases
 * that are no longer needed.
 *
 * etcd keeps a lease until it expires, even if all its keys were replaced long before. The pool
 * therefore checks each lease at growing intervals, and hands it to `empty-leases.ts` to be revoked
 * if it appears to have no keys. The checks continue until the lease is revoked, so they also retry
 * a failed revoke.
 */

import type { LeaseId } from '../../api/store.js';
import type { Timer } from '../../base/time/clock.js';
import type { Connection } from '../connection/connection.js';
import type { KeySpace } from '../key-space.js';
import type { EtcdLimits } from '../limits.js';
import { EmptyLeases, listsNoKey } from './empty-leases.js';
import { type ExpiryWindow, widthFor, widthsMs } from './expiry-window.js';
import { revokeLease } from './lease.js';

/**
 * The fraction of its TTL during which a lease accepts new keys. It is small because a new leader
 * resets the TTL, which delays the deletion of the keys by the lease's age.
 */
const sharedPart = 1 / 20;
const sharedMs = { min: 1_000, max: 600_000 } as const;
/** The factor by which a lease's age grows from one check to the next. */
const checkFactor = 8;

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
  timer: Timer | undefined;
  readonly beganMs: number;
  /** The time until which further writes may join the lease. */
  readonly sharedUntilMs: number;
  /** The period in which the lease's keys expire. */
  readonly window: ExpiryWindow;
  readonly slot: string;

  constructor(beganMs: number, grantedMs: number, window: ExpiryWindow) {
    const { min, max } = sharedMs;
    this.beganMs = beganMs;
    this.endMs = beganMs + grantedMs;
    this.sharedUntilMs = beganMs + Math.min(max, Math.max(min, grantedMs * sharedPart));
    this.window = window;
    this.slot = slotOf(window.fromMs, window.toMs - window.fromMs);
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

  forget(lease: TtlLease): void {
    lease.timer?.[Symbol.dispose]();
    this.#all.delete(lease);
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
      if (!lease.isWritten) steps.push(revokeLease(this.#connection, lease.id));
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
      if (nowMs > lease.sharedUntilMs && lease.endMs < nowMs + this.#limits.shortLeaseMs)
        this.forget(lease);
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
    const seemsEmpty = await listsNoKey(this.#connection, id);
    lease.isChecked = true;
    if (!seemsEmpty || taken !== lease.taken || !this.#all.has(lease)) return;
    this.#stopSharing(lease);
    this.#empty.add(id, () => this.forget(lease));
  }
}

/** Names the time slot in which a window begins. The slots are as long as the window. */
function slotOf(fromMs: number, widthMs: number): string {
  return `${widthMs} ${Math.floor(fromMs / widthMs)}`;
}
