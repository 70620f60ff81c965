/** Leases as they are promised: a list, and the time that leaders have written. */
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
  /** Which lease each key has. */
  readonly #ofKeys = new Map<string, number>();

  /** 0 stands for none, which is always there. */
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

  /** The first lease that has ended by now. */
  due(): number | undefined {
    const ended = this.#leases.filter(({ endsAtMs }) => endsAtMs <= this.nowMs);
    return ended.sort((a, b) => a.endsAtMs - b.endsAtMs || a.leaseId - b.leaseId)[0]?.leaseId;
  }

  /** Ends a lease and returns its keys. */
  end(leaseId: number): string[] {
    this.#leases = this.#leases.filter((lease) => lease.leaseId !== leaseId);
    return leaseId === 0 ? [] : this.#keysOf(leaseId);
  }

  /** A key gets another lease. The lease of a single write ends with its last key. */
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
