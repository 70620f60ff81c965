/**
 * The leases of TTLs that seem to have no key left. The store renews one for the next keys with the
 * same TTL, instead of opening another. If it does have a key, that key only lives longer.
 *
 * The TTL of a lease cannot change, so spare leases pile up if the TTLs keep changing. The store revokes
 * them then, and when it closes. A revoke deletes keys and has no condition, so it needs a proof:
 *
 * 1. No write of this store can bring a key. Each write that got the lease has ended before it
 *    became spare, and no write gets it once the scan has begun.
 * 2. A linearizable scan of all keys finds none with the lease.
 * 3. No call of another client can bring a key after that. `keepTtl` and `increment` leave a key on
 *    the lease that it has. `move` takes the lease of its source, in a transaction that requires
 *    that the source is unchanged. So each of them needs a key that is on the lease already.
 *
 * The proof does not cover a program that has noted the id, and names it in a write after the
 * last key has left. The manual warns of that.
 */

import type { CheckedCall } from '../../api/call-options.js';
import type { LeaseId } from '../../api/store.js';
import { sleep } from '../../time/clock.js';
import { type Connection, cleanUpCall } from '../connection/connection.js';
import type { EtcdLimits } from '../limits.js';
import type { RangeReader } from '../locks/lock-keys.js';
import { backgroundCall, type Grant, renewLease, revokeLease } from './lease.js';
import { countAllKeys, leasesInUse } from './lease-scan.js';

/** A write waits so long for a renewal. `etcd grpc-proxy` holds each one for up to 500 ms. */
const renewalWaitMs = 200;

export class SpareLeases {
  readonly #connection: Connection;
  readonly #limits: EtcdLimits;
  readonly #read: RangeReader;
  /** The oldest first. */
  readonly #all = new Set<Grant>();
  /** Those that may get new keys, by their `ttlMs`. */
  readonly #reusable = new Map<number, Set<Grant>>();
  /** With so many spare leases, a scan may be worth its cost. */
  #scanAt: number;
  #sweeping: Promise<void> | undefined;
  /** After a slow renewal, so many leases are opened without trying one. */
  #skips = 0;
  #skipsLeft = 0;

  constructor(connection: Connection) {
    this.#connection = connection;
    this.#limits = connection.limits;
    this.#scanAt = connection.limits.scanSparesMin;
    this.#read = (request) => connection.call('range', request, cleanUpCall);
  }

  /** No write with the lease may be under way. One that is not reusable waits for a scan. */
  add(spare: Grant, { isReusable }: { readonly isReusable: boolean }): void {
    this.#all.add(spare);
    if (isReusable) {
      this.#reusable.set(spare.ttlMs, (this.#reusable.get(spare.ttlMs) ?? new Set()).add(spare));
    }
    this.#keepNewest(this.#limits.sparesMax);
    if (this.#all.size < this.#scanAt) return;
    this.#sweeping ??= this.#sweepWhileMany().finally(() => {
      this.#sweeping = undefined;
    });
  }

  /** A spare lease with its full time from now, if one is to be had soon. Never rejects. */
  async renew(ttlMs: number, { signal, timeoutMs }: CheckedCall): Promise<Grant | undefined> {
    const spare = this.#take(ttlMs);
    if (spare === undefined) return undefined;
    const until = this.#renewed(spare).catch(() => spare);
    const waitMs = Math.min(renewalWaitMs, timeoutMs / 2);
    if (await sleep(this.#connection.clock, waitMs, signal ? { signal, until } : { until })) {
      this.#skips >>= 1;
      const renewed = await until;
      if (renewed.endMs > spare.endMs) return renewed;
    } else if (!signal?.aborted) {
      this.#skipsLeft = this.#skips;
      this.#skips = Math.min(this.#limits.skipsMax, 2 * this.#skips + 1);
    }
    void until.then((late) => this.#isShort(late) || this.add(late, { isReusable: true }));
    return undefined;
  }

  /** Never rejects. The leases that stay end by themselves. */
  async close(): Promise<void> {
    await this.#sweeping;
    if (this.#all.size === 0) return;
    const keys = await countAllKeys(this.#read).catch(() => Infinity);
    if (keys <= this.#limits.closingKeysMax) await this.#sweep().catch(() => undefined);
  }

  /** With lease checkpoints, etcd may report the full time, and give only that of a checkpoint. */
  async #renewed(spare: Grant): Promise<Grant> {
    const { id, ttlMs } = spare;
    const endMs = await renewLease(this.#connection, id);
    const { ttl } = await this.#connection.call('leaseTimeToLive', { id }, backgroundCall);
    // etcd rounds down.
    return endMs === 0 || (ttl + 1) * 1_000 >= ttlMs ? { ...spare, endMs } : spare;
  }

  #take(ttlMs: number): Grant | undefined {
    if (this.#skipsLeft > 0) {
      this.#skipsLeft -= 1;
      return undefined;
    }
    for (const spare of this.#reusable.get(ttlMs) ?? []) {
      this.#remove(spare);
      if (!this.#isShort(spare)) return spare;
    }
    return undefined;
  }

  #remove(spare: Grant): void {
    this.#all.delete(spare);
    const alike = this.#reusable.get(spare.ttlMs);
    if (alike?.delete(spare) && alike.size === 0) this.#reusable.delete(spare.ttlMs);
  }

  #isShort({ endMs }: Grant): boolean {
    return endMs < this.#connection.clock.nowMs() + this.#limits.shortLeaseMs;
  }

  /** Never rejects. After a failure, the next attempt waits for more spare leases. */
  async #sweepWhileMany(): Promise<void> {
    const { keysPerSpare, scanSparesMin, scanSparesMax } = this.#limits;
    try {
      while (this.#all.size >= this.#scanAt) {
        const wanted = Math.ceil((await countAllKeys(this.#read)) / keysPerSpare);
        for (const spare of this.#all) if (this.#isShort(spare)) this.#remove(spare);
        const worth = Math.min(scanSparesMax, Math.max(scanSparesMin, wanted));
        if (this.#all.size >= worth) await this.#sweep();
        // The keys may become fewer, so they are counted again each time the spare leases double.
        this.#scanAt = Math.min(worth, Math.max(scanSparesMin, 2 * this.#all.size));
      }
    } catch {
      this.#keepNewest(this.#limits.sparesMax / 2);
      this.#scanAt = Math.max(scanSparesMin, 2 * this.#all.size);
    }
  }

  #keepNewest(count: number): void {
    for (const spare of this.#all) {
      if (this.#all.size <= count) return;
      this.#remove(spare);
    }
  }

  async #sweep(): Promise<void> {
    const spares = Array.from(this.#all, (spare) => {
      const isReusable = this.#reusable.get(spare.ttlMs)?.has(spare) === true;
      return { spare, isReusable };
    });
    this.#keepNewest(0);
    let used: ReadonlySet<LeaseId>;
    try {
      used = await leasesInUse(this.#read, this.#limits);
    } catch (error) {
      for (const one of spares) this.add(one.spare, one);
      throw error;
    }
    const empty = spares.map(({ spare }) => spare).filter(({ id }) => !used.has(id));
    try {
      while (empty.length > 0) {
        const some = empty.slice(-this.#limits.revokesAtOnce);
        await Promise.all(some.map(({ id }) => revokeLease(this.#connection, id)));
        empty.length -= some.length;
      }
    } finally {
      // A revoke that has failed may still land, so its lease must get no key.
      for (const spare of empty) this.add(spare, { isReusable: false });
    }
  }
}
