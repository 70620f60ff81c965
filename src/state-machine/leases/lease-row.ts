/**
 * The record types for the store's leases and lock requests, as the lease table and snapshots hold
 * them. A lease is the lifetime of a set of keys, which are deleted when it expires or is released.
 * A lock request is a lease without keys that has a place in a lock's wait queue.
 */

/** A lease. A row is immutable (renewing replaces it), so a snapshot does not need to copy it. */
export interface LeaseRow {
  readonly leaseId: number;
  readonly ttlMs: number;
  /** The store time at which the lease expires, or Infinity while its owner thread is alive. */
  readonly endsAtMs: number;
  /**
   * The name of the client thread that keeps the lease alive, or an empty string if there is none.
   */
  readonly owner: string;
  /** The local lease id, a number that the owner chose for the lease. Absent in data format 2. */
  readonly ticket?: number;
  /**
   * True for the lease that data format 2 opens for each write with a `ttlMs`. Such a lease is
   * removed when no key uses it any more.
   */
  readonly isOfWrite: boolean;
}

/** A lease that holds a lock, or waits in its queue. */
export interface LockRequestRow extends LeaseRow {
  readonly lock: string;
  /** The fencing token: the revision at which the lease joined the queue. */
  readonly token: number;
}

/** Returns whether a lease is a lock request. */
export function isLockRequest(lease: LeaseRow): lease is LockRequestRow {
  return 'lock' in lease;
}
