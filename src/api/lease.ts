/** Leases and locks, as their holders see them. */

/** The id of a lease. */
export type LeaseId = string;

/**
 * A lease, as in etcd: its keys are deleted when it ends. It ends with the thread that opened it.
 */
export interface Lease extends AsyncDisposable {
  /** The `leaseId` for `set`. */
  readonly id: LeaseId;
  /** Its TTL: how long it may outlive its thread, in ms. */
  readonly ttlMs: number;
  /** Aborted when the lease has ended. */
  readonly signal: AbortSignal;
  /**
   * Revokes the lease, and deletes its keys. Closing twice is allowed. If it rejects, the lease
   * ends as soon as the cluster can be reached.
   */
  close(): Promise<void>;
}

/** A held lock. It is released at the end of its `await using` scope, or when its thread ends. */
export interface Lock extends AsyncDisposable {
  /** The name of the lock. */
  readonly name: string;
  /**
   * The fencing token, which rises with each holder. Let the protected resource refuse lower
   * tokens: then a holder that was thought dead can do no harm.
   */
  readonly token: number;
  /** Aborted when the lock is lost or released. */
  readonly signal: AbortSignal;
  /** Gives the lock to the next waiter. Releasing twice is allowed. */
  release(): Promise<void>;
}

/** A lock that somebody holds. */
export interface LockInfo {
  /** The name of the lock. */
  readonly name: string;
  /** The fencing token of its holder. */
  readonly token: number;
  /** How many others wait for it. */
  readonly waiters: number;
}
