/**
 * The public option types of the `Store` methods. `call-options.ts` validates these options and
 * fills in their defaults.
 */
import type { Consistency } from '../protocol/frames.js';
import type { Value } from '../protocol/value.js';
import type { NodeId } from '../raft/index.js';
import type { LeaseId, Lock } from './lease.js';

/**
 * The options that every call accepts. Concurrent calls share a batch if these options are equal.
 */
export interface CallOptions {
  /**
   * The timeout of the call. An integer > 0, default 5,000. The store's `requestTimeoutMs` changes
   * the default, and a store with `retry` has no default timeout.
   */
  readonly timeoutMs?: number;
  /**
   * Aborts the call, which then rejects with the signal's reason. A write that has not been sent
   * yet has no effect. If it was already sent, its outcome is unknown.
   */
  readonly signal?: AbortSignal;
  /**
   * Sends the call only to this node. Any node works, because it forwards writes and linearizable
   * reads to the leader, but the call fails if this node does not respond. Default: the last known
   * leader, then other nodes if it does not respond.
   */
  readonly node?: NodeId;
}

/** The options of a transaction. Other writes accept most of them too. */
export interface TransactionOptions extends CallOptions, ReserveOptions {
  /**
   * An idempotency key of 1 to 1,000 bytes. The write takes effect only once, however often any
   * client retries it within a day, and a retry returns the first result. Outside a transaction,
   * reusing the key for a different write rejects with `RAFT_INVALID_OPTION`. Default: none.
   */
  readonly once?: string | IdempotencyKey;
  /**
   * Locks that must still be held when the write commits. Otherwise the call rejects with
   * `RAFT_LEASE_ENDED`. Default: none.
   */
  readonly lock?: Lock | readonly Lock[];
}

/** The options of a write. */
export interface WriteOptions extends Omit<TransactionOptions, 'once' | 'reserveBytes'> {
  /**
   * An idempotency key, as in `TransactionOptions`, or a `WriteName`. A `WriteName` is cheaper for
   * a long sequence of writes. The cluster remembers the newest 65,536 serial numbers of a session,
   * and keeps a session for a day after its last write (`outstandingMax`, `sessionTtlMs`). A store
   * on etcd does not support `WriteName`.
   */
  readonly once?: ((string | IdempotencyKey) & Partial<Record<keyof WriteName, never>>) | WriteName;
}

/** The options of `Atomic.commit`. */
export interface CommitOptions extends WriteOptions, ReserveOptions {}

/** Options for writes that help to free space in a full store. */
export interface ReserveOptions {
  /**
   * The number of bytes that the call may add even if the store is full. The bytes come from
   * reserved space that all calls share, as long as any is left. Data that the call deletes or
   * replaces is subtracted. An integer from 0 to 1,048,576. etcd ignores this option. Default:
   * none.
   */
  readonly reserveBytes?: number;
}

/** An idempotency key with its options. */
export interface IdempotencyKey {
  /** A string of 1 to 1,000 bytes. */
  readonly key: string;
  /**
   * The TTL of the idempotency key: how long a retry is recognized. An integer > 0. Default: a day.
   */
  readonly ttlMs?: number;
  /**
   * Any value that describes the request, such as its body. A call with the same key but a
   * different fingerprint rejects with `RAFT_INVALID_OPTION`, even if it is a transaction. If the
   * first call and the retry both have a fingerprint, their arguments are not compared. Default:
   * none.
   */
  readonly fingerprint?: Value;
  /** Called before the call resolves if it was a duplicate and changed nothing. Default: none. */
  readonly onRepeat?: () => void;
}

/**
 * Identifies an idempotent write by a session name and a serial number. For example, an import
 * could use a file name and a line number. A retry must use the same pair.
 */
export interface WriteName {
  /** The name of the session: a string of 1 to 1,024 bytes that no other application uses. */
  readonly session: string;
  /**
   * The serial number of the write in its session. Use the numbers roughly in order. An integer >
   * 0.
   */
  readonly serial: number;
}

/** The options of a read. */
export interface ReadOptions extends CallOptions {
  /**
   * How fresh the result has to be.
   *
   * - `linearizable` (default): the read sees every write that was acknowledged before the call.
   * - `lease`: the same, as long as no two clocks drift apart by more than the cluster's
   *   `leaseDriftMs` within an election timeout (dissertation §6.4.1).
   * - `stale`: the read sees whatever the queried node has applied, which can be arbitrarily old if
   *   the node is partitioned. Successive reads from one node never go back in time unless it
   *   restarts.
   */
  readonly consistency?: Consistency;
  /** Reads the state as of this revision. Default: the latest revision. */
  readonly revision?: number;
}

/** The options of a range read. */
export interface RangeOptions extends ReadOptions {
  /** The maximum number of entries. An integer > 0. Default: all. */
  readonly limit?: number;
  /** Reads in descending key order. Default false. */
  readonly reverse?: boolean;
}

/**
 * Options that control when a key expires. Without any of them, a write removes the key's TTL or
 * lease.
 */
export interface ExpiryOptions {
  /**
   * The TTL: the key is deleted after this time, unless it is set again. The time keeps running
   * while the store is closed. An integer > 0. Default: no TTL.
   */
  readonly ttlMs?: number;
  /**
   * Attaches the key to a lease. The key is deleted when the lease is closed, is revoked or
   * expires. Cannot be combined with `ttlMs`. Default: none.
   */
  readonly leaseId?: LeaseId;
  /**
   * Keeps the TTL or lease of an existing key, like `KEEPTTL` in Redis. Cannot be combined with
   * `ttlMs` or `leaseId`. Default false.
   */
  readonly keepTtl?: boolean;
}

/** The options of `set`, including its conditions and TTL. */
export interface SetOptions extends WriteOptions, ExpiryOptions {
  /** Sets the key only if it does not exist. */
  readonly ifAbsent?: boolean;
  /** Sets the key only if it exists. Cannot be combined with `ifAbsent` or `ifRevision`. */
  readonly ifPresent?: boolean;
  /** Sets the key only if it has this revision; 0 means that the key must not exist. */
  readonly ifRevision?: number;
}

/** The options of `delete`. */
export interface DeleteOptions extends WriteOptions {
  /** Deletes the key only if it has this revision. Not allowed for a range. */
  readonly ifRevision?: number;
}

/** The options of `increment`. */
export interface IncrementOptions extends WriteOptions {
  /**
   * The TTL to set if the call creates the key. The expiry of an existing key is not changed. An
   * integer > 0.
   */
  readonly ttlMs?: number;
}

/** The options of `watch`. */
export interface WatchOptions {
  /**
   * Yields the changes after this revision. Without this option, the watch yields every change that
   * starts after the call, and possibly earlier ones that this client has not seen yet. The watch
   * fails with `RAFT_INVALID_OPTION` if the store has not reached this revision.
   */
  readonly since?: number;
  /**
   * Watches only through this node. No changes arrive while the node is partitioned. Default: the
   * leader.
   */
  readonly node?: NodeId;
  /** Aborts the watch, which then fails with the signal's reason. */
  readonly signal?: AbortSignal;
}

/** The options of `lease` and `lock`. */
export interface LeaseOptions extends CallOptions, ReserveOptions {
  /**
   * The TTL: how long the lease may outlive its thread or process. An integer > 0, default 10,000.
   */
  readonly ttlMs?: number;
}

/** The options of `breakLock`. */
export interface BreakLockOptions extends CallOptions {
  /** Breaks the lock only if its holder has this fencing token. Default: whoever holds the lock. */
  readonly token?: number;
}
