/**
 * The leases that a store has opened for keys with `ttlMs`: which one a key can share, and which
 * ones are of no use any more.
 *
 * etcd keeps a lease until its time is over, even if its keys were replaced long before. So the pool
 * checks each lease, ever more rarely, and hands it to `empty-leases.ts` if it seems to have no key.
 * The checks go on until the lease is revoked, so they also repeat an attempt that has failed.
 */

import type { LeaseId } from '../../api/store.js';
import type { Timer } from '../../base/time/clock.js';
import { wallOffsetMs } from '../../base/time/thread-time.js';
import type { Connection } from '../connection/connection.js';
import type { KeySpace } from '../key-space.js';
import type { EtcdLimits } from '../limits.js';
import { EmptyLeases, listsNoKey } from './empty-leases.js';
import { revokeLease } from './lease.js';

/** A shared lease has this much more time than a key needs, for the way of its write. */
export const marginMs = 200;

/** A lease is shared for this part of its time. A renewal or a new leader adds its age to it. */
const sharedPart = 1 / 20;
const sharedMs = { min: 1_000, max: 600_000 } as const;
/** From the age of a lease at one check to that at the next. */
const checkFactor = 8;

export class TtlLease {
  /** Empty until etcd has answered. */
  id: LeaseId = '';
  /** Resolves when etcd has answered, or nobody waits for that any more. */
  granting: Promise<unknown> | undefined;
  renewing: Promise<boolean> | undefined;
  /** It does not end before. */
  endMs: number;
  /** The writes that have taken it, and those of them that can no longer reach etcd. */
  taken = 0;
  ended = 0;
  /** The keys of those writes. One that is written twice counts twice. */
  keys = 0;
  /** Whether it may ever have had a key. */
  isWritten = false;
  /** Whether etcd has answered a check. */
  isChecked = false;
  timer: Timer | undefined;
  readonly beganMs: number;
  readonly sharedUntilMs: number;
  readonly slot: number;

  constructor(beganMs: number, grantedMs: number) {
    const { min, max } = sharedMs;
    this.beganMs = beganMs;
    this.endMs = beganMs + grantedMs;
    this.sharedUntilMs = beganMs + Math.min(max, Math.max(min, grantedMs * sharedPart));
    this.slot = slotOf(this.endMs);
  }
}

export class TtlPool {
  readonly #connection: Connection;
  readonly #limits: EtcdLimits;
  readonly #empty: EmptyLeases;
  /** The oldest first. */
  readonly #all = new Set<TtlLease>();
  /** For each stretch of time, the newest lease that ends in it. */
  readonly #slots = new Map<number, TtlLease>();
  #wallOffsetMs = wallOffsetMs();

  constructor(connection: Connection, space: KeySpace) {
    this.#connection = connection;
    this.#limits = connection.limits;
    this.#empty = new EmptyLeases(connection, space);
  }

  /** A lease that ends within these times, and is neither old nor full. */
  find(fromMs: number, toMs: number): TtlLease | undefined {
    // Our clock stands still while the machine sleeps, and the leases do not.
    const offsetMs = wallOffsetMs();
    if (offsetMs > this.#wallOffsetMs + marginMs / 2) this.#slots.clear();
    this.#wallOffsetMs = offsetMs;
    const nowMs = this.#connection.clock.nowMs();
    const { leaseKeysMax } = this.#limits;
    // An absurd time has slots that are no exact integers.
    for (let back = 0; back <= slotOf(toMs) - slotOf(fromMs); back += 1) {
      const lease = this.#slots.get(slotOf(toMs) - back);
      if (lease === undefined || nowMs > lease.sharedUntilMs || lease.keys >= leaseKeysMax)
        continue;
      if (lease.endMs >= fromMs && lease.endMs <= toMs) return lease;
    }
    return undefined;
  }

  add(lease: TtlLease): void {
    this.#all.add(lease);
    this.#slots.set(lease.slot, lease);
    this.#plan(lease, this.#limits.firstCheckMs);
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
   * Gives the youngest leases their first check. One whose writes were all refused is revoked: no
   * key has ever shown its id, so no other client can use it. Never rejects.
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

  #plan(lease: TtlLease, ageMs: number): void {
    const { clock } = this.#connection;
    const atAge = (): void => {
      const nowMs = clock.nowMs();
      this.#plan(lease, checkFactor * Math.max(ageMs, nowMs - lease.beganMs));
      if (nowMs > lease.sharedUntilMs && lease.endMs < nowMs + this.#limits.shortLeaseMs)
        this.forget(lease);
      // If it fails, there is another check, or the lease ends by itself.
      else if (this.#isIdle(lease)) this.#check(lease).catch(() => undefined);
    };
    // A lease that has ended early is not forgotten before `sharedUntilMs`.
    const lastMs = Math.max(lease.endMs, lease.sharedUntilMs + 1);
    const delayMs = Math.max(0, Math.min(lease.beganMs + ageMs, lastMs) - clock.nowMs());
    lease.timer = clock.setTimer(delayMs, atAge, { keepsAlive: false });
  }

  /** Whether no write with it is under way, and it is worth a request. */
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

function slotOf(endMs: number): number {
  return Math.floor(endMs / marginMs);
}
