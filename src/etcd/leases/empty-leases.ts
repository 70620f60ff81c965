/**
 * Revokes the leases that the etcd-backed store granted for keys with a TTL, once they have no keys
 * left. etcd would otherwise keep them until they expire. `TtlPool` submits candidates, and
 * `EmptyLeases` verifies them in batches. `ttl-pool.ts` proves that a lease is this store's own.
 *
 * A revoke deletes the lease's keys and cannot be made conditional, so revoking a lease that has
 * just gained a key would lose data. A revoke is safe only given proof that the lease was empty at
 * some moment, and that an empty lease stays empty.
 *
 * The lease stays empty because all of this store's writes with it have finished, and no later
 * write is given the lease. `keepTtl` and `increment` leave a key on its current lease, and `move`
 * requires its source to be unchanged. In every balsa release, another client can therefore use the
 * lease only through a key that is already attached to it.
 *
 * Two checks show that the lease was empty, and both must pass:
 *
 * 1. etcd lists no keys for the lease. A linearizable read precedes the listing, and a listing from
 *    an older term is ignored. `move` puts before it deletes, so it leaves no gap. From etcd 3.6 on
 *    this check is sufficient, but 3.4 and 3.5 omit a key from the listing during a put of that
 *    key.
 * 2. A scan of the store's prefix at a single revision finds no key with the lease. The scan is
 *    keys-only, so from 3.7 on it shows no leases, but in those versions the listing is reliable.
 *
 * One case remains on 3.4 and 3.5: a key that a client has moved out of the prefix and keeps
 * rewriting. If the etcd user may not write that key, etcd rejects the revoke. If etcd's revision
 * is the same before and after a listing, there was no put and the listing is correct. Otherwise
 * nothing within the prefix can provide proof, so the listing is repeated several times. The read
 * before each one waits for any put in progress, so every listing would have to coincide with a
 * different put.
 *
 * The proof does not cover an application that saves the lease id and uses it in a write after the
 * last key is gone. The documentation warns against that.
 *
 * A transaction could compare the lease of every key instead of scanning, but etcd would then load
 * the whole prefix in one request, and again for each lease.
 */

import type { LeaseId } from '../../api/store.ts';
import type { Timer } from '../../base/time/clock.ts';
import { type Connection, cleanUpCall } from '../connection/connection.ts';
import type { KeySpace } from '../key-space.ts';
import { keysOnlyPages, type RangeReader } from '../locks/lock-keys.ts';

/** The pause after a scan is this multiple of its duration, which limits the load on etcd. */
const pauseFactor = 100;
/** The maximum pause, because a fault can make a cheap scan slow. */
const pauseMsMax = 300_000;
/**
 * Load also makes a cheap scan slow, so the pause is cut short once the pending revokes cost more
 * than a scan: at this many waiting leases, or one per `keysPerLease` scanned keys if that is more.
 */
const urgentLeasesMin = 128;
const keysPerLease = 16;

/** Asks etcd for the keys of a lease. A listing from an older term is `outdated`. */
export async function listingOf(
  connection: Connection,
  id: LeaseId,
): Promise<'empty' | 'keys' | 'missing' | 'outdated'> {
  const { raftTerm } = connection;
  const list = await connection.call('leaseTimeToLive', { id, withKeys: true }, cleanUpCall);
  if ((list.header?.raftTerm ?? 0) < raftTerm) return 'outdated';
  if (list.ttl < 0) return 'missing';
  return list.key.length === 0 ? 'empty' : 'keys';
}

/** A lease that appears to be empty. */
export interface Candidate {
  /** Called once the lease is known to be empty. Never rejects. */
  readonly revoke: () => Promise<void>;
  /** Called if etcd no longer has the lease. */
  readonly forget: () => void;
}

export class EmptyLeases {
  readonly #connection: Connection;
  readonly #space: KeySpace;
  readonly #read: RangeReader;
  /** The candidates for the next cleanup pass. */
  #waiting = new Map<LeaseId, Candidate>();
  #cleaning: Promise<void> | undefined;
  #pauseEndMs = 0;
  #scannedKeys = 0;
  #timer: Timer | undefined;
  #isStopped = false;

  constructor(connection: Connection, space: KeySpace) {
    this.#connection = connection;
    this.#space = space;
    this.#read = (request) => connection.call('range', request, cleanUpCall);
  }

  /**
   * Schedules one attempt to revoke a lease. No write with the lease may be in flight or start
   * later.
   */
  add(id: LeaseId, candidate: Candidate): void {
    this.#waiting.set(id, candidate);
    this.#scheduleCleanup();
  }

  delete(id: LeaseId): void {
    this.#waiting.delete(id);
  }

  /**
   * Runs a final cleanup pass after `adding` resolves, unless the prefix is too large to scan.
   * Remaining leases are left to expire.
   */
  async close(adding: Promise<unknown>): Promise<void> {
    this.#isStopped = true;
    this.#timer?.[Symbol.dispose]();
    await Promise.all([adding, this.#cleaning]);
    if (this.#waiting.size === 0) return;
    const { count } = await this.#read({ ...this.#space.wholeSpan, countOnly: true });
    if (count <= this.#waiting.size * this.#connection.limits.closingKeysMax) await this.#cleanUp();
  }

  #scheduleCleanup(): void {
    if (this.#cleaning || this.#isStopped || this.#waiting.size === 0) return;
    const { clock, limits } = this.#connection;
    const next = (): void => {
      this.#cleaning = undefined;
      this.#scheduleCleanup();
    };
    const cleanUp = (): void => {
      this.#cleaning = this.#cleanUp().then(next, next);
    };
    const worthScan = Math.max(urgentLeasesMin, this.#scannedKeys / keysPerLease);
    const isUrgent = this.#waiting.size >= Math.min(worthScan, limits.emptyLeasesMax);
    const delayMs = isUrgent ? 0 : Math.max(0, this.#pauseEndMs - clock.nowMs());
    this.#timer?.[Symbol.dispose]();
    this.#timer = clock.setTimer(delayMs, cleanUp, { keepsAlive: false });
  }

  /**
   * Scans the prefix once, then revokes the candidates that neither the scan nor a listing found a
   * key for.
   */
  async #cleanUp(): Promise<void> {
    const { clock, limits } = this.#connection;
    const leases = this.#waiting;
    this.#waiting = new Map();
    this.#scannedKeys = 0;
    const beganMs = clock.nowMs();
    try {
      const sizes = { ...limits, pageKeys: limits.scanFirstKeys };
      for await (const { kvs } of keysOnlyPages(this.#read, this.#space.wholeSpan, 0, sizes)) {
        this.#scannedKeys += kvs.length;
        for (const { lease } of kvs) leases.delete(lease);
      }
    } finally {
      const pauseMs = Math.max(limits.firstCheckMs, pauseFactor * (clock.nowMs() - beganMs));
      this.#pauseEndMs = clock.nowMs() + Math.min(pauseMs, pauseMsMax);
    }
    for (const all = [...leases]; all.length > 0;) {
      const empty = await this.#confirmEmpty(all.splice(0, limits.revokesAtOnce));
      await Promise.all(empty.map(([, { revoke }]) => revoke()));
    }
  }

  /** Returns the leases for which repeated listings all show no keys. */
  async #confirmEmpty(leases: [LeaseId, Candidate][]): Promise<[LeaseId, Candidate][]> {
    // Without a prefix, the scan covered all keys, so one listing is enough.
    const rounds = this.#space.hasPrefix ? this.#connection.limits.listRounds : 1;
    let left = leases;
    let before: number | undefined;
    for (let round = 0; round < rounds; round += 1) {
      const { header } = await this.#read({ key: this.#space.emptySpan.key });
      if (before !== undefined && header?.revision === before) break;
      before = header?.revision;
      const lists = left.map(([id]) => listingOf(this.#connection, id).catch(() => undefined));
      const listings = await Promise.all(lists);
      for (const [at, [, { forget }]] of left.entries()) if (listings[at] === 'missing') forget();
      left = left.filter((_, at) => listings[at] === 'empty');
    }
    return left;
  }
}
