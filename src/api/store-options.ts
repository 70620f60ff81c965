/** The options of the methods of a store. `call-options.ts` checks them. */
import type { Consistency } from '../protocol/frames.js';
import type { Value } from '../protocol/value.js';
import type { NodeId } from '../raft/index.js';
import type { LeaseId, Lock } from './lease.js';

/** The options of every call. Calls that are made together share a batch if these are equal. */
export interface CallOptions {
  /**
   * The call settles within this time. The option `requestTimeoutMs` sets the default. Whole ms >
   * 0, default 5,000, or none in a store with `retry`.
   */
  readonly timeoutMs?: number;
  /**
   * Rejects the call with the signal's reason when aborted. A write that was not sent yet is not
   * done. If it was sent, its outcome is unknown.
   */
  readonly signal?: AbortSignal;
  /**
   * Asks this node, and no other. It passes a write or a linearizable read on to the leader, so any
   * node will do; the call fails if this one does not answer. Default: the leader, as far as it is
   * known, and others when it does not answer.
   */
  readonly node?: NodeId;
}

/** What guards a transaction, or any other write. */
export interface TransactionOptions extends CallOptions, ReserveOptions {
  /**
   * An idempotency key, of 1 to 1,000 bytes. The write is done once, however often any client
   * repeats it within a day, and a repeat gets the first result. Another plain write under a used
   * key rejects with `RAFT_INVALID_OPTION`. Default: none.
   */
  readonly once?: string | IdempotencyKey;
  /** The write rejects with `RAFT_LEASE_ENDED` unless these locks are held when it is done. Default: none. */
  readonly lock?: Lock | readonly Lock[];
}

/** How to write. */
export interface WriteOptions extends Omit<TransactionOptions, 'once' | 'reserveBytes'> {
  /**
   * An idempotency key, as in `TransactionOptions`. A `WriteName` costs less in a long row of
   * writes. The cluster remembers the newest 65,536 numbers of a session, and a session for a day
   * after its last write (`outstandingMax`, `sessionTtlMs`). A store in etcd refuses a `WriteName`.
   */
  readonly once?: ((string | IdempotencyKey) & Partial<Record<keyof WriteName, never>>) | WriteName;
}

/** The options of `Atomic.commit`. */
export interface CommitOptions extends WriteOptions, ReserveOptions {}

/** For work that empties a full store. */
export interface ReserveOptions {
  /**
   * A full store accepts the call if it makes the store larger by at most so many bytes, less what
   * it deletes or replaces. A whole number from 0 to 1,048,576. etcd ignores it. Default: none.
   */
  readonly reserveBytes?: number;
}

/** An idempotency key with its options. */
export interface IdempotencyKey {
  /** A text of 1 to 1,000 bytes. */
  readonly key: string;
  /** How long a repeat is recognized. Whole ms > 0, default a day. */
  readonly ttlMs?: number;
  /**
   * Any value that describes the request, such as its body. A call with another fingerprint under
   * the same key rejects with `RAFT_INVALID_OPTION`, also a transaction. If the first call and its
   * repeat both have one, their arguments are not compared. Default: none.
   */
  readonly fingerprint?: Value;
  /** Called before the call resolves, if it was a repeat and has changed nothing. Default: none. */
  readonly onRepeat?: () => void;
}

/** Whoever repeats a write has to find the same name again: the line of a file, for example. */
export interface WriteName {
  /** A text that no other program uses, of 1 to 1,024 bytes. */
  readonly session: string;
  /** The number of the write in its session. Give them roughly in order. Whole number > 0. */
  readonly serial: number;
}

/** How to read. */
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
  /** Reads the past: the state after this revision. Default: the present. */
  readonly revision?: number;
}

/** How to read a range. */
export interface RangeOptions extends ReadOptions {
  /** The most entries. Whole number > 0. Default: all. */
  readonly limit?: number;
  /** From the last key to the first one. Default false. */
  readonly reverse?: boolean;
}

/** How long a key stays. Without any of these it stays for ever, whatever end it had. */
export interface ExpiryOptions {
  /**
   * The key is deleted after this time, unless it is set again before. The time in which the store
   * is closed counts. Whole ms > 0. Default: no end.
   */
  readonly ttlMs?: number;
  /** The key is deleted when this lease ends. Not together with `ttlMs`. Default: none. */
  readonly leaseId?: LeaseId;
  /** A key that exists keeps its end or its lease. Not together with the other two. Default false. */
  readonly keepTtl?: boolean;
}

/** When to write, and for how long. */
export interface SetOptions extends WriteOptions, ExpiryOptions {
  /** Sets the key only if it does not exist. */
  readonly ifAbsent?: boolean;
  /** Sets the key only if it exists. Not together with `ifAbsent` or `ifRevision`. */
  readonly ifPresent?: boolean;
  /** Sets the key only if this is its revision; 0 stands for a key that does not exist. */
  readonly ifRevision?: number;
}

/** When to delete. */
export interface DeleteOptions extends WriteOptions {
  /** Deletes the key only if this is its revision. Not for a range. */
  readonly ifRevision?: number;
}

/** How long a new counter stays. */
export interface IncrementOptions extends WriteOptions {
  /**
   * If the call creates the key, it is deleted after this time. A key that exists keeps the end
   * that it has, or stays without one. Whole ms > 0.
   */
  readonly ttlMs?: number;
}

/** Where a watch begins, and what ends it. */
export interface WatchOptions {
  /**
   * The watch yields the changes after this revision. Without it, the watch yields every change
   * that begins after the call, and perhaps earlier ones that this client has not heard of yet.
   * It fails with `RAFT_INVALID_OPTION` if the store has not reached this revision.
   */
  readonly since?: number;
  /** Asks only this node. The watch is silent while the node is cut off. Default: the leader. */
  readonly node?: NodeId;
  /** Ends the watch with the reason of the signal. */
  readonly signal?: AbortSignal;
}

/** The options of `lease` and `lock`. */
export interface LeaseOptions extends CallOptions, ReserveOptions {
  /** How long the lease may outlive its thread, or its process. Whole ms > 0, default 10,000. */
  readonly ttlMs?: number;
}

/** Which holder to end. */
export interface BreakLockOptions extends CallOptions {
  /** Ends the holder only if it has this token. Default: whoever holds the lock. */
  readonly token?: number;
}
