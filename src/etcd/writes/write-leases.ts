/** The leases of one write: those that the caller has named, and those for its `ttlMs`. */
import type { CheckedCall } from '../../api/call-options.js';
import { leaseEnded } from '../../api/refusal.js';
import type { LeaseId } from '../../api/store.js';
import { cleanUp } from '../../base/time/clean-up.js';
import type { Connection } from '../connection/connection.js';
import type { EtcdOperation, Sum } from '../connection/request.js';
import type { KeySpace } from '../key-space.js';
import type { TtlLeases } from '../leases/ttl-leases.js';
import type { TtlLease } from '../leases/ttl-pool.js';

export interface LeaseParts {
  readonly connection: Connection;
  readonly space: KeySpace;
  readonly ttlLeases: TtlLeases;
}

export class WriteLeases {
  readonly #parts: LeaseParts;
  readonly #operations: readonly EtcdOperation[];
  readonly #remaining: () => CheckedCall;
  /** By the time in ms after which their keys end. */
  readonly #taken = new Map<number, TtlLease>();
  /** The keys of the last attempt, by that time. */
  #keys = new Map<number, Uint8Array[]>();

  /** `remaining` gives the call with the time that is left for it. */
  constructor(
    parts: LeaseParts,
    operations: readonly EtcdOperation[],
    remaining: () => CheckedCall,
  ) {
    this.#parts = parts;
    this.#operations = operations;
    this.#remaining = remaining;
  }

  /** The leases of an attempt, by `ttlMs`. An increment needs one only for a new key. */
  async take(sums: readonly Sum[]): Promise<ReadonlyMap<number, { readonly id: LeaseId }>> {
    const { space, ttlLeases } = this.#parts;
    const sets = this.#operations.filter((one) => one.kind === 'set' || one.kind === 'expire');
    const increments = this.#operations.filter((one) => one.kind === 'increment');
    this.#keys = new Map();
    for (const { key, ttlMs } of [...sets, ...increments.filter((_, at) => !sums[at]?.revision)]) {
      if (ttlMs === undefined) continue;
      this.#keys.set(ttlMs, [...(this.#keys.get(ttlMs) ?? []), space.inside(key)]);
    }
    const takes = Array.from(this.#keys, async ([ttlMs, keys]) => {
      if (this.#taken.has(ttlMs)) return;
      this.#taken.set(ttlMs, await ttlLeases.take(ttlMs, keys, this.#remaining));
    });
    // If one fails, the others have to be known, so that they can be given back.
    await Promise.allSettled(takes);
    await Promise.all(takes);
    return this.#taken;
  }

  /** The write was done, or may be. Never rejects. */
  async done(): Promise<void> {
    const { connection, ttlLeases } = this.#parts;
    const steps: Promise<void>[] = [];
    for (const [ttlMs, lease] of this.#taken) {
      const keys = this.#keys.get(ttlMs);
      if (keys === undefined) continue;
      lease.isWritten = true;
      if (ttlLeases.isShort(lease, ttlMs)) steps.push(ttlLeases.prolong(lease, ttlMs, keys));
    }
    if (steps.length === 0) return;
    await cleanUp(Promise.all(steps), { ...this.#remaining(), clock: connection.clock });
  }

  /** No attempt can reach etcd any more. */
  giveBack(): void {
    for (const lease of this.#taken.values()) lease.ended += 1;
    this.#taken.clear();
  }

  /**
   * etcd has not found a lease. Throws `RAFT_LEASE_ENDED` for one of the caller. Resolves to true
   * if the next attempt gets other leases.
   */
  async replaceEnded(): Promise<boolean> {
    const { connection, ttlLeases } = this.#parts;
    const named = this.#operations.flatMap((one) => (one.kind === 'set' && one.leaseId) || []);
    const ids = [...new Set([...named, ...Array.from(this.#taken.values(), ({ id }) => id)])];
    const isEnded = async (id: LeaseId): Promise<boolean> =>
      ids.length === 1 ||
      (await connection.call('leaseTimeToLive', { id }, this.#remaining())).ttl < 0;
    const answers = await Promise.all(ids.map(isEnded));
    const ended = ids.filter((_, at) => answers[at]);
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
