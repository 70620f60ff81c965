/**
 * Provides a simple reference model of leases, for comparison with the state machine. Time advances
 * only through the timestamps that leaders write to the log.
 */
interface Lease {
  readonly leaseId: number;
  readonly ttlMs: number;
  readonly isOfWrite: boolean;
  endsAtMs: number;
  owner: string;
}

export class LeaseModel {
  nowMs = 0;
  #lastLeaseId = 0;
  #leases: Lease[] = [];
  /** The lease that each key is attached to. */
  readonly #ofKeys = new Map<string, number>();

  /** The id 0 means no lease, and is always valid. */
  has(leaseId: number): boolean {
    return leaseId === 0 || this.#leases.some((lease) => lease.leaseId === leaseId);
  }

  open(ttlMs: number, owner: string, isOfWrite = false): number {
    this.#lastLeaseId += 1;
    const leaseId = this.#lastLeaseId;
    this.#leases.push({ leaseId, ttlMs, isOfWrite, endsAtMs: 0, owner });
    this.renew(leaseId, owner);
    return leaseId;
  }

  renew(leaseId: number, owner: string): void {
    const lease = this.#leases.find((one) => one.leaseId === leaseId);
    if (lease === undefined) return;
    lease.owner = owner;
    lease.endsAtMs = owner === '' ? this.nowMs + lease.ttlMs : Number.POSITIVE_INFINITY;
  }

  renewAll(): void {
    for (const { leaseId, owner } of this.#leases) this.renew(leaseId, owner);
  }

  /** Returns the first lease that has expired. */
  due(): number | undefined {
    const ended = this.#leases.filter(({ endsAtMs }) => endsAtMs <= this.nowMs);
    return ended.sort((a, b) => a.endsAtMs - b.endsAtMs || a.leaseId - b.leaseId)[0]?.leaseId;
  }

  /** Revokes a lease and returns its keys. */
  end(leaseId: number): string[] {
    this.#leases = this.#leases.filter((lease) => lease.leaseId !== leaseId);
    return leaseId === 0 ? [] : this.#keysOf(leaseId);
  }

  /**
   * Attaches a key to another lease. A lease created for one write's TTL is revoked with its last
   * key.
   */
  move(key: string, leaseId: number): void {
    const before = this.#ofKeys.get(key) ?? 0;
    this.#ofKeys.set(key, leaseId);
    if (this.#keysOf(before).length > 0) return;
    this.#leases = this.#leases.filter((one) => one.leaseId !== before || !one.isOfWrite);
  }

  #keysOf(leaseId: number): string[] {
    return [...this.#ofKeys].filter(([, id]) => id === leaseId).map(([key]) => key);
  }
}
