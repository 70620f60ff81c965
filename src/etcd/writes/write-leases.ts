/**
 * Manages the leases of one write to etcd: those that the caller specified with `leaseId`, and the
 * shared leases that implement `ttlMs`.
 *
 * `Writer` calls `take` before each attempt, `done` if the write was or may have been applied, and
 * `release` once no attempt can reach etcd any more. If etcd reports a missing lease,
 * `replaceEnded` finds out which one it is.
 */
import type { CheckedCall } from '../../api/call-options.ts';
import type { LeaseId } from '../../api/store.ts';
import { leaseEnded } from '../../api/store-errors.ts';
import type { Connection } from '../connection/connection.ts';
import type { EtcdOperation, Sum } from '../connection/transaction-parts.ts';
import type { TtlLease } from '../leases/ttl-lease.ts';
import type { TtlLeases } from '../leases/ttl-leases.ts';

export interface LeaseParts {
  readonly connection: Connection;
  readonly ttlLeases: TtlLeases;
}

export class WriteLeases {
  readonly #parts: LeaseParts;
  readonly #operations: readonly EtcdOperation[];
  readonly #remaining: () => CheckedCall;
  /** The shared leases that this write has taken, by TTL in milliseconds. */
  readonly #taken = new Map<number, TtlLease>();
  /** The number of keys in the last attempt, by TTL in milliseconds. */
  #keys = new Map<number, number>();

  /** `remaining` returns the call's options with its remaining timeout. */
  constructor(
    parts: LeaseParts,
    operations: readonly EtcdOperation[],
    remaining: () => CheckedCall,
  ) {
    this.#parts = parts;
    this.#operations = operations;
    this.#remaining = remaining;
  }

  /**
   * Obtains the leases for an attempt, by `ttlMs`. An increment needs one only if it creates its
   * key.
   */
  async take(sums: readonly Sum[]): Promise<ReadonlyMap<number, { readonly id: LeaseId }>> {
    const { ttlLeases } = this.#parts;
    const sets = this.#operations.filter((one) => one.kind === 'set' || one.kind === 'expire');
    const increments = this.#operations.filter((one) => one.kind === 'increment');
    this.#keys = new Map();
    for (const { ttlMs } of [...sets, ...increments.filter((_, at) => !sums[at]?.revision)]) {
      if (ttlMs !== undefined) this.#keys.set(ttlMs, (this.#keys.get(ttlMs) ?? 0) + 1);
    }
    const takes = Array.from(this.#keys, async ([ttlMs, keys]) => {
      if (this.#taken.has(ttlMs)) return;
      this.#taken.set(ttlMs, await ttlLeases.take(ttlMs, keys, this.#remaining));
    });
    // Even if one request fails, wait for the others so that their leases can be returned.
    await Promise.allSettled(takes);
    await Promise.all(takes);
    return this.#taken;
  }

  /** Records that the write was or may have been applied. */
  done(): void {
    for (const [ttlMs, lease] of this.#taken) if (this.#keys.has(ttlMs)) lease.recordApplied();
  }

  /** Returns the leases to the pool. Call it only when no attempt can reach etcd any more. */
  release(): void {
    for (const lease of this.#taken.values()) lease.endWrite();
    this.#taken.clear();
  }

  /**
   * Handles etcd's "lease not found" error. Throws `RAFT_LEASE_ENDED` if the missing lease is one
   * that the caller specified. Resolves to true if a shared lease was missing, in which case the
   * next attempt gets a new one.
   */
  async replaceEnded(): Promise<boolean> {
    const { connection, ttlLeases } = this.#parts;
    const named = this.#operations.flatMap((one) => (one.kind === 'set' && one.leaseId) || []);
    const ids = [...new Set([...named, ...Array.from(this.#taken.values(), ({ id }) => id)])];
    const isEnded = async (id: LeaseId): Promise<boolean> =>
      ids.length === 1 ||
      (await connection.call('leaseTimeToLive', { id }, this.#remaining())).ttl < 0;
    const areEnded = await Promise.all(ids.map(isEnded));
    const ended = ids.filter((_, at) => areEnded[at]);
    for (const id of ended) connection.renewals.lose(id);
    for (const [ttlMs, lease] of this.#taken) {
      if (!ended.includes(lease.id)) continue;
      ttlLeases.forget(lease);
      this.#taken.delete(ttlMs);
    }
    const missing = ended.filter((id) => named.includes(id));
    if (missing.length > 0) throw leaseEnded(missing.join(', '));
    return ended.length > 0;
  }
}
