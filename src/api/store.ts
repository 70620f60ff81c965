/**
 * The public `Store` interface and its related types. This is the entry point of `src/api/`.
 *
 * A store is backed by one of two engines: the client of balsa's own Raft cluster (`src/client/`),
 * or a client of an etcd server (`src/etcd/`). This folder holds the interface and all code that
 * the engines share. `Store` extends `BasicStore` (`basic-store.ts`), and `StoreMethods`
 * (`store-methods.ts`) implements most of it on two primitives that each engine provides
 * (`operation.ts`):
 *
 *     reads          validate ──> key span ──────────────────────────> engine.readPage
 *     writes         validate ──> guards and operations (writes/) ───> engine.commit
 *     transactions   run the callback, record its reads, buffer its writes ──> both
 *
 * Every call settles, either with its result or with an error that has a code. If a request failed,
 * the error also has `details.outcome`:
 *
 *     rejected   the call had no effect and never will, so it is safe to retry
 *     unknown    the call may have taken effect, or still may; `error.settle()` finds out
 *
 * A failed read is always `rejected`.
 */
import type {
  Atomic,
  AtomicResult,
  BasicStore,
  BasicTransaction,
  CommitOptions,
  DeleteResult,
  ExpiryOptions,
  IncrementOptions,
  Key,
  KeyRange,
  LeaseOptions,
  RangeOptions,
  ReadOptions,
  RevisionChanges,
  StoreEntry,
  TransactionOptions,
  Value,
  WatchOptions,
  WriteOptions,
} from './basic-store.ts';
import type { CodecName } from './codec.ts';

export type * from './basic-store.ts';

/**
 * A store's backend, value encoding (codec) and size limits, as returned by `store.info()`. These
 * do not change while the store is open.
 */
export interface StoreInfo {
  /**
   * The store's backend. `balsa` means that the data is on balsa's own Raft nodes, in this process
   * or another. `etcd` means that it is on an etcd server.
   */
  readonly engine: 'balsa' | 'etcd';
  /** The format in which this client serializes values: `balsa`, `json` or `bytes`. */
  readonly codec: CodecName;
  /** The maximum size of one encoded value, in bytes. */
  readonly valueBytesMax: number;
  /** The maximum size of one write, in bytes. An etcd server may have a lower limit. */
  readonly writeBytesMax: number;
  /**
   * The maximum number of operations, such as `set`, in one `store.atomic()` write. The same limit
   * applies separately to its conditions (`check` calls). On etcd, a write with few conditions may
   * have one operation more.
   */
  readonly operationsMax: number;
  /**
   * An opaque object that identifies the store's underlying connection. Several store objects, such
   * as a store and a wrapper around it, can use one connection. Two stores share a connection if
   * `a.info().client === b.info().client`.
   */
  readonly client: object;
}

/**
 * An async iterator over the changes to a key or a range, as returned by `store.watch()`. Each item
 * is `{ revision, changes }`. Close the iterator with `await using`, or by calling its `return()`
 * method.
 */
export interface Watch<T = Value>
  extends AsyncIterableIterator<RevisionChanges<T>>,
    AsyncDisposable {}

/** The `limit` and `reverse` options of a transaction's `entries`, `keys` and `count` methods. */
export type TransactionRangeOptions = Pick<RangeOptions, 'limit' | 'reverse'>;

/**
 * A range of keys to read in a transaction, such as `{ prefix: 'job/' }`. Pass it to `tx.entries`,
 * `tx.keys` or `tx.count`.
 *
 * The range can also include `limit` and `reverse`. If you set one of these in the method's
 * `options` argument too, the value in `options` is used.
 */
export type TransactionRange = KeyRange & TransactionRangeOptions;

/**
 * The `tx` argument of a `store.transaction()` callback. It reads and writes keys and ranges within
 * the transaction. Each attempt of the transaction gets a new one.
 *
 * The methods can be destructured: `store.transaction(async ({ get, set }) => …)`.
 */
export interface Transaction<V = Value> extends BasicTransaction<V> {
  /** Resolves to whether a key exists within the transaction, without decoding its value. */
  has(key: Key): Promise<boolean>;

  /**
   * Reads a key's value and metadata within the transaction. If the transaction has written the
   * key, its `revision` is 0.
   */
  entry<T = V>(key: Key): Promise<StoreEntry<T> | undefined>;

  /** Sets several keys when the transaction commits. If a key is listed twice, its last value wins. */
  setMany(entries: Iterable<readonly [key: Key, value: V]>, options?: ExpiryOptions): void;

  /**
   * Deletes a key, or all keys in a range, when the transaction commits. The range is not read, so
   * it may have any number of keys, and causes no conflict.
   */
  delete(target: Key | KeyRange): void;

  /** Deletes several keys when the transaction commits. The keys must be strings. */
  deleteMany(keys: Iterable<string>): void;

  /**
   * Makes a key expire `ttlMs` milliseconds after the commit, and resolves to whether the key exists.
   * This reads the key, so you must await it.
   */
  expire(key: Key, ttlMs: number): Promise<boolean>;

  /**
   * Removes a key's TTL or lease when the transaction commits, and resolves to whether it has one.
   * This reads the key, so you must await it.
   */
  persist(key: Key): Promise<boolean>;

  /**
   * Iterates over the entries of a range within the transaction, in key order. The transaction is
   * retried if another write adds, changes or deletes a key in the part of the range that was read.
   * If you pass `limit` or leave the loop early, that part ends at the last key that you received.
   *
   * The result includes writes that the transaction made before the iteration started. Those
   * entries have `revision` 0, and a key that the transaction created also has `createRevision` 0.
   * Writes made during the iteration are visible only to later reads.
   *
   * If the store is backed by etcd, a read-write transaction can read only about 125 keys through
   * ranges. Beyond that, it rejects with `RAFT_INVALID_OPTION`.
   *
   * @example
   * for await (const { key } of tx.entries({ prefix: 'job/', limit: 1 })) tx.delete(key);
   */
  entries<T = V>(
    range?: TransactionRange,
    options?: TransactionRangeOptions,
  ): AsyncIterableIterator<StoreEntry<T>>;

  /**
   * Iterates over the keys in a range within the transaction, without their values. The transaction
   * is retried if another write changes the part of the range that was read, even if it only
   * changes the value of an existing key.
   */
  keys(range?: TransactionRange, options?: TransactionRangeOptions): AsyncIterableIterator<string>;

  /**
   * Counts the keys in a range within the transaction, up to `limit` if one is given. The
   * transaction is retried if another write changes the part of the range that was counted, even if
   * it only changes the value of an existing key.
   */
  count(range?: TransactionRange, options?: TransactionRangeOptions): Promise<number>;

  /** Adds 1 to the number at a key. */
  increment(key: Key): void;
  /**
   * Adds `by` to the number at a key when the transaction commits. The key is not read,
   * so the increment causes no conflict. `ttlMs` applies only if the key is created. If the key
   * holds anything other than a number, or the sum is too large to be exact, the transaction
   * rejects with `RAFT_NOT_A_NUMBER`.
   *
   * The method does not return the new number. A later read of the key in the same transaction sees
   * the sum, but that read can conflict with other writes like any other.
   */
  increment(key: Key, by: number, options?: Pick<IncrementOptions, 'ttlMs'>): void;

  /** Returns the backend, codec and limits of the store that runs the transaction. */
  info?(): StoreInfo;
}

/** What a write of `StoreOrTransaction` returns: a promise from a store, and nothing from `tx`. */
// biome-ignore lint/suspicious/noConfusingVoidType: the writes of `Transaction` return `void`.
type WriteCompletion = Promise<unknown> | void;

/**
 * The methods that a `Store` and a `Transaction` have in common. Code that takes this type works
 * both inside and outside a transaction. It must await each write, and cannot use its result.
 *
 * @example
 * const save = async (db: StoreOrTransaction, user: User) => await db.set(`user/${user.id}`, user);
 * await save(store, ann);
 * await store.transaction((tx) => save(tx, bob));
 */
export interface StoreOrTransaction<V = Value>
  extends Pick<
    Transaction<V>,
    'get' | 'getMany' | 'has' | 'entry' | 'entries' | 'keys' | 'count' | 'expire' | 'persist'
  > {
  /** Sets a key to a value. */
  set(key: Key, value: V, options?: ExpiryOptions): WriteCompletion;
  /** Sets several keys atomically. */
  setMany(
    entries: Iterable<readonly [key: Key, value: V]>,
    options?: ExpiryOptions,
  ): WriteCompletion;
  /** Deletes a key, or all keys in a range. */
  delete(target: Key | KeyRange): WriteCompletion;
  /** Deletes several keys atomically. */
  deleteMany(keys: Iterable<string>): WriteCompletion;
  /** Adds 1 to the number at a key. */
  increment(key: Key): WriteCompletion;
  /** Adds `by` to the number at a key. */
  increment(key: Key, by: number, options?: Pick<IncrementOptions, 'ttlMs'>): WriteCompletion;
}

// TypeScript compares a method type inside an intersection bivariantly, even when it is used as a
// callback. This lets a wrapper whose `transaction` is typed with `BasicTransaction` still be a
// `Store`.
/** The callback of a transaction: `(tx: Transaction<V>) => Promise<T> | T`. */
export type TransactionCode<T, V = Value> = {
  run(tx: Transaction<V>): Promise<T> | T;
}['run'] &
  object;

/**
 * Selects the keys that an atomic write's `move()` renames: the first `limit` keys that start with
 * `prefix`.
 */
export interface MoveRange {
  /** The prefix of the keys to move. A key that equals the prefix also matches. */
  readonly prefix: Key;
  /** The maximum number of keys to move. An integer from 1 to 1,024. */
  readonly limit: number;
}

/** The result of committing an atomic write that renames keys with `move`. */
export interface MoveResult<T = Value> extends AtomicResult {
  /**
   * The entries that `move()` renamed, with their new keys, in key order. Empty if a `check()`
   * condition of the atomic write failed. A value that cannot be decoded is still moved, but its
   * entry's `value` is `undefined` here.
   */
  readonly moved: readonly StoreEntry<T>[];
  /**
   * Whether any keys with the old prefix remain after `move()` has renamed a batch of them. False
   * if a `check()` condition of the atomic write failed.
   */
  readonly hasMore: boolean;
}

/**
 * A builder for an atomic write that can also rename keys with `move`. `store.atomic()` returns
 * one.
 */
export interface BalsaAtomic<V = Value> extends Atomic<V> {
  /**
   * Renames a batch of keys as part of the atomic write, by replacing their prefix with `to`.
   *
   * The batch is the first `range.limit` keys that start with `range.prefix`. The keys keep their
   * values and their TTLs or leases, and overwrite any existing keys. An empty range is not an
   * error. A watch sees each rename as a `set` and a `delete` in the same revision.
   *
   * To stay below about 256 KiB, or within etcd's operation limit, the write may move fewer than
   * `limit` keys, but always at least one. `commit` rejects with `RAFT_KEY_TOO_LONG` if a new key
   * would be too long. It rejects with `RAFT_INVALID_OPTION` if the atomic write has a second move
   * or writes another key under either prefix, if the two prefixes overlap, or if you pass an
   * idempotency key as `commit`'s `once` option.
   *
   * @example
   * const write = store.atomic();
   * const { moved } = await write.move({ prefix: 'todo/', limit: 8 }, 'doing/').commit();
   */
  move<T = V>(range: MoveRange, to: Key): MovingAtomic<V, T>;

  /** Returns the backend, codec and limits of the store that created this atomic write. */
  info?(): StoreInfo;
}

/**
 * A builder for an atomic write on which `move` has been called. `T` is the type of the moved
 * values.
 */
export interface MovingAtomic<V = Value, T = V> extends Atomic<V> {
  /**
   * Commits an atomic write that renames keys with `move`. Either all of its operations are applied
   * in one store revision, or none is applied. The result lists the renamed entries, and has
   * `succeeded: false` if a `check()` condition failed.
   */
  commit(options?: CommitOptions): Promise<MoveResult<T>>;
}

/**
 * The key-value store that `openStore` returns, whether it is embedded, shared between processes or
 * backed by etcd. `V` is the type of its values, and is checked only at compile time.
 *
 * Keys can be up to 1,024 bytes long. docs/guide/keys.md lists the supported values. A value can
 * have at most 1,000 levels of nesting and `valueBytesMax` encoded bytes. Values are encoded before
 * the call returns, so modifying them afterwards has no effect on the store.
 *
 * The store has a revision number: a single counter for all keys, as in etcd. Each write increments
 * it once, however many keys it changes. Setting a key to its current value counts as a change.
 * Reads do not increment the revision, and neither do writes that set or delete no key, unless they
 * store the record of an idempotency key (`once`). `lock` also increments it, and uses the new
 * revision as the lock's fencing token.
 *
 * Any call can reject with the following codes. A call with an invalid argument changes nothing.
 *
 * - `RAFT_INVALID_OPTION`, `RAFT_UNKNOWN_NODE`, `RAFT_KEY_TOO_LONG`, `RAFT_VALUE_TOO_LARGE`,
 *   `RAFT_VALUE_NOT_CLONEABLE`: an argument is invalid;
 * - `RAFT_COMPACTED`: the requested revision has been compacted;
 * - `RAFT_LEASE_ENDED`: the lease or lock passed to the call has expired or been released;
 * - `RAFT_OVERLOADED`: too many calls or bytes are in flight, or the store is full;
 * - `RAFT_TIMEOUT`: there was no response within `timeoutMs`; the message describes what was tried,
 *   and the cause is the last error from a node (`RAFT_NO_LEADER` without a leader or quorum);
 * - `RAFT_LOG_FULL`: the leader's log had no space for the write within `timeoutMs`;
 * - `RAFT_NO_QUORUM`: so many nodes have failed permanently that a majority cannot recover
 *   automatically;
 * - `RAFT_NODE_DOWN`: the node that the call was addressed to is down, or died during the call;
 * - `RAFT_SESSION_EXPIRED`: the client's session expired while a write was pending;
 * - `RAFT_STOPPED`: the store is closed.
 *
 * Calls made in the same event loop tick are sent as a batch, so many concurrent calls cost little
 * more than one. A client's writes to the same key are applied in call order
 * (docs/guide/retries.md). Other concurrent calls may take effect in either order.
 */
export interface Store<V = Value> extends BasicStore<V> {
  /** Resolves to whether a key exists, without decoding its value. */
  has(key: Key, options?: ReadOptions): Promise<boolean>;

  /**
   * Deletes several keys atomically, in one revision. The keys must be strings: anything else is
   * rejected, and never treated as a range. All keys must fit into one Raft log entry
   * (`entryBytesMax`, 1 MiB by default). On etcd the limit is 128 keys. The `once` option lowers it
   * to 126, or to 127 with the store option `exactlyOnce: false`.
   */
  deleteMany(keys: Iterable<string>, options?: WriteOptions): Promise<DeleteResult>;

  /**
   * Resolves to the remaining time to live of a key, or of its lease, in milliseconds. The result
   * is `Infinity` if the key does not expire, and `undefined` if it does not exist. On etcd it
   * can be up to 256 ms too low, or a second for a key that is attached to a lease.
   */
  ttl(key: Key, options?: Omit<ReadOptions, 'revision'>): Promise<number | undefined>;

  /**
   * Makes a key expire `ttlMs` milliseconds from now, replacing its TTL or lease. The key keeps its
   * value and gets a new revision, so watches see a `set`. If the key does not exist, the call
   * resolves to false and does not create it.
   */
  expire(key: Key, ttlMs: number, options?: WriteOptions): Promise<boolean>;

  /**
   * Removes a key's TTL or detaches it from its lease, so that the key no longer expires. The key
   * keeps its value and gets a new revision, so watches see a `set`. Resolves to false, and changes
   * nothing, if the key does not exist or has no TTL and no lease.
   */
  persist(key: Key, options?: WriteOptions): Promise<boolean>;

  // TypeScript ignores type parameters when it compares overloads, so a wrapper whose `atomic`
  // returns an `Atomic` is still a `Store`.
  /**
   * Begins an atomic write of several keys, with conditions on their revisions. Nothing is sent
   * until you call `commit`.
   *
   * @example
   * const ann = await store.entry('ann');
   * const unchanged = { key: 'ann', revision: ann?.revision };
   * await store.atomic().check(unchanged).set('ann', 70).set('bob', 130).commit();
   */
  atomic<Write extends Atomic<V> = BalsaAtomic<V>>(): Write;
  atomic(): Atomic<V>;

  /**
   * Runs a function as a serializable, optimistic transaction, and resolves to its result.
   *
   * The function's `tx` argument can read keys and ranges, set and delete keys, and increment
   * counters. The writes are committed atomically. If anything that the function read has changed
   * in the meantime, the function runs again, so it should have no other side effects. If it
   * throws, nothing is written. Rejects with `RAFT_TIMEOUT` if the transaction does not succeed in
   * time, and with `RAFT_INVALID_OPTION` if the function returns while a read on `tx` is pending.
   * While the function runs, any other call that it makes on this store rejects with that code too,
   * unless it is wrapped in `outside`.
   *
   * @example
   * await store.transaction(async (tx) => {
   *   const [ann = 0, bob = 0] = await tx.getMany<number>(['ann', 'bob']);
   *   tx.set('ann', ann - 30);
   *   tx.set('bob', bob + 30);
   * });
   */
  transaction<T>(run: TransactionCode<T, V>, options?: TransactionOptions): Promise<T>;

  /**
   * Iterates over the changes to a key or a range. Every change is delivered exactly once and in
   * order, even across leader changes and restarts.
   *
   * To stop watching, leave the loop, abort `signal`, or declare the watch with `await using`. A
   * watch that falls too far behind fails with `RAFT_COMPACTED`; `details.revision` is the oldest
   * revision to resume from.
   *
   * @example
   * for await (const { changes } of store.watch({ prefix: 'flag/' })) console.log(changes);
   */
  watch<T = V>(target: Key | KeyRange, options?: WatchOptions): Watch<T>;

  /**
   * Acquires an exclusive lock, runs `code` once, and releases the lock. Resolves to the result of
   * `code`, or rejects with its error.
   *
   * `code` receives a store, `locked`, whose writes succeed only while the lock is held. If the
   * holder loses the lock, for example because it was paused, those writes reject with
   * `RAFT_LEASE_ENDED`, even if the holder has not noticed the loss yet. So do the writes that
   * `code` makes on the store itself, unless they have their own `lock` option, such as
   * `lock: []`.
   *
   * `timeoutMs` does not limit how long `code` runs. Writes that `code` has started through
   * `locked` finish before the lock is released.
   *
   * To hold a second lock, call `locked.withLock`. Writes in the inner callback then require both
   * locks. Locks are not reentrant, so a call for the same lock inside `code` rejects with
   * `RAFT_INVALID_OPTION`.
   *
   * @example
   * await store.withLock('report', async (locked, signal) => {
   *   await locked.set('report', await build(signal));
   * });
   */
  withLock<T>(name: string, code: LockedCode<T, V>, options?: LeaseOptions): Promise<T>;

  /**
   * Lets the process exit while the store is open but has no pending calls. This works like a
   * timer's `unref`. A watch that is waiting for changes counts as a pending call. Stores on etcd,
   * and clients that were opened with `connect()`, never keep an idle process alive, even without
   * this call.
   */
  unref(): this;

  /** Undoes `unref`, so that the open store keeps the process alive. */
  ref(): this;

  /**
   * Returns the store's backend (balsa or etcd), value encoding and size limits, without sending a
   * request.
   *
   * Every store that balsa opens has this method. The type marks it as optional only so that your
   * own mocks and wrappers can omit it. A wrapper should still forward the method, because balsa's
   * job queues and library adapters call it.
   */
  info?(): StoreInfo;
}

/**
 * The callback that `store.withLock()` runs while it holds the lock. It receives a store whose
 * writes succeed only while the lock is held, and a signal that is aborted when the lock is lost or
 * the `withLock` call is aborted.
 */
export type LockedCode<T, V = Value> = (
  locked: LockedStore<V>,
  signal: AbortSignal,
) => Promise<T> | T;

/**
 * The store that `store.withLock()` passes to its callback. Writes through this store succeed only
 * while the caller still holds the lock.
 */
export interface LockedStore<V = Value>
  extends Pick<
    Store<V>,
    | (
        | 'get'
        | 'peek'
        | 'has'
        | 'ttl'
        | 'entry'
        | 'getMany'
        | 'entries'
        | 'keys'
        | 'count'
        | 'watch'
      )
    | ('set' | 'delete' | 'deleteMany' | 'increment' | 'cas' | 'setMany' | 'expire' | 'persist')
    | ('atomic' | 'transaction' | 'withLock')
  > {
  /**
   * The lock's fencing token, a number that increases with each new holder. Pass it to a resource
   * outside the store, so that the resource can reject requests from earlier holders.
   */
  readonly token: number;
}
