/**
 * Gives keys with `ttlMs` their leases. etcd ends only 1,000 leases a second, so keys that end
 * together share one.
 *
 *     lease   |------------------------------|
 *     key a    |--------------------------|
 *     key b      |--------------------------|
 *     key c      |~~~~~~|--------------------------|     its write was slow, so the lease is renewed
 *
 * The time of a lease runs from its grant, and that of a key should run from its write. So a lease
 * gets some more time than its keys need, and a write that has taken longer makes up for that.
 */
import type { CheckedCall } from '../../api/call-options.js';
import type { LeaseId } from '../../api/store.js';
import { CallDeadline } from '../../base/time/call-deadline.js';
import type { Connection } from '../connection/connection.js';
import { leaseIs } from '../connection/request.js';
import type { KeySpace } from '../key-space.js';
import { backgroundCall, grantLease, renewLease } from './lease.js';
import { marginMs, TtlLease, TtlPool } from './ttl-pool.js';

export class TtlLeases {
  readonly #connection: Connection;
  readonly #pool: TtlPool;
  /** The least time that etcd grants, once it has given more than was asked for. */
  #grantedMsMin = 0;

  constructor(connection: Connection, space: KeySpace) {
    this.#connection = connection;
    this.#pool = new TtlPool(connection, space);
  }

  /** A lease for the keys of a write that begins now. Count the end of the write in `ended`. */
  async take(
    ttlMs: number,
    keys: readonly Uint8Array[],
    remaining: () => CheckedCall,
  ): Promise<TtlLease> {
    const nowMs = this.#connection.clock.nowMs();
    const wantedMs = Math.ceil((ttlMs + 2 * marginMs) / 1_000) * 1_000;
    const grantedMs = Math.max(wantedMs, this.#grantedMsMin);
    const shared = this.#pool.find(nowMs + ttlMs + marginMs, nowMs + grantedMs);
    if (shared) {
      shared.taken += 1;
      shared.keys += keys.length;
      if (shared.id === '') await this.#waitFor(shared, remaining());
      if (shared.id !== '') return shared;
      shared.ended += 1;
    }
    const lease = new TtlLease(this.#connection.clock.nowMs(), grantedMs);
    lease.taken = 1;
    lease.keys = keys.length;
    this.#pool.add(lease);
    const granting = this.#grant(lease, grantedMs, remaining);
    lease.granting = granting.catch(() => this.#pool.forget(lease));
    await granting;
    return lease;
  }

  /** Whether the keys of a write that was done by now would end early. */
  isShort(lease: TtlLease, ttlMs: number): boolean {
    return lease.endMs < this.#connection.clock.nowMs() + ttlMs;
  }

  /** Gives the keys of a slow write their full time from now. Never rejects. */
  async prolong(lease: TtlLease, ttlMs: number, keys: readonly Uint8Array[]): Promise<void> {
    const nowMs = this.#connection.clock.nowMs();
    try {
      // A lease whose time is over takes keys until etcd revokes it, but cannot be renewed.
      const secondsLeft = lease.endMs > nowMs + marginMs ? 1 : await this.#secondsLeftOf(lease.id);
      if (secondsLeft <= 0) await this.#move(keys, lease, ttlMs);
      while (secondsLeft > 0 && lease.endMs < nowMs + ttlMs) {
        lease.renewing ??= this.#renew(lease);
        if (!(await lease.renewing)) return;
      }
    } catch {
      // The write is done. If etcd has lost its leader, the next one renews all leases.
    }
  }

  /** No write gets the lease any more. */
  forget(lease: TtlLease): void {
    this.#pool.forget(lease);
  }

  /** Resolves when the leases that are known to be empty are gone. Never rejects. */
  async close(): Promise<void> {
    await this.#pool.close();
  }

  /** The grant has the signal and the time limit of another write, so it may fail or hang. */
  async #waitFor({ granting }: TtlLease, call: CheckedCall): Promise<void> {
    using deadline = new CallDeadline({
      clock: this.#connection.clock,
      signals: [call.signal],
      timeoutMs: Math.min(call.timeoutMs / 2, backgroundCall.timeoutMs),
      late: () => undefined,
    });
    await deadline.race(Promise.resolve(granting)).catch(() => undefined);
  }

  async #grant(lease: TtlLease, ttlMs: number, remaining: () => CheckedCall): Promise<void> {
    const granted = await grantLease(this.#connection, { ...remaining(), ttlMs });
    if (granted.ttlMs > ttlMs) this.#grantedMsMin = granted.ttlMs;
    lease.id = granted.id;
    lease.endMs = granted.endMs;
  }

  /** Resolves to false if the lease has ended. */
  async #renew(lease: TtlLease): Promise<boolean> {
    try {
      lease.endMs = await renewLease(this.#connection, lease.id);
      return lease.endMs > 0;
    } finally {
      lease.renewing = undefined;
    }
  }

  async #secondsLeftOf(id: LeaseId): Promise<number> {
    return (await this.#connection.call('leaseTimeToLive', { id }, backgroundCall)).ttl;
  }

  /** Sets the keys again with another lease, if they are still on this one. */
  async #move(keys: readonly Uint8Array[], from: TtlLease, ttlMs: number): Promise<void> {
    const to = await this.take(ttlMs, keys, () => backgroundCall);
    const moves = keys.map((key) => {
      const success = [{ put: { key, ignoreValue: true, lease: to.id } }];
      return { txn: { compare: [leaseIs(key, from.id)], success } };
    });
    let isMoved = false;
    while (moves.length > 0) {
      const success = moves.splice(0, this.#connection.limits.movesMax);
      const { responses } = await this.#connection.call('txn', { success }, backgroundCall);
      isMoved ||= responses.some(({ txn }) => txn?.succeeded);
    }
    to.isWritten = true;
    // Its end is not counted: a repeat of these requests may still be under way.
    if (isMoved && this.isShort(to, ttlMs)) await this.prolong(to, ttlMs, keys);
  }
}
