/**
 * Revokes the leases of TTLs that have no key left. A revoke deletes keys and has no condition, so
 * it needs a proof: the lease was empty at some moment, and an empty lease stays empty.
 *
 * It stays empty. All writes of this store with the lease have ended, and no later one gets it.
 * `keepTtl` and `increment` leave a key on the lease that it has, and `move` requires that its
 * source is unchanged. So in every release, another client needs a key that is on the lease already.
 *
 * It was empty. Two things show that, and the store requires both:
 *
 * 1. etcd lists no key for the lease. A linearizable read comes first, and a list of an older term
 *    does not count. `move` puts before it deletes, so it leaves no gap. From etcd 3.6 on that is
 *    enough. But 3.4 and 3.5 leave a key out of the list during a put of that key.
 * 2. A scan of the prefix at one revision finds no key with the lease. It reads no values. So from
 *    3.7 on it shows no leases, but there the list is right.
 *
 * That leaves a key on 3.4 or 3.5 that a client has moved out of the prefix, and keeps rewriting. If
 * the user may not write that key, etcd refuses the revoke. If the revision of etcd is the same
 * before and after a list, there was no put, and the list is right. Otherwise nothing within the
 * prefix can give a proof, so the list is read several times. The read before each one waits for
 * the put that is under way, so each list would have to hit the gap of another put.
 *
 * The proof does not cover a program that has noted the id, and names it in a write after the last
 * key has left. The manual warns of that.
 *
 * A transaction could compare the lease of all keys instead of the scan. But etcd would load the
 * whole prefix at once, and again for each lease.
 */

import type { LeaseId } from '../../api/store.js';
import type { Timer } from '../../base/time/clock.js';
import { type Connection, cleanUpCall } from '../connection/connection.js';
import type { KeySpace } from '../key-space.js';
import { barePages, type RangeReader } from '../locks/lock-keys.js';
import { revokeLease } from './lease.js';

/** The pause after a scan is so many times its duration, which bounds its share of etcd's time. */
const pauseFactor = 100;
/** A fault can make a cheap scan slow. */
const pauseMsMax = 300_000;
/** Load makes a cheap scan slow, too. So the pause ends when the revokes cost more than a scan. */
const urgentLeasesMin = 128;
const keysPerLease = 16;

/** Whether etcd knows the lease, and lists no key for it. */
export async function listsNoKey(connection: Connection, id: LeaseId): Promise<boolean> {
  const { raftTerm } = connection;
  const list = await connection.call('leaseTimeToLive', { id, withKeys: true }, cleanUpCall);
  return list.key.length === 0 && list.ttl >= 0 && (list.header?.raftTerm ?? 0) >= raftTerm;
}

export class EmptyLeases {
  readonly #connection: Connection;
  readonly #space: KeySpace;
  readonly #read: RangeReader;
  /** The leases for the next sweep, each with what to call when it is revoked. */
  #waiting = new Map<LeaseId, () => void>();
  #sweeping: Promise<void> | undefined;
  #pauseEndMs = 0;
  #scannedKeys = 0;
  #timer: Timer | undefined;
  #isStopped = false;

  constructor(connection: Connection, space: KeySpace) {
    this.#connection = connection;
    this.#space = space;
    this.#read = (request) => connection.call('range', request, cleanUpCall);
  }

  /** Tries once to revoke a lease. No write with it may be under way, or begin later. */
  add(id: LeaseId, revoked: () => void): void {
    this.#waiting.set(id, revoked);
    this.#plan();
  }

  delete(id: LeaseId): void {
    this.#waiting.delete(id);
  }

  /** Sweeps once more, when `adding` has resolved. The leases that stay end by themselves. */
  async close(adding: Promise<unknown>): Promise<void> {
    this.#isStopped = true;
    this.#timer?.[Symbol.dispose]();
    await Promise.all([adding, this.#sweeping]);
    if (this.#waiting.size === 0) return;
    const { count } = await this.#read({ ...this.#space.whole, countOnly: true });
    if (count <= this.#waiting.size * this.#connection.limits.closingKeysMax) await this.#sweep();
  }

  #plan(): void {
    if (this.#sweeping || this.#isStopped || this.#waiting.size === 0) return;
    const { clock, limits } = this.#connection;
    const next = (): void => {
      this.#sweeping = undefined;
      this.#plan();
    };
    const sweep = (): void => {
      this.#sweeping = this.#sweep().then(next, next);
    };
    const worthScan = Math.max(urgentLeasesMin, this.#scannedKeys / keysPerLease);
    const isUrgent = this.#waiting.size >= Math.min(worthScan, limits.emptyLeasesMax);
    const delayMs = isUrgent ? 0 : Math.max(0, this.#pauseEndMs - clock.nowMs());
    this.#timer?.[Symbol.dispose]();
    this.#timer = clock.setTimer(delayMs, sweep, { keepsAlive: false });
  }

  async #sweep(): Promise<void> {
    const { clock, limits } = this.#connection;
    const leases = this.#waiting;
    this.#waiting = new Map();
    this.#scannedKeys = 0;
    const beganMs = clock.nowMs();
    try {
      const sizes = { ...limits, pageKeys: limits.scanFirstKeys };
      for await (const { kvs } of barePages(this.#read, this.#space.whole, 0, sizes)) {
        this.#scannedKeys += kvs.length;
        for (const { lease } of kvs) leases.delete(lease);
      }
    } finally {
      const pauseMs = Math.max(limits.firstCheckMs, pauseFactor * (clock.nowMs() - beganMs));
      this.#pauseEndMs = clock.nowMs() + Math.min(pauseMs, pauseMsMax);
    }
    for (const ids = [...leases.keys()]; ids.length > 0; ) {
      const empty = await this.#neverListed(ids.splice(0, limits.revokesAtOnce));
      await Promise.allSettled(
        empty.map((id) => revokeLease(this.#connection, id).then(leases.get(id))),
      );
    }
  }

  /** Those of the leases for which none of several lists has a key. */
  async #neverListed(ids: readonly LeaseId[]): Promise<readonly LeaseId[]> {
    // Without a prefix, the scan has seen all keys.
    const rounds = this.#space.hasPrefix ? this.#connection.limits.listRounds : 1;
    let left = ids;
    let before: number | undefined;
    for (let round = 0; round < rounds; round += 1) {
      const { header } = await this.#read({ key: this.#space.nothing.key });
      if (before !== undefined && header?.revision === before) break;
      before = header?.revision;
      const lists = left.map((id) => listsNoKey(this.#connection, id).catch(() => false));
      const areEmpty = await Promise.all(lists);
      left = left.filter((_, at) => areEmpty[at]);
    }
    return left;
  }
}
