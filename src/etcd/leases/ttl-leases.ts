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
 */
import type { CheckedCall } from '../../api/call-options.js';
import { CallDeadline } from '../../base/time/call-deadline.js';
import type { Connection } from '../connection/connection.js';
import { etcdErrorIn } from '../failure.js';
import type { KeySpace } from '../key-space.js';
import { leaseIdOf, widthFor, widthsMs } from './expiry-window.js';
import { backgroundCall, grantLease } from './lease.js';
import { TtlLease, TtlPool } from './ttl-pool.js';

/**
 * A store that has granted no lease for this long uses the narrowest window, because it probably
 * has no keys to share it.
 */
const quietMs = 1_000;
/** If a lease takes this long to obtain, as during an outage, the TTL starts again afterwards. */
const slowMs = 1_000;

export class TtlLeases {
  readonly #connection: Connection;
  readonly #pool: TtlPool;
  #lastGrantMs = Number.NEGATIVE_INFINITY;
  /** Starts at an arbitrary number, so that stores rarely choose the same lease id. */
  #serial: number;

  constructor(connection: Connection, space: KeySpace) {
    this.#connection = connection;
    this.#pool = new TtlPool(connection, space);
    this.#serial = Math.floor(Math.abs(connection.clock.nowMs()) * 1_000);
  }

  /**
   * Returns a shared or new lease for `keys` keys of a write that starts now. The caller must
   * increment the lease's `ended` when the write has finished.
   */
  async take(ttlMs: number, keys: number, remaining: () => CheckedCall): Promise<TtlLease> {
    const { clock } = this.#connection;
    const beganMs = clock.nowMs();
    const lease = await this.#take(ttlMs, keys, remaining);
    if (clock.nowMs() < beganMs + slowMs) return lease;
    lease.ended += 1;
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
    const shared = this.#pool.find(this.#expiryOf(ttlMs), ttlMs);
    if (shared) {
      shared.taken += 1;
      shared.keys += keys;
      // An empty id means that etcd has not granted the lease yet.
      if (shared.id === '') await this.#waitFor(shared, remaining());
      if (shared.id !== '') return shared;
      shared.ended += 1;
    }
    const nowMs = this.#connection.clock.nowMs();
    const widthMs = nowMs < this.#lastGrantMs + quietMs ? widthFor(ttlMs) : widthsMs[0];
    const fromMs = Math.floor(this.#expiryOf(ttlMs));
    const grantedMs = Math.ceil((ttlMs + widthMs) / 1_000) * 1_000;
    const lease = new TtlLease(nowMs, grantedMs, { fromMs, toMs: fromMs + widthMs });
    lease.taken = 1;
    lease.keys = keys;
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
   * Waits a limited time for a grant that another write started. That grant uses the other write's
   * signal and timeout, so it may fail or hang.
   */
  async #waitFor({ granting }: TtlLease, call: CheckedCall): Promise<void> {
    using deadline = new CallDeadline({
      clock: this.#connection.clock,
      signals: [call.signal],
      timeoutMs: Math.min(call.timeoutMs / 2, backgroundCall.timeoutMs),
      late: () => undefined,
    });
    await deadline.race(Promise.resolve(granting)).catch(() => undefined);
  }

  /**
   * Asks etcd for the lease. Resolves to false if all ids that it tried are in use. An existing
   * lease with the same id can't be reused, because the store that granted it may revoke it as
   * empty.
   */
  async #grant(lease: TtlLease, ttlMs: number, remaining: () => CheckedCall): Promise<boolean> {
    for (let tries = 0; tries < 4; tries += 1) {
      this.#serial += 1;
      const id = leaseIdOf(lease.window, this.#serial);
      try {
        const granted = await grantLease(this.#connection, { ...remaining(), ttlMs }, id);
        lease.id = granted.id;
        lease.endMs = granted.endMs;
        return true;
      } catch (error) {
        if (etcdErrorIn(error) !== 'leaseExists') throw error;
      }
    }
    return false;
  }
}
