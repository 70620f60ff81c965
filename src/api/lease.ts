/**
 * The public types for leases and locks, as returned by `store.lease`, `store.lock` and
 * `store.locks`. Each engine (balsa's own cluster, or etcd) has its own implementation.
 */

/** The id of a lease, which you pass to a write as `leaseId` to attach a key to the lease. */
export type LeaseId = string;

/**
 * A lease, as returned by `store.lease()`. As in etcd, the keys that are attached to a lease are
 * deleted when it is closed, is revoked or expires. A lease stays alive only as long as the thread
 * that opened it.
 */
export interface Lease extends AsyncDisposable {
  /** The id of the lease. Pass it to `set` as `leaseId` to attach a key to the lease. */
  readonly id: LeaseId;
  /**
   * The lease's time to live in milliseconds. The lease expires at most this long after the thread
   * that created it exits.
   */
  readonly ttlMs: number;
  /** A signal that is aborted when the lease is closed, is revoked or expires. */
  readonly signal: AbortSignal;
  /**
   * Revokes the lease and deletes the keys that are attached to it. It is safe to close a lease
   * twice. Even if this call rejects, the lease is still revoked as soon as the cluster can be
   * reached.
   */
  close(): Promise<void>;
}

/**
 * An exclusive lock that you hold, as returned by `store.lock()`. It is released by `release()`, at
 * the end of its `await using` scope, or when its thread exits.
 */
export interface Lock extends AsyncDisposable {
  /** The name of the lock. */
  readonly name: string;
  /**
   * The lock's fencing token, a number that increases with each new holder. Send it with each
   * request to the resource that the lock protects. The resource should reject any token lower than
   * the highest it has seen, so that an earlier holder that was presumed dead cannot do any harm.
   */
  readonly token: number;
  /** A signal that is aborted when the lock is lost or released. */
  readonly signal: AbortSignal;
  /** Releases the lock to the next waiter. It is safe to release a lock twice. */
  release(): Promise<void>;
}

/** Describes a lock that is currently held. */
export interface LockInfo {
  /** The name of the lock. */
  readonly name: string;
  /** The fencing token of the lock's current holder. */
  readonly token: number;
  /** The number of callers waiting for the lock. */
  readonly waiters: number;
}
