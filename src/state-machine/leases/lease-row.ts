/** Leases and the tickets of locks, as their tables and snapshots hold them. */

/** A lease. It never changes, so a snapshot needs no copy of it. */
export interface LeaseRow {
  readonly leaseId: number;
  readonly ttlMs: number;
  /** Infinity while its thread lives. */
  readonly endsAtMs: number;
  /** Names the thread; empty for none. */
  readonly owner: string;
  /** The number that its thread has given it. Data format 2 has none. */
  readonly ticket?: number;
  /** Data format 2 has such a lease for each `ttlMs`. It ends when no key has it any more. */
  readonly isOfWrite: boolean;
}

/** A lease that stands in the line of a lock. */
export interface LocalLeaseRow extends LeaseRow {
  readonly lock: string;
  /** The revision at which it joined. */
  readonly token: number;
}

export function isLocalLeaseId(lease: LeaseRow): lease is LocalLeaseRow {
  return 'lock' in lease;
}
