/**
 * Implements the `ttlMs` option of writes on etcd, where a key can expire only through a lease.
 * etcd expires at most 1,000 leases per second, so keys that expire at about the same time share a
 * lease. The lease id encodes the time window in which they expire (`expiry-window.ts`).
 *
 *     key a    |--------------------------|
 *     key b      |--------------------------|
 *     window                              |----|
 *     lease     |----------------------------------------|     whole seconds
 *
 * A key's TTL starts when its write obtains the lease.
 *
 * Other stores delete a key once etcd's clock has passed its window. If this machine's clock is
 * behind etcd's, that would be too early, so the lease gets an id without a window.
 */
import type { CheckedCall } from '../../api/call-options.ts';
import { CallDeadline } from '../../base/time/call-deadline.ts';
import type { Connection } from '../connection/connection.ts';
import { skewMsMax } from '../connection/etcd-clock.ts';
import { etcdErrorIn } from '../failure.ts';
import type { KeySpace } from '../key-space.ts';
import { leaseIdOf, serials, widthFor, widthsMs, windowAround } from './expiry-window.ts';
import { backgroundCall, grantLease } from './lease.ts';
import { TtlLease } from './ttl-lease.ts';
import { TtlPool } from './ttl-pool.ts';

/**
 * A store that has granted no lease for this long uses the narrowest window, because it probably
 * has no keys to share it.
 */
const quietMs = 1_000;
/**
 * A longer TTL always gets the widest window, which has the most ids. Otherwise many quiet stores
 * whose keys have one deadline would compete for the few ids of a narrow window.
 */
const narrowTtlMsMax = 30_000;
/** After this many ids of a window were in use, etcd chooses the id, which then has no window. */
const idsTriedMax = 8;
/** If a lease takes this long to obtain, as during an outage, the TTL starts again afterwards. */
const slowMs = 1_000;

export class TtlLeases {
  readonly #connection: Connection;
  readonly #pool: TtlPool;
  #lastGrantMs = Number.NEGATIVE_INFINITY;

  constructor(connection: Connection, space: KeySpace) {
    this.#connection = connection;
    this.#pool = new TtlPool(connection, space);
  }

  /**
   * Returns a shared or new lease for `keys` keys of a write that starts now. The caller must
   * call the lease's `endWrite` when the write has finished.
   */
  async take(ttlMs: number, keys: number, remaining: () => CheckedCall): Promise<TtlLease> {
    const { clock } = this.#connection;
    const beganMs = clock.nowMs();
    const lease = await this.#take(ttlMs, keys, remaining);
    if (clock.nowMs() < beganMs + slowMs) return lease;
    lease.endWrite();
    return await this.#take(ttlMs, keys, remaining);
  }

  /** Stops tracking a lease, so that no further write uses it. */
  forget(lease: TtlLease): void {
    this.#pool.forget(lease);
  }

  /** Resolves when the leases that are known to be empty have been revoked. Never rejects. */
  async close(): Promise<void> {
    await this.#pool.close();
  }

  async #take(ttlMs: number, keys: number, remaining: () => CheckedCall): Promise<TtlLease> {
    const { clock } = this.#connection;
    const shared = this.#pool.find(this.#expiryOf(ttlMs), ttlMs);
    if (shared) {
      shared.beginWrite({ keys, expireAtMs: clock.nowMs() + ttlMs });
      if (!shared.hasId) await this.#waitFor(shared.granting, remaining());
      if (shared.hasId) return shared;
      shared.endWrite();
    }
    const nowMs = clock.nowMs();
    const isNarrow = nowMs >= this.#lastGrantMs + quietMs && ttlMs <= narrowTtlMsMax;
    const expiryMs = this.#expiryOf(ttlMs);
    const window = windowAround(expiryMs, isNarrow ? widthsMs[0] : widthFor(ttlMs));
    const grantedMs = Math.ceil((ttlMs + (window.toMs - expiryMs)) / 1_000) * 1_000;
    const lease = new TtlLease(this.#connection, grantedMs, window);
    lease.beginWrite({ keys, expireAtMs: nowMs + ttlMs });
    this.#lastGrantMs = nowMs;
    this.#pool.add(lease);
    const granting = this.#grant(lease, grantedMs, remaining);
    lease.granting = granting.catch(() => this.#pool.forget(lease));
    if (await granting) return lease;
    this.#pool.forget(lease);
    return await this.#take(ttlMs, keys, remaining);
  }

  /** Returns the wall clock time at which a TTL that starts now runs out. */
  #expiryOf(ttlMs: number): number {
    return this.#connection.clock.nowMs() + this.#connection.wallOffsetMs() + ttlMs;
  }

  /**
   * Waits a limited time for a request that this call does not control, such as the grant of another
   * write, and that may therefore fail or hang.
   */
  async #waitFor(request: Promise<unknown> | undefined, call: CheckedCall): Promise<void> {
    using deadline = new CallDeadline({
      clock: this.#connection.clock,
      signals: [call.signal],
      timeoutMs: Math.min(call.timeoutMs / 2, backgroundCall.timeoutMs),
      late: () => undefined,
    });
    await deadline.race(Promise.resolve(request)).catch(() => undefined);
  }

  /**
   * Asks etcd for the lease. Resolves to false if the window is the narrowest and the id was in
   * use, so that the caller tries a wider one. An existing lease with the same id can't be reused,
   * because the store that granted it may revoke it as empty.
   */
  async #grant(lease: TtlLease, ttlMs: number, remaining: () => CheckedCall): Promise<boolean> {
    const { window } = lease;
    const { etcdClock } = this.#connection;
    const reading = etcdClock.refreshIfOld();
    if (reading) await this.#waitFor(reading, remaining());
    const isBehind = this.#expiryOf(0) + skewMsMax < etcdClock.earliestMs;
    for (let tries = 0; ; tries += 1) {
      const serial = this.#connection.prng.int(0, serials - 1);
      const id = tries < idsTriedMax && !isBehind ? leaseIdOf(window, serial) : undefined;
      try {
        const grant = await grantLease(this.#connection, { ...remaining(), ttlMs }, id);
        this.#pool.granted(lease, grant);
        return true;
      } catch (error) {
        if (etcdErrorIn(error) !== 'leaseExists') throw error;
        if (window.toMs - window.fromMs === widthsMs[0]) return false;
      }
    }
  }
}
