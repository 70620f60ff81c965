/** Leases and locks, as their holders see them. */

/** The name of a lease. */
export type LeaseId = string;

/** Something that keys can depend on. It ends with the thread that opened it. */
export interface Lease extends AsyncDisposable {
  /** Give it to `set` as `leaseId`. */
  readonly id: LeaseId;
  /** How long it may outlive its thread, in ms. */
  readonly ttlMs: number;
  /** Aborted when the lease has ended. */
  readonly signal: AbortSignal;
  /**
   * Ends the lease, and deletes its keys. Closing twice is allowed. If it rejects, the lease ends
   * as soon as the cluster can be reached.
   */
  close(): Promise<void>;
}

/** A lock that is held. It ends with its scope (`await using`), and when its thread ends. */
export interface Lock extends AsyncDisposable {
  /** The name that it was taken by. */
  readonly name: string;
  /**
   * Rises with each holder. Give it to whatever the lock protects, and let that refuse lower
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
  /** The name that it was taken by. */
  readonly name: string;
  /** The token of its holder. */
  readonly token: number;
  /** How many others wait for it. */
  readonly waiters: number;
}
