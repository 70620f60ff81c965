/**
 * The public `BasicStore` interface and the result types of its methods. Users implement it for the
 * adapters, so it gains no required members. New methods go into `Store` (`store.ts`).
 */

import type { Settled } from '../base/errors.ts';
import type { Consistency } from '../protocol/frames.ts';
import type { Value } from '../protocol/value.ts';
import type { Lease, LeaseId, Lock, LockInfo } from './lease.ts';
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
} from './store-options.ts';

export type * from './lease.ts';
export type * from './store-options.ts';
export type { Consistency, Settled, Value };

/**
 * Pass `deletion` as the new value of `store.cas()` to delete the key if it has the expected value.
 *
 * @example
 * await store.cas('owner', 'ann', deletion);
 */
export const deletion: unique symbol = Symbol.for('balsa.deletion');

/**
 * A key in the store: a string, which is encoded as UTF-8, or raw bytes. Keys are sorted by their
 * bytes.
 *
 * A key can be up to 1,024 bytes long, and a string key must be well-formed Unicode. The store
 * always returns keys as strings. Bytes that are not valid UTF-8 appear in such a string as lone
 * surrogates, and you can pass the returned string back to address the same key.
 */
export type Key = string | Uint8Array;

/**
 * A range of keys, selected by a `prefix`, by bounds (`gt`, `gte`, `lt`, `lte`), or by both.
 * `{ prefix: '' }` selects all of the application's keys. A range skips the records of queues,
 * caches and adapters, unless it starts inside their prefix, such as `balsa-queue/`.
 *
 * A bound that is explicitly `undefined` is normally rejected with `RAFT_INVALID_OPTION`. However,
 * `entries`, `keys` and `count` ignore such a bound if the range has a prefix, so
 * `{ prefix, gt: cursor }` also works for the first page, before you have a cursor.
 *
 * An object without range fields, such as a MongoDB `ObjectId`, a `Date` or an array, is rejected
 * with `RAFT_INVALID_OPTION`, so that `delete(id)` cannot delete every key by accident. Use
 * `String(id)` as the key instead. Only a plain `{}` is accepted as the range of all keys.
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

/**
 * A range of keys to read, such as `{ prefix: 'user/' }`. Pass it to a store's `entries`, `keys` or
 * `count` method.
 *
 * The range can also include `limit`, `reverse` and `revision`. If you set one of these in the
 * method's `options` argument too, the value in `options` is used.
 */
export type ReadRange = KeyRange & Pick<RangeOptions, 'limit' | 'reverse' | 'revision'>;

/**
 * A stored key with its value and metadata, as returned by `store.entry()` and `store.entries()`.
 */
export interface StoreEntry<T = Value> {
  /** The key, as a string. */
  readonly key: string;
  /** The value that is stored under the key. */
  readonly value: T;
  /** The number of times the key has been set since it was created, starting at 1. */
  readonly version: number;
  /** The store revision at which the key was created. */
  readonly createRevision: number;
  /** The store revision at which the key was last set. */
  readonly revision: number;
  /**
   * The id of the lease that the key is attached to, if any. The key is deleted when the lease
   * expires or is revoked.
   */
  readonly leaseId: LeaseId | undefined;
}

/**
 * The basic result of a write such as `store.set()` or `store.delete()`. It says whether the write
 * was applied, and gives its store revision and log index.
 */
export interface WriteResult {
  /**
   * Whether the write was applied. False if one of its conditions failed, in which case nothing was
   * written. A failed condition does not reject the call.
   */
  readonly succeeded: boolean;
  /** The revision of the store after the write. */
  readonly revision: number;
  /**
   * The index of the Raft log entry that contains the write, starting at 1. On etcd, and for a
   * write with an idempotency key (`once`), this field holds the store revision instead.
   */
  readonly index: number;
}

/** The result of `set` and `setMany`. */
export interface SetResult extends WriteResult {
  /** The key's current entry, if the write's condition failed and the key exists. */
  readonly entry?: StoreEntry;
}

/** The result of `delete`. */
export interface DeleteResult extends WriteResult {
  /** The number of keys that were deleted. */
  readonly deleted: number;
  /** Whether any key was deleted. */
  readonly existed: boolean;
  /** The key's current entry, if the `ifRevision` condition failed and the key exists. */
  readonly entry?: StoreEntry;
}

/**
 * The result of `store.cas()` (compare-and-swap). `succeeded` is true if the key had the expected
 * value.
 */
export type CasResult = SetResult;

/** The result of committing an atomic write with `store.atomic().commit()`. */
export interface AtomicResult extends WriteResult {
  /**
   * The current entries of the keys named in the atomic write's `check()` conditions. Present only
   * if one of those conditions failed. An element is `undefined` if its key does not exist. After
   * the first 12 MiB of entries, the remaining entries may have no values.
   */
  readonly entries?: readonly (StoreEntry | undefined)[];
}

/** The result of a command that was committed and applied by a custom state machine. */
export interface SubmitResult<Result = Value> {
  /**
   * The index of the log entry that contains the command. Concurrent commands can share an entry,
   * so do not use the index as a unique id. A retry with the same idempotency key (the `once`
   * option) returns the index of the first call.
   */
  readonly index: number;
  /** The value that the state machine returned, which is the same on every node. */
  readonly result: Result;
}

/** The arguments that follow the key of `increment`. The amount may be omitted, but not `undefined`. */
export type IncrementArguments<Options> = [] | [by: number, options?: Options | undefined];

/**
 * A builder for an atomic write, created by `store.atomic()`. Its writes are applied together, and
 * only if all of its checks pass. Nothing is sent until you call `commit`.
 */
export interface Atomic<V = Value> {
  /**
   * Adds a condition to the atomic write: the key's most recent write must have the given
   * `revision`. If `revision` is 0 or omitted, the key must not exist.
   */
  check(condition: { readonly key: Key; readonly revision?: number | undefined }): this;
  /** Adds an operation to the atomic write that sets `key` to `value`. */
  set(key: Key, value: V, options?: ExpiryOptions): this;
  /** Adds an operation to the atomic write that deletes `key`. */
  delete(key: Key): this;
  /** Adds 1 to the number at a key. */
  increment(key: Key): this;
  /** Adds an operation to the atomic write that increments a numeric key by `by`. */
  increment(key: Key, by: number, options?: Pick<IncrementOptions, 'ttlMs'>): this;
  /**
   * Commits the atomic write: applies all of its operations in one revision, or none of them.
   *
   * If a check fails, the call resolves with `succeeded: false`. Rejects with `RAFT_INVALID_OPTION`
   * if a key is written twice or there are more than 1,024 checks or writes, with
   * `RAFT_VALUE_TOO_LARGE` if the write is too large, and with `RAFT_TIMEOUT` after `timeoutMs`.
   * `Store` lists the other error codes.
   *
   * On etcd the limit is 128 checks and 128 writes. The `once` option uses one of each, and each
   * lock uses one check. The store option `exactlyOnce`, which is on by default, uses one check, or
   * three if there are 128 writes.
   */
  commit(options?: CommitOptions): Promise<AtomicResult>;
}

/**
 * The transaction methods that a `BasicStore` must implement. To annotate a `tx` argument, use
 * `Transaction`, which has all methods.
 */
export interface BasicTransaction<V = Value> {
  /**
   * Reads a key within the transaction, and resolves to `undefined` if it does not exist. During
   * one run of the transaction's callback, all reads see the same snapshot of the store, plus the
   * writes that this run has already made.
   */
  get<T = V>(key: Key): Promise<T | undefined>;
  /**
   * Reads several keys within the transaction. Resolves to their values in the order of `keys`,
   * with `undefined` for each key that does not exist.
   */
  getMany<T = V>(keys: Iterable<Key>): Promise<(T | undefined)[]>;
  /**
   * Sets a key when the transaction commits. If the transaction has already written the key,
   * `keepTtl` keeps the TTL or lease of that earlier write. If the key does not exist, `keepTtl`
   * fails the transaction with `RAFT_INVALID_OPTION`.
   */
  set(key: Key, value: V, options?: ExpiryOptions): void;
  /** Deletes a key when the transaction commits. */
  delete(key: Key): void;
}

/**
 * A change to one key, as reported by `store.watch()`. If `type` is `set`, the object has the key's
 * new value and metadata. If it is `delete`, the object has the key and the revision of the
 * deletion.
 */
export type Change<T = Value> =
  | ({ readonly type: 'set' } & StoreEntry<T>)
  | {
      readonly type: 'delete';
      readonly key: string;
      readonly value: undefined;
      readonly revision: number;
    };

/**
 * One item that `store.watch()` yields: all changes that one write made to the watched keys, in the
 * order they were written, with the store revision of that write.
 */
export interface RevisionChanges<T = Value> {
  /**
   * The store revision at which these changes were made. To resume watching after them, pass this
   * revision as the `since` option of `store.watch()`.
   */
  readonly revision: number;
  /**
   * The changes that one write made to the watched keys. Each describes a key that was set or
   * deleted.
   */
  readonly changes: readonly Change<T>[];
}

/**
 * The store methods that the adapters need. Implement this interface to run an adapter on your own
 * store. To annotate a store that balsa has opened, use `Store`, which has all methods.
 */
export interface BasicStore<V = Value> extends AsyncDisposable {
  /**
   * Reads the value of a key.
   *
   * The read is linearizable by default: it reflects every write that was acknowledged before the
   * call. Resolves to `undefined` if the key does not exist. Rejects with `RAFT_TIMEOUT` after
   * `timeoutMs` (default 5,000), or with the signal's reason if the call is aborted.
   */
  get<T = V>(key: Key, options?: ReadOptions): Promise<T | undefined>;

  /**
   * Reads a key synchronously, from any thread. The read is linearizable, like `get`.
   *
   * `peek` never blocks and never returns a stale value. It reads the leader's shared memory. If
   * that is not possible, for example during an election or for a key that has just expired, it
   * throws `RAFT_TRY_GET`, and you should call `get` instead. On etcd, and in a client process of a
   * shared store, it always throws.
   */
  peek<T = V>(key: Key): T | undefined;

  /**
   * Reads a key's value together with its metadata (version, revisions and lease). Resolves to
   * `undefined` if the key does not exist.
   */
  entry<T = V>(key: Key, options?: ReadOptions): Promise<StoreEntry<T> | undefined>;

  /**
   * Reads several keys from one consistent revision of the store. Resolves to their values in the
   * order of `keys`, with `undefined` for each key that does not exist.
   */
  getMany<T = V>(keys: Iterable<Key>, options?: ReadOptions): Promise<(T | undefined)[]>;

  /**
   * Iterates over the entries of a range in key order, at one revision. Entries are fetched in
   * pages as you consume them. Rejects with `RAFT_COMPACTED` if the iteration takes so long that
   * its revision is compacted.
   *
   * @example
   * for await (const { key, value } of store.entries({ prefix: 'user/' })) console.log(key, value);
   */
  entries<T = V>(range?: ReadRange, options?: RangeOptions): AsyncIterableIterator<StoreEntry<T>>;

  /**
   * Iterates over the keys in a range, in key order and without their values. All keys come from
   * one revision of the store.
   */
  keys(range?: ReadRange, options?: RangeOptions): AsyncIterableIterator<string>;

  /** Counts the keys in a range, up to `limit` if one is given. */
  count(range?: ReadRange, options?: RangeOptions): Promise<number>;

  /**
   * Sets a key to a value.
   *
   * The write is linearizable, and is applied only once even if the client has to resend it.
   * `undefined` is not allowed as a value, because `get` returns it for a missing key. If a
   * condition such as `ifAbsent` fails, the call resolves with `succeeded: false`. Rejects with
   * `RAFT_TIMEOUT` after `timeoutMs` (default 5,000). `Store` lists the other error codes.
   *
   * @example
   * await store.set('session/7', { user: 'ann' }, { ttlMs: 30 * 60_000 });
   */
  set(key: Key, value: V, options?: SetOptions): Promise<SetResult>;

  /**
   * Deletes a key, or all keys in a range. It is not an error if there is nothing to delete.
   * The range `{}` rejects with `RAFT_INVALID_OPTION`. To delete all your keys, pass
   * `{ prefix: '' }`.
   */
  delete(target: Key | KeyRange, options?: DeleteOptions): Promise<DeleteResult>;

  /** Adds 1 to the number at a key. */
  increment(key: Key): Promise<number>;
  /**
   * Adds `by` to the number at a key, and resolves to the new number. A missing key
   * counts as 0. Rejects with `RAFT_NOT_A_NUMBER` if the key holds any other type of value, or if the
   * sum is too large to be exact.
   */
  increment(key: Key, by: number, options?: IncrementOptions): Promise<number>;

  /**
   * Compare-and-swap: sets a key only if it has the `expected` value. Pass `undefined` as
   * `expected` to require that the key does not exist, and `deletion` as `value` to delete the key.
   *
   * Values are compared in encoded form; docs/guide/keys.md explains which values are equal. To
   * compare revisions instead of values, use `set` with `ifRevision`. Like `set`, `cas` removes the
   * key's TTL unless you pass `ttlMs` or `keepTtl`.
   */
  cas(
    key: Key,
    expected: V | undefined,
    value: V | typeof deletion,
    options?: WriteOptions & ExpiryOptions,
  ): Promise<CasResult>;

  /**
   * Sets several keys atomically, in one revision. If a key is listed twice, its last value wins.
   * Rejects with `RAFT_VALUE_TOO_LARGE` unless all entries fit into one Raft log entry
   * (`entryBytesMax`, 1 MiB by default).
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
   * The writes are committed atomically. If anything that the function read has changed in the
   * meantime, the function runs again, so it should have no other side effects. If it throws,
   * nothing is written. Transactions of one client that touch the same keys wait for each other.
   * Rejects with `RAFT_TIMEOUT` if the transaction does not succeed in time, and with
   * `RAFT_INVALID_OPTION` if it is nested inside another transaction on this store.
   *
   * @example
   * await store.transaction(async (tx) => {
   *   const [ann = 0, bob = 0] = await tx.getMany<number>(['ann', 'bob']);
   *   tx.set('ann', ann - 30);
   *   tx.set('bob', bob + 30);
   * });
   */
  transaction<T>(
    run: (tx: BasicTransaction<V>) => Promise<T> | T,
    options?: TransactionOptions,
  ): Promise<T>;

  /**
   * Iterates over the changes to a key or a range. Every change is delivered exactly once and in
   * order, and all changes of one store revision arrive in the same item. The watch continues
   * across leader changes and restarts.
   *
   * Unread changes are buffered in the calling thread, up to a size limit. A watch that falls too
   * far behind fails with `RAFT_COMPACTED`; `details.revision` is the oldest revision to resume
   * from.
   *
   * @example
   * for await (const { changes } of store.watch({ prefix: 'flag/' })) apply(changes);
   */
  watch<T = V>(
    target: Key | KeyRange,
    options?: WatchOptions,
  ): AsyncIterableIterator<RevisionChanges<T>>;

  /**
   * Creates a lease, which ties the lifetime of keys to that of their owner. To attach a key, pass
   * the lease's id as the `leaseId` option of `set`. Attached keys are deleted when the lease is
   * closed, is revoked or expires.
   *
   * The lease is renewed automatically while the thread that created it is running. In an embedded
   * cluster, renewal continues even if that thread's event loop is blocked. If the store is backed
   * by etcd, the lease expires once the thread has been blocked for `ttlMs`.
   *
   * @example
   * await using lease = await store.lease();
   * await store.set('worker/7', 'online', { leaseId: lease.id });
   */
  lease(options?: LeaseOptions): Promise<Lease>;

  /**
   * Acquires an exclusive lock. Waiting callers get the lock in FIFO order. The lock is held until
   * you release it or the thread that acquired it exits. The call waits indefinitely unless you
   * pass `timeoutMs`, after which it rejects with `RAFT_TIMEOUT`.
   *
   * Locks are separate from keys: a lock does not affect a key of the same name, and ranges,
   * watches and `delete` never see locks. A name can be up to 1,022 bytes long. Names have no
   * hierarchy, so the locks `a` and `a/b` are independent.
   *
   * Acquiring a lock costs one write, and releasing it costs another. The cost of waiting does not
   * depend on the number of other waiters.
   *
   * @example
   * await using lock = await store.lock('report');
   * await save(report, { fence: lock.token });
   */
  lock(name: string, options?: LeaseOptions): Promise<Lock>;

  /**
   * Lists the locks that are currently held, sorted by name. With more than 2,000 locks, the list
   * is not a consistent snapshot.
   */
  locks(options?: CallOptions): Promise<LockInfo[]>;

  /**
   * Forcibly releases a lock. The holder's `signal` is aborted, and the next waiter acquires the
   * lock. Resolves to false if nobody holds the lock, or if `options.token` is set and is not the
   * holder's fencing token.
   */
  breakLock(name: string, options?: BreakLockOptions): Promise<boolean>;

  /**
   * Discards the store's history before `revision`. Reads and watches of earlier revisions then
   * fail with `RAFT_COMPACTED`. Calling this is optional, because the store also limits its history
   * automatically.
   */
  compact(revision: number, options?: CallOptions): Promise<void>;

  /**
   * Closes the store. Pending calls and later calls reject with `RAFT_STOPPED`. It is safe to close
   * a store twice.
   */
  close(): Promise<void>;
}
