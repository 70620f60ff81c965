/**
 * The leases that a store has opened for keys with `ttlMs`: which one a key can share, and which
 * ones are of no use any more.
 *
 * etcd keeps a lease until its time is over, even if its keys were replaced long before. So the pool
 * checks each lease, ever more rarely, and hands it to `spare-leases.ts` if it seems to have no key.
 *
 * That is only a hint, and nothing is deleted because of it. etcd 3.4 and 3.5 leave a key out of the
 * list of its lease during each put, and a member that is behind does not know all keys. So the
 * pool also compares the keys that it knows, which is linearizable.
 */

import type { LeaseId } from '../../api/store.js';
import type { Timer } from '../../time/clock.js';
import { wallOffsetMs } from '../../time/thread-time.js';
import { type Connection, cleanUpCall } from '../connection/connection.js';
import { leaseIsNot } from '../connection/request.js';
import { nameOf } from '../key-space.js';
import type { EtcdLimits } from '../limits.js';
import { revokeLease } from './lease.js';
import type { SpareLeases } from './spare-leases.js';

/** A shared lease has this much more time than a key needs, for the way of its write. */
export const marginMs = 200;

/** A lease is shared for this part of its time. A renewal or a new leader adds its age to it. */
const sharedPart = 1 / 20;
const sharedMs = { min: 1_000, max: 600_000 } as const;
/** From the age of a lease at one check to that at the next. */
const checkFactor = 8;
const nameOverheadBytes = 48;

export class TtlLease {
  /** Empty until etcd has answered. */
  id: LeaseId = '';
  /** Resolves when etcd has answered, or nobody waits for that any more. */
  granting: Promise<unknown> | undefined;
  renewing: Promise<boolean> | undefined;
  /** What a renewal gives it. */
  ttlMs: number;
  /** It does not end before. */
  endMs: number;
  /** For a spare lease until its first write: the term of etcd before its renewal. */
  renewalTerm: number | undefined;
  /** The writes that have taken it, and those of them that can no longer reach etcd. */
  taken = 0;
  ended = 0;
  /** The keys of those writes, by `nameOf`. `undefined` once the pool has forgotten them. */
  names: Set<string> | undefined = new Set();
  keys = 0;
  /** Whether it may ever have had a key. */
  isWritten = false;
  timer: Timer | undefined;
  readonly beganMs: number;
  readonly sharedUntilMs: number;
  readonly slot: number;

  constructor(beganMs: number, grantedMs: number) {
    const { min, max } = sharedMs;
    this.beganMs = beganMs;
    this.ttlMs = grantedMs;
    this.endMs = beganMs + grantedMs;
    this.sharedUntilMs = beganMs + Math.min(max, Math.max(min, grantedMs * sharedPart));
    this.slot = slotOf(this.endMs);
  }
}

export class TtlPool {
  readonly #connection: Connection;
  readonly #limits: EtcdLimits;
  readonly #spares: SpareLeases;
  /** The oldest first. */
  readonly #all = new Set<TtlLease>();
  /** For each stretch of time, the newest lease that ends in it. */
  readonly #slots = new Map<number, TtlLease>();
  /** Those that have `names`, the oldest first. */
  readonly #named = new Set<TtlLease>();
  #namesBytes = 0;
  #wallOffsetMs = wallOffsetMs();

  constructor(connection: Connection, spares: SpareLeases) {
    this.#connection = connection;
    this.#limits = connection.limits;
    this.#spares = spares;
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
    this.#named.add(lease);
    this.#slots.set(lease.slot, lease);
    this.#plan(lease, this.#limits.firstCheckMs);
    const [oldest] = this.#all.size > this.#limits.leasesMax ? this.#all : [];
    if (oldest) this.forget(oldest);
  }

  /** These keys may be on the lease. */
  noteKeys(lease: TtlLease, keys: readonly Uint8Array[]): void {
    for (const key of keys) {
      const name = nameOf(key);
      if (lease.names?.has(name)) continue;
      lease.keys += 1;
      if (lease.names?.add(name)) this.#namesBytes += name.length + nameOverheadBytes;
    }
    const { namesBytesMax } = this.#limits;
    if (this.#namesBytes <= namesBytesMax) return;
    // A quarter at once, because a `Set` is slow to find its first member after many deletes.
    for (const oldest of this.#named) {
      if (this.#namesBytes <= 0.75 * namesBytesMax) return;
      this.#forgetNames(oldest);
    }
  }

  forget(lease: TtlLease): void {
    this.#forgetNames(lease);
    lease.timer?.[Symbol.dispose]();
    this.#all.delete(lease);
    if (this.#slots.get(lease.slot) === lease) this.#slots.delete(lease.slot);
  }

  /**
   * Gives the youngest leases their first check. One whose writes were all refused is revoked: no
   * key has ever shown its id, so no other client can use it. Never rejects.
   */
  async close(): Promise<void> {
    const youngMs = this.#connection.clock.nowMs() - this.#limits.firstCheckMs;
    const steps: Promise<void>[] = [];
    this.#slots.clear();
    for (const lease of this.#all) {
      lease.timer?.[Symbol.dispose]();
      if (!this.#isIdle(lease)) continue;
      if (!lease.isWritten) steps.push(revokeLease(this.#connection, lease.id));
      else if (lease.beganMs >= youngMs) steps.push(this.#check(lease));
    }
    await Promise.allSettled(steps);
  }

  #forgetNames(lease: TtlLease): void {
    for (const name of lease.names ?? []) this.#namesBytes -= name.length + nameOverheadBytes;
    lease.names = undefined;
    this.#named.delete(lease);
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
    const { id, ttlMs, taken, names } = lease;
    // Only the list shows a key that another client has moved here, so it is read twice.
    if ((await this.#listsKey(lease)) || (await this.#isOnAny(id, [...(names ?? [])]))) return;
    if ((await this.#listsKey(lease)) || taken !== lease.taken || !this.#all.has(lease)) return;
    this.forget(lease);
    this.#spares.add({ id, ttlMs, endMs: lease.endMs }, { isReusable: names !== undefined });
  }

  async #listsKey(lease: TtlLease): Promise<boolean> {
    const request = { id: lease.id, withKeys: true };
    const { key } = await this.#connection.call('leaseTimeToLive', request, cleanUpCall);
    return key.length > 0;
  }

  async #isOnAny(id: LeaseId, names: readonly string[]): Promise<boolean> {
    const { comparisonsMax } = this.#limits;
    for (let at = 0; at < names.length; at += comparisonsMax) {
      const keys = names.slice(at, at + comparisonsMax).map((name) => Buffer.from(name, 'latin1'));
      const compare = keys.map((key) => leaseIsNot(key, id));
      // Without a read, etcd treats a transaction as serializable.
      const failure = [{ range: { key: keys[0], countOnly: true } }];
      const answer = await this.#connection.call('txn', { compare, failure }, cleanUpCall);
      if (!answer.succeeded) return true;
    }
    return false;
  }
}

function slotOf(endMs: number): number {
  return Math.floor(endMs / marginMs);
}
