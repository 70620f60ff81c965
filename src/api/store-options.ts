/** The options of the methods of a store. `call-options.ts` checks them. */
import type { Consistency } from '../protocol/frames.js';
import type { Value } from '../protocol/value.js';
import type { NodeId } from '../raft/index.js';
import type { LeaseId, Lock } from './lease.js';

/** The options of every call. Calls that are made together share a batch if these are equal. */
export interface CallOptions {
  /**
   * The timeout of the call. Whole ms > 0, default 5,000. `requestTimeoutMs` changes that, and a
   * store with `retry` has none.
   */
  readonly timeoutMs?: number;
  /**
   * Rejects the call with the signal's reason when aborted. A write that was not sent yet has no
   * effect. If it was sent, its outcome is unknown.
   */
  readonly signal?: AbortSignal;
  /**
   * Sends the call only to this node. It forwards a write or a linearizable read to the leader, so
   * any node will do; the call fails if this one does not answer. Default: the leader, as far as it
   * is known, and others when it does not answer.
   */
  readonly node?: NodeId;
}

/** The options of a transaction, which other writes also have. */
export interface TransactionOptions extends CallOptions, ReserveOptions {
  /**
   * An idempotency key, of 1 to 1,000 bytes. The write takes effect once, however often any client
   * retries it within a day, and a retry gets the first result. Outside a transaction, a different
   * write with a used key rejects with `RAFT_INVALID_OPTION`. Default: none.
   */
  readonly once?: string | IdempotencyKey;
  /**
   * Locks that must still be held at the commit, or it rejects with `RAFT_LEASE_ENDED`. Default:
   * none.
   */
  readonly lock?: Lock | readonly Lock[];
}

/** The options of a write. */
export interface WriteOptions extends Omit<TransactionOptions, 'once' | 'reserveBytes'> {
  /**
   * An idempotency key, as in `TransactionOptions`. A `WriteName` is cheaper for a long sequence of
   * writes. The cluster remembers the newest 65,536 serial numbers of a session, and a session for
   * a day after its last write (`outstandingMax`, `sessionTtlMs`). A store in etcd refuses a
   * `WriteName`.
   */
  readonly once?: ((string | IdempotencyKey) & Partial<Record<keyof WriteName, never>>) | WriteName;
}

/** The options of `Atomic.commit`. */
export interface CommitOptions extends WriteOptions, ReserveOptions {}

/** For writes that help to empty a full store. */
export interface ReserveOptions {
  /**
   * How many bytes the call may add even to a full store, while the reserve that all calls share
   * lasts. What it deletes or replaces is subtracted. A whole number from 0 to 1,048,576. etcd
   * ignores it. Default: none.
   */
  readonly reserveBytes?: number;
}

/** An idempotency key with its options. */
export interface IdempotencyKey {
  /** A string of 1 to 1,000 bytes. */
  readonly key: string;
  /** The TTL of the key: how long a retry is recognized. Whole ms > 0. Default: a day. */
  readonly ttlMs?: number;
  /**
   * Any value that describes the request, such as its body. A call with another fingerprint and the
   * same key rejects with `RAFT_INVALID_OPTION`, even if it is a transaction. If the first call and
   * its repeat both have one, their arguments are not compared. Default: none.
   */
  readonly fingerprint?: Value;
  /** Called before the call resolves, if it was a repeat and has changed nothing. Default: none. */
  readonly onRepeat?: () => void;
}

/**
 * Identifies a write by a session and a serial number, such as a file and a line. A retry must use
 * the same pair.
 */
export interface WriteName {
  /** A string of 1 to 1,024 bytes that no other program uses. */
  readonly session: string;
  /** The number of the write in its session. Use the numbers roughly in order. Whole number > 0. */
  readonly serial: number;
}

/** The options of a read. */
export interface ReadOptions extends CallOptions {
  /**
   * How fresh the result has to be.
   *
   * - `linearizable` (default): everything that was acknowledged before the call is seen.
   * - `lease`: the same, as long as no two clocks drift apart by more than the cluster's
   *   `leaseDriftMs` within an election timeout (dissertation §6.4.1).
   * - `stale`: what the node that is asked has applied, which may be old without bound if it is cut
   *   off; two reads of one node that does not restart never go back in time.
   */
  readonly consistency?: Consistency;
  /** Reads the state as of this revision. Default: the present. */
  readonly revision?: number;
}

/** The options of a range read. */
export interface RangeOptions extends ReadOptions {
  /** The maximum number of entries. Whole number > 0. Default: all. */
  readonly limit?: number;
  /** Reads in descending key order. Default false. */
  readonly reverse?: boolean;
}

/** When a key expires. Without any of these options, a write removes the key's TTL or lease. */
export interface ExpiryOptions {
  /**
   * The TTL: the key is deleted after this time, unless it is set again. It also runs while the
   * store is closed. Whole ms > 0. Default: no TTL.
   */
  readonly ttlMs?: number;
  /** The key is deleted when this lease ends. Not together with `ttlMs`. Default: none. */
  readonly leaseId?: LeaseId;
  /**
   * An existing key keeps its TTL or lease, as with `KEEPTTL` in Redis. Not together with the other
   * two. Default false.
   */
  readonly keepTtl?: boolean;
}

/** The conditions and the TTL of `set`. */
export interface SetOptions extends WriteOptions, ExpiryOptions {
  /** Sets the key only if it does not exist. */
  readonly ifAbsent?: boolean;
  /** Sets the key only if it exists. Not together with `ifAbsent` or `ifRevision`. */
  readonly ifPresent?: boolean;
  /** Sets the key only if this is its revision; 0 stands for a key that does not exist. */
  readonly ifRevision?: number;
}

/** The condition of `delete`. */
export interface DeleteOptions extends WriteOptions {
  /** Deletes the key only if this is its revision. Not for a range. */
  readonly ifRevision?: number;
}

/** The TTL of a new counter. */
export interface IncrementOptions extends WriteOptions {
  /**
   * The TTL, if the call creates the key. An existing key keeps its TTL, or stays without one.
   * Whole ms > 0.
   */
  readonly ttlMs?: number;
}

/** The options of `watch`. */
export interface WatchOptions {
  /**
   * The watch yields the changes after this revision. Without it, the watch yields every change
   * that begins after the call, and perhaps earlier ones that this client has not heard of yet.
   * It fails with `RAFT_INVALID_OPTION` if the store has not reached this revision.
   */
  readonly since?: number;
  /**
   * Watches only through this node. No changes arrive while it is partitioned. Default: the leader.
   */
  readonly node?: NodeId;
  /** Aborts the watch with the reason of the signal. */
  readonly signal?: AbortSignal;
}

/** The options of `lease` and `lock`. */
export interface LeaseOptions extends CallOptions, ReserveOptions {
  /**
   * The TTL: how long the lease may outlive its thread or process. Whole ms > 0, default 10,000.
   */
  readonly ttlMs?: number;
}

/** The condition of `breakLock`. */
export interface BreakLockOptions extends CallOptions {
  /** Breaks the lock only if its holder has this fencing token. Default: whoever holds the lock. */
  readonly token?: number;
}
