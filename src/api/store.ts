/**
 * The store, whatever keeps it: a cluster in this process, or a real etcd.
 *
 * Every call settles: with its result, or with an error that has a code and, if it is the failure
 * of a request, `details.outcome`:
 *
 *     rejected   it was not done and never will be; it may be called again
 *     unknown    it may have been done, or may still be; `error.settle()` finds out
 *
 * A read that fails is always `rejected`.
 */

import type { Settled } from '../base/errors.js';
import type { Consistency } from '../protocol/frames.js';
import type { Value } from '../protocol/value.js';
import type { Lease, LeaseId, Lock, LockInfo } from './lease.js';
import type {
  BreakLockOptions,
  CallOptions,
  CommitOptions,
  DeleteOptions,
  ExpiryOptions,
  IncrementOptions,
  LeaseOptions,
  RangeOptions,
  ReadOptions,
  SetOptions,
  TransactionOptions,
  WatchOptions,
  WriteOptions,
} from './store-options.js';

export type * from './lease.js';
export type * from './store-options.js';
export type { Consistency, Settled, Value };

/** A string stands for its bytes in UTF-8. Keys are ordered by their bytes. */
export type Key = string | Uint8Array;

/**
 * The keys that begin with a prefix, that lie within bounds, or both. `{ prefix: '' }` is all keys.
 *
 * A bound that is `undefined` is refused. With a prefix, `entries`, `keys` and `count` ignore it
 * instead, so that the first page needs no cursor.
 */
export type KeyRange =
  | {
      readonly prefix: Key;
      readonly gt?: Key | undefined;
      readonly gte?: Key | undefined;
      readonly lt?: Key | undefined;
      readonly lte?: Key | undefined;
    }
  | {
      readonly gt?: Key;
      readonly gte?: Key;
      readonly lt?: Key;
      readonly lte?: Key;
    };

/** A range to read. It may include these options. The options of the call override them. */
export type ReadRange = KeyRange & Pick<RangeOptions, 'limit' | 'reverse' | 'revision'>;

/** A key with its value, version and revisions. */
export interface StoreEntry<T = Value> {
  /** The key, as a string. */
  readonly key: string;
  /** The value. */
  readonly value: T;
  /** How often the key was set since it was created, from 1. */
  readonly version: number;
  /** The revision that created the key. */
  readonly createRevision: number;
  /** The revision that set the value. */
  readonly revision: number;
  /** The lease of the key. The key is deleted when the lease ends. */
  readonly leaseId: LeaseId | undefined;
}

/** What all writes resolve to. */
export interface WriteResult {
  /**
   * False if a condition did not hold: then nothing was written. A failed condition is a result and
   * not an error.
   */
  readonly succeeded: boolean;
  /** The revision of the store after the write. */
  readonly revision: number;
  /** The index of the write in the log, from 1. On etcd, and with a key in `once`, it is the revision. */
  readonly index: number;
}

/** What `set` and `setMany` resolve to. */
export interface SetResult extends WriteResult {
  /** The current entry, if a condition did not hold. Absent if the key does not exist. */
  readonly entry?: StoreEntry;
}

/** What `delete` resolves to. */
export interface DeleteResult extends WriteResult {
  /** How many keys were deleted. */
  readonly deleted: number;
  /** Whether any key was deleted. */
  readonly existed: boolean;
  /** The current entry, if a condition did not hold. Absent if the key does not exist. */
  readonly entry?: StoreEntry;
}

/** What `cas` resolves to. `succeeded` says whether the key had the expected value. */
export type CasResult = SetResult;

/** What `Atomic.commit` resolves to. */
export interface AtomicResult extends WriteResult {
  /**
   * The entries of the checked keys, if a check failed. A key that does not exist has `undefined`.
   * Entries beyond 16 MiB have no value.
   */
  readonly entries?: readonly (StoreEntry | undefined)[];
}

/** A command was committed, and a custom state machine has applied it. */
export interface SubmitResult<Result = Value> {
  /**
   * The index of the log entry that contains the command. The index is not unique, because
   * concurrent commands share an entry, so do not use it as an id. A retry with the same `once`
   * key returns the index of the first call.
   */
  readonly index: number;
  /** The result of the machine, the same on every node. */
  readonly result: Result;
}

/** Writes that happen together, if all checks hold. Nothing is sent before `commit`. */
export interface Atomic<V = Value> {
  /** Requires that a key has this revision; 0 or none stands for a key that does not exist. */
  check(condition: { readonly key: Key; readonly revision?: number | undefined }): this;
  /** Adds a write that sets a key. */
  set(key: Key, value: V, options?: ExpiryOptions): this;
  /** Adds a write that deletes a key. */
  delete(key: Key): this;
  /** Adds a write that adds `by` to the number at a key. Default: 1. */
  increment(key: Key, by?: number, options?: Pick<IncrementOptions, 'ttlMs'>): this;
  /**
   * All or nothing, in one revision. Rejects as `set` does, and with `RAFT_INVALID_OPTION` for a
   * key that is written twice and for more than 1,024 checks or writes (128 on etcd).
   */
  commit(options?: CommitOptions): Promise<AtomicResult>;
}

/** The store as one attempt of a transaction sees it. */
export interface Transaction<V = Value> {
  /**
   * Reads a key. All reads of one attempt see the same revision, and the attempt's earlier writes.
   */
  get<T = V>(key: Key): Promise<T | undefined>;
  /** Reads several keys, as `get` does. Resolves to their values, in the order of the keys. */
  getMany<T = V>(keys: Iterable<Key>): Promise<(T | undefined)[]>;
  /** Sets a key when the transaction commits. */
  set(key: Key, value: V, options?: ExpiryOptions): void;
  /** Deletes a key when the transaction commits. */
  delete(key: Key): void;
}

/** A change of one key. */
export type Change<T = Value> =
  | ({ readonly type: 'set' } & StoreEntry<T>)
  | {
      readonly type: 'delete';
      readonly key: string;
      readonly value: undefined;
      readonly revision: number;
    };

/** All changes of one revision that belong to a watched range, in the order of the writes. */
export interface RevisionChanges<T = Value> {
  /** Pass it as `since` to resume after these changes. */
  readonly revision: number;
  /** What was set and deleted. */
  readonly changes: readonly Change<T>[];
}

/**
 * A replicated map from keys to values.
 *
 * Keys have up to 1,024 bytes. docs/guide/values.md says what a value may be. It has at most 1,000
 * levels of nesting and `valueBytesMax` encoded bytes. Values are encoded within the call, so later
 * changes to them do not matter. A `Buffer` comes back as a `Uint8Array`.
 *
 * The revision is one counter for the whole store, as in etcd. A write takes one revision, however
 * many keys it changes. Reads, and writes that change nothing, take none. A `lock` takes one as its
 * token.
 *
 * Every call can reject with these codes; a call with a wrong argument changes nothing:
 *
 * - `RAFT_INVALID_OPTION`, `RAFT_UNKNOWN_NODE`, `RAFT_KEY_TOO_LONG`, `RAFT_VALUE_TOO_LARGE`,
 *   `RAFT_VALUE_NOT_CLONEABLE`: the call itself is wrong;
 * - `RAFT_COMPACTED`: the requested revision has been compacted;
 * - `RAFT_LEASE_ENDED`: the lease or the lock that the call names has ended;
 * - `RAFT_OVERLOADED`: too many calls or bytes are in flight, or the store is full;
 * - `RAFT_TIMEOUT`: not answered within `timeoutMs`; the message tells what was tried, and the
 *   cause what the last node said (`RAFT_NO_LEADER` without a leader or quorum);
 * - `RAFT_LOG_FULL`: the leader's log had no room for it within `timeoutMs`;
 * - `RAFT_NO_QUORUM`: so many nodes have failed permanently that no majority comes back by itself;
 * - `RAFT_NODE_DOWN`: the node that the call was for is down, or died with it;
 * - `RAFT_SESSION_EXPIRED`: the client's session expired while a write was pending;
 * - `RAFT_STOPPED`: the store is closed.
 *
 * Calls made in the same event loop tick are sent as a batch, so many calls at once cost little
 * more than one. One client's writes to one key happen in the order of the calls
 * (docs/guide/outcomes.md). Other concurrent calls may take effect in either order.
 */
export interface Store<V = Value> extends AsyncDisposable {
  /** Reads a key; resolves to `undefined` if it does not exist. Linearizable by default. */
  get<T = V>(key: Key, options?: ReadOptions): Promise<T | undefined>;

  /**
   * Reads a key synchronously, from any thread. Linearizable, as `get` is.
   *
   * It never blocks, and never returns an old value. Throws `RAFT_TRY_GET` if it cannot answer now:
   * `get` will. On etcd it always throws. It may return an expired key until that is deleted, for
   * at most half a second.
   */
  peek<T = V>(key: Key): T | undefined;

  /** Reads a key with its revisions; resolves to `undefined` if it does not exist. */
  entry<T = V>(key: Key, options?: ReadOptions): Promise<StoreEntry<T> | undefined>;

  /** Reads keys at one revision; resolves to their values, in the order of the keys. */
  getMany<T = V>(keys: Iterable<Key>, options?: ReadOptions): Promise<(T | undefined)[]>;

  /**
   * Reads a range in the order of its keys, at one revision. Entries are loaded in pages, as fast
   * as they are read. Rejects with `RAFT_COMPACTED` if that takes so long that the revision is
   * compacted.
   *
   * @example
   * for await (const { key, value } of store.entries({ prefix: 'user/' })) console.log(key, value);
   */
  entries<T = V>(range?: ReadRange, options?: RangeOptions): AsyncIterableIterator<StoreEntry<T>>;

  /** Reads the keys of a range, as `entries` does, without their values. */
  keys(range?: ReadRange, options?: RangeOptions): AsyncIterableIterator<string>;

  /** Counts the keys that `keys` would give. */
  count(range?: ReadRange, options?: RangeOptions): Promise<number>;

  /**
   * Sets a key to a value.
   *
   * Linearizable and exactly once: a write that is resent is applied once. `undefined` is refused,
   * since `get` returns it for a key that does not exist.
   *
   * @example
   * await store.set('session/7', { user: 'ann' }, { ttlMs: 30 * 60_000 });
   */
  set(key: Key, value: V, options?: SetOptions): Promise<SetResult>;

  /** Deletes a key or a range, which may be empty. `{}` is deprecated: use `{ prefix: '' }`. */
  delete(target: Key | KeyRange, options?: DeleteOptions): Promise<DeleteResult>;

  /**
   * Adds `by` (default 1) to the number at a key; a key that does not exist counts as 0. Resolves
   * to the new number. Rejects with `RAFT_NOT_A_NUMBER` if another value is there.
   */
  increment(key: Key, by?: number, options?: IncrementOptions): Promise<number>;

  /**
   * Compare-and-swap: sets a key if it has the `expected` value. `undefined` stands for a key that
   * does not exist: as `expected` it requires this, and as `value` it deletes the key.
   *
   * Values are compared as encoded; docs/guide/values.md says which ones are equal. `set` with
   * `ifRevision` compares without the value. Like `set`, it removes the key's TTL, unless you pass
   * `ttlMs` or `keepTtl`.
   */
  cas(
    key: Key,
    expected: V | undefined,
    value: V | undefined,
    options?: WriteOptions & ExpiryOptions,
  ): Promise<CasResult>;

  /**
   * Sets several keys atomically, in one revision. If a key is listed twice, its last value wins.
   * All entries must fit into one log entry (`RAFT_VALUE_TOO_LARGE`).
   */
  setMany(
    entries: Iterable<readonly [key: Key, value: V]>,
    options?: WriteOptions & ExpiryOptions,
  ): Promise<SetResult>;

  /**
   * Begins an atomic write of several keys, with conditions on their revisions.
   *
   * @example
   * const ann = await store.entry('ann');
   * const unchanged = { key: 'ann', revision: ann?.revision };
   * await store.atomic().check(unchanged).set('ann', 70).set('bob', 130).commit();
   */
  atomic(): Atomic<V>;

  /**
   * Runs a function as a serializable, optimistic transaction, and resolves to its result.
   *
   * The writes commit together. If something that the function has read has changed, it runs again,
   * so it should have no other side effects. If it throws, nothing is written. Transactions of one
   * client that touch the same keys wait for each other. Rejects with `RAFT_TIMEOUT` if it does not
   * succeed in time, and with `RAFT_INVALID_OPTION` for a nested transaction on this store.
   *
   * @example
   * await store.transaction(async (tx) => {
   *   const [ann = 0, bob = 0] = await tx.getMany<number>(['ann', 'bob']);
   *   tx.set('ann', ann - 30);
   *   tx.set('bob', bob + 30);
   * });
   */
  transaction<T>(
    run: (tx: Transaction<V>) => Promise<T> | T,
    options?: TransactionOptions,
  ): Promise<T>;

  /**
   * Iterates over the changes of a key or a range: every change, in order, once, whole revisions
   * only. It continues after a change of leader and after a restart.
   *
   * Changes wait in the bounded history of the store until they are read. A watch that falls too
   * far behind ends with `RAFT_COMPACTED`; `details.revision` is the oldest one to resume from.
   *
   * @example
   * for await (const { changes } of store.watch({ prefix: 'flag/' })) apply(changes);
   */
  watch<T = V>(
    target: Key | KeyRange,
    options?: WatchOptions,
  ): AsyncIterableIterator<RevisionChanges<T>>;

  /**
   * Opens a lease. Keys that are set with its id are deleted when it ends. It is kept alive
   * automatically as long as its thread lives. In a cluster it survives a blocked event loop. On
   * etcd it expires if the thread is blocked for `ttlMs`.
   */
  lease(options?: LeaseOptions): Promise<Lease>;

  /**
   * Acquires an exclusive lock; waiters get it in FIFO order. It is held until it is released or
   * its thread ends. Rejects with `RAFT_TIMEOUT` only if `timeoutMs` is given. Lock names are
   * separate from keys.
   *
   * @example
   * await using lock = await store.lock('report');
   * await save(report, { fence: lock.token });
   */
  lock(name: string, options?: LeaseOptions): Promise<Lock>;

  /** Lists the held locks by name. Above 2,000 locks, the list is not a consistent snapshot. */
  locks(options?: CallOptions): Promise<LockInfo[]>;

  /**
   * Releases a lock by force: the `signal` of its holder is aborted, and the next waiter gets it.
   * Resolves to false if nobody holds it, or if the holder has another `token`.
   */
  breakLock(name: string, options?: BreakLockOptions): Promise<boolean>;

  /** Discards the history before a revision. The store also limits its history by itself. */
  compact(revision: number, options?: CallOptions): Promise<void>;

  /**
   * Closes the store. Pending calls, and calls made later, reject with `RAFT_STOPPED`. Closing
   * twice is allowed.
   */
  close(): Promise<void>;
}
