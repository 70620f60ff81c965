/**
 * The record types for the store's leases and lock requests, as the lease table and snapshots hold
 * them. A lease is the lifetime of a set of keys, which are deleted when it expires or is released.
 * A lock request is a lease without keys that has a place in a lock's wait queue.
 *
 * A lease may have an _owner_, a client thread, and does not expire while it has one. Data format 2
 * is an early version of the stored data, whose logs and snapshots can still be read.
 */

/** A lease. A row is immutable (renewing replaces it), so a snapshot does not need to copy it. */
export interface LeaseRow {
  /** The store-wide id, which the lease table assigns and by which keys refer to the lease. */
  readonly leaseId: number;
  /**
   * How long the lease lasts without an owner: from when it is opened or renewed, or from when its
   * owner disappears without its exit being observed.
   */
  readonly ttlMs: number;
  /**
   * When the lease expires, or Infinity while it has an owner. This is in store time, the
   * replicated clock that is derived from the timestamps in the log (`store-time.ts`).
   */
  readonly endsAtMs: number;
  /**
   * The name of the client thread that keeps the lease alive, or an empty string if there is none.
   */
  readonly owner: string;
  /**
   * The local lease id, a number that the owner chose, with which it can release the lease without
   * knowing `leaseId`. Absent if it chose none, as in data format 2.
   */
  readonly ticket?: number;
  /**
   * True for the lease that data format 2 opens for each write with a `ttlMs`. Such a lease is
   * removed when no key uses it any more.
   */
  readonly isOfWrite: boolean;
}

/** A lease that holds a lock, or waits in its queue. */
export interface LockRequestRow extends LeaseRow {
  /** The name of the lock. */
  readonly lock: string;
  /**
   * The fencing token, which increases from one holder of the lock to the next. It is the store's
   * revision (change counter) at which the lease joined the queue.
   */
  readonly token: number;
}

/** Returns whether a lease is a lock request. */
export function isLockRequest(lease: LeaseRow): lease is LockRequestRow {
  return 'lock' in lease;
}
