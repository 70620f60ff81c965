/**
 * The leases that a store has opened for keys with `ttlMs`: which one a key can share, and which
 * ones are of no use any more.
 *
 * etcd keeps a lease until its time is over, even if its keys were replaced long before. So the pool
 * looks at each lease, ever more rarely, and revokes it if it has no key. No other client may do
 * that: only this one knows whether a write with the lease is under way.
 */
import type { LeaseId } from '../../api/store.js';
import type { Timer } from '../../time/clock.js';
import { wallOffsetMs } from '../../time/thread-time.js';
import type { Connection } from '../connection/connection.js';
import { revokeLease } from './lease.js';

/** For requests that no caller waits for. */
export const backgroundCall = { timeoutMs: 5_000, signal: undefined, node: undefined } as const;
/** A shared lease has this much more time than a key needs, for the way of its write. */
export const marginMs = 200;

/** A lease is shared for this part of its time. A renewal or a new leader adds its age to it. */
const sharedPart = 1 / 20;
const sharedMs = { min: 1_000, max: 600_000 } as const;
/**
 * A lease with so many keys gets no more. etcd does nothing else while it deletes them, and with
 * authentication it checks all of them for each put.
 */
const keysMax = 256;
/** The age of a lease at the first look, and the factor from each look to the next. */
const firstLookMs = 2_000;
const lookFactor = 8;
/** A lease with less time left is not looked at. */
const shortMs = 60_000;
/** Older leases are forgotten, and end by themselves. */
const leasesMax = 16_384;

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
  /** Of those writes. */
  keys = 0;
  /** Of the last write that is known to be done. */
  revision = 0;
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
  /** The oldest first. */
  readonly #all = new Set<TtlLease>();
  /** For each stretch of time, the newest lease that ends in it. */
  readonly #slots = new Map<number, TtlLease>();
  readonly #looks = new Set<Promise<void>>();
  #wallOffsetMs = wallOffsetMs();

  constructor(connection: Connection) {
    this.#connection = connection;
  }

  /** A lease that ends within these times, and is neither old nor full. */
  find(fromMs: number, toMs: number): TtlLease | undefined {
    // Our clock stands still while the machine sleeps, and the leases do not.
    const offsetMs = wallOffsetMs();
    if (offsetMs > this.#wallOffsetMs + marginMs / 2) this.#slots.clear();
    this.#wallOffsetMs = offsetMs;
    const nowMs = this.#connection.clock.nowMs();
    // An absurd time has slots that are no exact integers.
    for (let back = 0; back <= slotOf(toMs) - slotOf(fromMs); back += 1) {
      const lease = this.#slots.get(slotOf(toMs) - back);
      if (lease === undefined || nowMs > lease.sharedUntilMs || lease.keys >= keysMax) continue;
      if (lease.endMs >= fromMs && lease.endMs <= toMs) return lease;
    }
    return undefined;
  }

  add(lease: TtlLease): void {
    this.#all.add(lease);
    this.#slots.set(lease.slot, lease);
    this.#plan(lease, firstLookMs);
    const [oldest] = this.#all.size > leasesMax ? this.#all : [];
    if (oldest) this.forget(oldest);
  }

  forget(lease: TtlLease): void {
    lease.timer?.[Symbol.dispose]();
    this.#all.delete(lease);
    if (this.#slots.get(lease.slot) === lease) this.#slots.delete(lease.slot);
  }

  /** Gives the youngest leases their first look. Never rejects. */
  async close(): Promise<void> {
    const youngMs = this.#connection.clock.nowMs() - firstLookMs;
    for (const lease of this.#all) {
      if (lease.beganMs >= youngMs) this.#look(lease);
      this.forget(lease);
    }
    await Promise.all(this.#looks);
  }

  #plan(lease: TtlLease, ageMs: number): void {
    const { clock } = this.#connection;
    const atAge = (): void => {
      const nowMs = clock.nowMs();
      this.#plan(lease, lookFactor * Math.max(ageMs, nowMs - lease.beganMs));
      if (nowMs > lease.sharedUntilMs && lease.endMs < nowMs + shortMs) this.forget(lease);
      else this.#look(lease);
    };
    const delayMs = Math.max(0, Math.min(lease.beganMs + ageMs, lease.endMs) - clock.nowMs());
    lease.timer = clock.setTimer(delayMs, atAge, { keepsAlive: false });
  }

  /** If it fails, there is another look, or the lease ends by itself. */
  #look(lease: TtlLease): void {
    const isShort = lease.endMs < this.#connection.clock.nowMs() + shortMs;
    if (isShort || lease.id === '' || lease.ended < lease.taken) return;
    const look = this.#revokeIfEmpty(lease)
      .catch(() => undefined)
      .finally(() => this.#looks.delete(look));
    this.#looks.add(look);
  }

  async #revokeIfEmpty(lease: TtlLease): Promise<void> {
    const { id, taken } = lease;
    const request = { id, withKeys: true };
    const { header, key } = await this.#connection.call('leaseTimeToLive', request, backgroundCall);
    // A member that is behind does not know all keys.
    const isCurrent = taken === lease.taken && (header?.revision ?? 0) >= lease.revision;
    if (key.length > 0 || !isCurrent) return;
    this.forget(lease);
    await revokeLease(this.#connection, id);
  }
}

function slotOf(endMs: number): number {
  return Math.floor(endMs / marginMs);
}
