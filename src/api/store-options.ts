/**
 * The public option types of the `Store` methods. `method-options.ts` validates these options and
 * fills in their defaults.
 */
import type { Consistency } from '../protocol/frames.ts';
import type { Value } from '../protocol/value.ts';
import type { NodeId } from '../raft/index.ts';
import type { LeaseId, Lock } from './lease.ts';

/**
 * The options that every store call accepts. Concurrent calls can be sent in one batch if these
 * options are equal.
 */
export interface CallOptions {
  /**
   * The timeout of the call in milliseconds, after which it rejects with `RAFT_TIMEOUT`. An integer
   * > 0. Default: 5,000. The store's `requestTimeoutMs` option changes the default, and a store
   * opened with `retry: true` has no default timeout.
   */
  readonly timeoutMs?: number | undefined;
  /**
   * Aborts the call, which then rejects with the signal's reason. A write that has not been sent
   * yet has no effect. A write that was already sent may or may not be applied.
   */
  readonly signal?: AbortSignal | undefined;
  /**
   * Sends the call to the node with this id, and to no other. The call fails if that node does not
   * respond. You can name a follower, because followers forward writes and linearizable reads to
   * the leader. Default: the last known leader, then other nodes if it does not respond.
   */
  readonly node?: NodeId | undefined;
}

/**
 * The options of `store.transaction()`, such as its timeout and idempotency key. Single writes such
 * as `store.set()` accept most of them too.
 */
export interface TransactionOptions extends CallOptions, ReserveOptions {
  /**
   * An idempotency key with a `fingerprint`, which makes the transaction safe to retry. The
   * transaction takes effect only once, however often any client retries it within a day, and a
   * retry returns the first result. Two callbacks cannot be compared, so the fingerprint is
   * required: reusing the key with another one rejects with `RAFT_INVALID_OPTION`. Default: none.
   */
  readonly once?: IdempotencyKey & { readonly fingerprint: NonNullable<Value> | null };
  /**
   * One or more locks that must still be held when the write commits. Otherwise the call rejects
   * with `RAFT_LEASE_ENDED`. Default: none.
   */
  readonly lock?: Lock | readonly Lock[];
}

/** The options that all writes accept, such as `set`, `delete` and `increment`. */
export interface WriteOptions extends Omit<TransactionOptions, 'once' | 'reserveBytes'> {
  /**
   * Makes the write safe to retry: it takes effect only once, and a retry returns the first result.
   * Pass an idempotency key of 1 to 1,000 bytes, which is remembered for a day by default.
   *
   * For a long sequence of writes, `{ session, serial }` is cheaper: `session` is a name that you
   * choose for the sequence, and `serial` is the write's number in it. The cluster remembers the
   * latest 65,536 numbers of a sequence (cluster option `outstandingMax`), for a day after its last
   * write (`sessionTtlMs`). A store on etcd does not support this form.
   */
  readonly once?: ((string | IdempotencyKey) & Partial<Record<keyof WriteName, never>>) | WriteName;
}

/** The options for committing an atomic write with `store.atomic().commit()`. */
export interface CommitOptions extends WriteOptions, ReserveOptions {}

/** Options that let a write proceed when the store is full, for example in order to free space. */
export interface ReserveOptions {
  /**
   * The number of bytes that the call may add even if the store is full. These bytes come from a
   * reserve above the store's size limit. Once the reserve is used up, this option no longer helps.
   * Only net growth counts: data that the call deletes or replaces is subtracted from what it adds.
   * An integer from 0 to 1,048,576. etcd ignores this option. Default: none.
   */
  readonly reserveBytes?: number | undefined;
}

/**
 * An idempotency key with its settings, such as how long the store remembers it. Pass this object
 * instead of a plain string as a write's `once` option, which makes the write safe to retry.
 */
export interface IdempotencyKey {
  /** The idempotency key, which identifies the write. A string of 1 to 1,000 bytes. */
  readonly key: string;
  /**
   * How long the store remembers the idempotency key, in milliseconds. A retry after that is
   * applied again. An integer > 0. Default: a day.
   */
  readonly ttlMs?: number | undefined;
  /**
   * A value that describes the request, such as its body, to detect a reused idempotency key. A
   * call with the same idempotency key but a different fingerprint rejects with
   * `RAFT_INVALID_OPTION`. If either call has no fingerprint, the store compares the arguments of
   * the two calls instead. A transaction requires a fingerprint. Default: none.
   */
  readonly fingerprint?: NonNullable<Value> | null;
  /**
   * Called if the write turns out to be a duplicate of an earlier one with the same key. The
   * callback runs before the call resolves, and the duplicate changes nothing. Default: none.
   */
  readonly onRepeat?: (() => void) | undefined;
}

/**
 * Identifies a write as number `serial` in a sequence of writes that you name with `session`. Pass
 * this object as the write's `once` option, so that it is applied only once even if you retry it.
 * For example, an import could use a file name and a line number. A retry must use the same pair.
 */
export interface WriteName {
  /**
   * A name for a sequence of idempotent writes, such as the name of a file being imported. Each
   * write in the sequence has its own `serial` number, and is applied only once even if you retry
   * it. A string of 1 to 1,024 bytes that no other application uses.
   */
  readonly session: string;
  /**
   * The number of this write within a sequence of writes that you name with `session`. A retry with
   * the same `session` and `serial` is not applied again, and a different write rejects with
   * `RAFT_INVALID_OPTION`. Use the numbers in roughly ascending order. An integer > 0.
   */
  readonly serial: number;
}

/** The options that all reads accept, such as `get` and `entry`. */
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
  readonly consistency?: Consistency | undefined;
  /**
   * Reads the data as it was at this store revision. The call rejects with `RAFT_COMPACTED` if that
   * revision has been compacted. It rejects with `RAFT_INVALID_OPTION` if the store has not reached
   * that revision, or, for a `stale` read, if the queried node has not applied it yet. `peek` and
   * `ttl` do not accept this option. Default: the latest revision.
   */
  readonly revision?: number | undefined;
}

/** The options of the range reads `entries`, `keys` and `count`. */
export interface RangeOptions extends ReadOptions {
  /** The maximum number of entries to read from the range. An integer > 0. Default: all. */
  readonly limit?: number | undefined;
  /** Reads in descending key order. Default false. */
  readonly reverse?: boolean | undefined;
}

/**
 * Options that control when a key expires. Without any of them, a write removes the key's TTL or
 * lease.
 */
export interface ExpiryOptions {
  /**
   * The key's time to live (TTL) in milliseconds. The key is deleted after this time, unless it is
   * set again. The time keeps running while the store is closed. An integer > 0, or `Infinity`
   * for no TTL, which is the default.
   */
  readonly ttlMs?: number;
  /**
   * Attaches the key to a lease. The key is deleted when the lease is closed, is revoked or
   * expires. Cannot be combined with `ttlMs`. Default: none.
   */
  readonly leaseId?: LeaseId;
  /**
   * Keeps the TTL or lease of an existing key, and never creates a key. If the key does not exist,
   * nothing is written: the call resolves with `succeeded: false`, and a transaction rejects. Cannot
   * be combined with `ttlMs` or `leaseId`. Default false.
   */
  readonly keepTtl?: boolean;
}

/** The options of `set`, including its conditions and TTL. */
export interface SetOptions extends WriteOptions, ExpiryOptions {
  /** Sets the key only if it does not exist. */
  readonly ifAbsent?: boolean;
  /** Sets the key only if it exists. Cannot be combined with `ifAbsent` or `ifRevision`. */
  readonly ifPresent?: boolean;
  /**
   * Sets the key only if its revision equals this number. A key's revision is the value of the
   * store-wide change counter when the key was last set. Read it with `store.entry()`. 0 means that
   * the key must not exist.
   */
  readonly ifRevision?: number;
}

/** The options of `store.delete()`, which deletes a key or a range of keys. */
export interface DeleteOptions extends WriteOptions {
  /**
   * Deletes the key only if its revision equals this number. A key's revision is the value of the
   * store-wide change counter when the key was last set. Read it with `store.entry()`. Not allowed
   * when deleting a range.
   */
  readonly ifRevision?: number;
}

/** The options of `store.increment()`, which adds to the number stored at a key. */
export interface IncrementOptions extends WriteOptions {
  /**
   * The key's time to live in milliseconds, applied only if the increment creates the key. The
   * expiry of an existing key is not changed. An integer > 0, or `Infinity` for no TTL, which is
   * the default.
   */
  readonly ttlMs?: number;
}

/** The options of `store.watch()`, which reports changes to a key or a range of keys. */
export interface WatchOptions {
  /**
   * The store revision after which the watch starts reporting changes. The watch fails with
   * `RAFT_INVALID_OPTION` if the store has not reached this revision. Without this option, the
   * watch reports every write that starts after the `watch()` call, and it may also report earlier
   * writes that this client has not seen yet.
   */
  readonly since?: number | undefined;
  /**
   * The id of the node that the watch gets its changes from. No other node is used. No changes
   * arrive while that node is partitioned, and the watch fails with `RAFT_NODE_DOWN` if the node
   * dies or is removed. Default: the leader.
   */
  readonly node?: NodeId | undefined;
  /** Aborts the watch, which then fails with the signal's reason. */
  readonly signal?: AbortSignal | undefined;
}

/** The options of `store.lease()`, `store.lock()` and `store.withLock()`. */
export interface LeaseOptions extends CallOptions, ReserveOptions {
  /**
   * The time to live of the lease or lock, in milliseconds. It expires at most this long after the
   * thread or process that holds it exits. An integer > 0. Default: 10,000.
   */
  readonly ttlMs?: number | undefined;
}

/** The options of `store.breakLock()`, which forcibly releases a lock that someone holds. */
export interface BreakLockOptions extends CallOptions {
  /** Breaks the lock only if its holder has this fencing token. Default: whoever holds the lock. */
  readonly token?: number;
}
