/**
 * The public `BalsaStore` interface, which `openStore` returns, and its related types.
 *
 * `Store` (`store.ts`) is the smaller interface, and is all that an adapter needs. `BalsaStore`
 * extends it with TTL methods, `withLock`, moving keys in an atomic write, and range reads in
 * transactions.
 */
import type { CodecName } from './codec.js';
import type {
  Atomic,
  AtomicResult,
  CommitOptions,
  DeleteResult,
  IncrementOptions,
  Key,
  KeyRange,
  LeaseOptions,
  RangeOptions,
  ReadOptions,
  RevisionChanges,
  Store,
  StoreEntry,
  Transaction,
  TransactionOptions,
  Value,
  WatchOptions,
  WriteOptions,
} from './store.js';

/** The result of `info`. It does not change while the store is open. */
export interface StoreInfo {
  /** Where the data is kept: on balsa nodes, in this or another process, or on an etcd server. */
  readonly engine: 'balsa' | 'etcd';
  /** How this client serializes values. */
  readonly codec: CodecName;
  /** The maximum size of one encoded value, in bytes. */
  readonly valueBytesMax: number;
  /** The maximum size of one write, in bytes. An etcd server may have a lower limit. */
  readonly writeBytesMax: number;
  /** The maximum number of checks in one atomic write, and also the maximum number of writes. */
  readonly operationsMax: number;
  /** Identifies the client; compare it with `===`. All handles of one client share this object. */
  readonly client: object;
}

/**
 * An iterator over the changes to a key or a range. Close it with `await using`, or by calling
 * `return`.
 */
export interface Watch<T = Value>
  extends AsyncIterableIterator<RevisionChanges<T>>,
    AsyncDisposable {}

/** The options of a range read in a transaction. */
export type TransactionRangeOptions = Pick<RangeOptions, 'limit' | 'reverse'>;

/**
 * A range to read in a transaction, which may include `limit` and `reverse`. The call's options
 * override these fields.
 */
export type TransactionRange = KeyRange & TransactionRangeOptions;

/** The `tx` of a transaction on a `BalsaStore`. */
export interface BalsaTransaction<V = Value> extends Transaction<V> {
  /**
   * Iterates over the entries of a range in key order, at the attempt's revision. The transaction
   * is retried if a key is added, changed or deleted in the part of the range that was read.
   *
   * The result includes the writes that the attempt made before the iteration started. Their
   * entries have `revision` 0. On etcd, a transaction that writes can read about 125 keys through
   * ranges; beyond that it rejects with `RAFT_INVALID_OPTION`.
   *
   * @example
   * for await (const { key } of tx.entries({ prefix: 'job/', limit: 1 })) tx.delete(key);
   */
  entries<T = V>(
    range?: TransactionRange,
    options?: TransactionRangeOptions,
  ): AsyncIterableIterator<StoreEntry<T>>;

  /** Iterates over the keys of a range, like `entries` but without the values. */
  keys(range?: TransactionRange, options?: TransactionRangeOptions): AsyncIterableIterator<string>;

  /** Counts the keys that `keys` would yield, with the same conflict detection. */
  count(range?: TransactionRange, options?: TransactionRangeOptions): Promise<number>;

  /**
   * Adds `by` (default 1) to the number at a key when the transaction commits. The key is not read,
   * so the increment causes no conflict. `ttlMs` applies only if the key is created. If the key
   * holds anything other than a number, the transaction rejects with `RAFT_NOT_A_NUMBER`.
   */
  increment(key: Key, by?: number, options?: Pick<IncrementOptions, 'ttlMs'>): void;

  /** Returns the `info` of the store that runs the transaction. */
  info?(): StoreInfo;
}

// TypeScript compares a method type inside an intersection bivariantly, even when it is used as a
// callback. This lets a wrapper whose `transaction` is typed with `Transaction` still be a
// `BalsaStore`.
/** The callback of a transaction: `(tx: BalsaTransaction<V>) => Promise<T> | T`. */
export type TransactionCode<T, V = Value> = {
  run(tx: BalsaTransaction<V>): Promise<T> | T;
}['run'] &
  object;

/** Selects the keys to move: the first `limit` keys that begin with a prefix. */
export interface MoveRange {
  /** The prefix, which also matches a key equal to it. */
  readonly prefix: Key;
  /** The maximum number of keys to move. An integer from 1 to 1,024. */
  readonly limit: number;
}

/** The result of an atomic write that includes a move. */
export interface MoveResult<T = Value> extends AtomicResult {
  /**
   * The moved entries with their new keys, in key order. Empty if a check failed. A value that
   * cannot be decoded is still moved, but is `undefined` here.
   */
  readonly moved: readonly StoreEntry<T>[];
  /** Whether any keys with the prefix remain. False if a check failed. */
  readonly hasMore: boolean;
}

/** An atomic write on a `BalsaStore`. */
export interface BalsaAtomic<V = Value> extends Atomic<V> {
  /**
   * Adds a write that renames the first keys under a prefix, replacing the prefix with `to`. The
   * keys keep their values and their TTLs or leases, and overwrite any existing keys. An empty
   * range is not an error.
   *
   * To stay below about 256 KiB, or within etcd's operation limit, the write may move fewer than
   * `limit` keys, but always at least one. `commit` rejects with `RAFT_KEY_TOO_LONG` if a new key
   * would be too long. It rejects with `RAFT_INVALID_OPTION` if there is a second move, the
   * prefixes overlap, another write falls under either prefix, or `once` is an idempotency key.
   *
   * @example
   * const write = store.atomic<BalsaAtomic>();
   * const { moved } = await write.move({ prefix: 'todo/', limit: 8 }, 'doing/').commit();
   */
  move<T = V>(range: MoveRange, to: Key): MovingAtomic<V, T>;

  /** Returns the `info` of the store that created this atomic write. */
  info?(): StoreInfo;
}

/** An atomic write that includes a move. `T` is the type of the moved values. */
export interface MovingAtomic<V = Value, T = V> extends Atomic<V> {
  /** Like `Atomic.commit`, but the result also lists the moved entries. */
  commit(options?: CommitOptions): Promise<MoveResult<T>>;
}

/**
 * The store that `openStore` resolves to, whether embedded, shared or on etcd. `V` is the type of
 * its values, and is checked only at compile time.
 */
export interface BalsaStore<V = Value> extends Store<V> {
  /** Resolves to whether a key exists, without decoding its value. */
  has(key: Key, options?: ReadOptions): Promise<boolean>;

  /**
   * Deletes several keys atomically, in one revision. The keys must be strings: anything else is
   * rejected, and never treated as a range. On etcd the limit is 128 keys.
   */
  deleteMany(keys: Iterable<string>, options?: WriteOptions): Promise<DeleteResult>;

  /**
   * Resolves to the remaining TTL of a key, or of its lease, in ms. The result is `Infinity` if the
   * key has neither, and `undefined` if it does not exist. On etcd the resolution is one second.
   */
  ttl(key: Key, options?: Omit<ReadOptions, 'revision'>): Promise<number | undefined>;

  /**
   * Makes a key expire `ttlMs` from now, replacing its TTL or lease. Resolves to false if the key
   * does not exist. The key keeps its value and gets a new revision.
   */
  expire(key: Key, ttlMs: number, options?: WriteOptions): Promise<boolean>;

  /** Removes the TTL or the lease of a key. Resolves to false if it had neither. */
  persist(key: Key, options?: WriteOptions): Promise<boolean>;

  // TypeScript ignores type parameters when it compares overloads, so a wrapper whose `atomic`
  // returns an `Atomic` is still a `BalsaStore`. The type parameter defaults to `Atomic` so that a
  // variable initialized with this call accepts any `Atomic`.
  /**
   * Like `Store.atomic`, but the write can also move keys. To use `move` in TypeScript, call
   * `atomic<BalsaAtomic>()`.
   */
  atomic<Write extends Atomic<V> = Atomic<V>>(): Write;
  atomic(): Atomic<V>;

  /** Like `Store.transaction`, but `tx` can also read ranges and increment counters. */
  transaction<T>(run: TransactionCode<T, V>, options?: TransactionOptions): Promise<T>;

  /** Like `Store.watch`, but the iterator also works with `await using`. */
  watch<T = V>(target: Key | KeyRange, options?: WatchOptions): Watch<T>;

  /**
   * Acquires a lock as `lock` does, runs `code` once, and releases the lock. Settles with the
   * result or error of `code`.
   *
   * A holder that is paused can lose its lock. From then on, the store rejects every write made
   * through `locked` with `RAFT_LEASE_ENDED`, even if the holder has not noticed the loss yet.
   *
   * @example
   * await store.withLock('report', async (locked, signal) => {
   *   await locked.set('report', await build(signal));
   * });
   */
  withLock<T>(name: string, code: LockedCode<T, V>, options?: LeaseOptions): Promise<T>;

  /**
   * Lets the process exit while the store is open but has no pending calls. This works like a
   * timer's `unref`. Clients from `connect` and stores on etcd always behave this way.
   */
  unref(): this;

  /** Undoes `unref`, so that the open store keeps the process alive. */
  ref(): this;

  /**
   * Returns the store's engine, codec and limits, without sending a request.
   *
   * Every balsa store has this method; it is optional only for mocks and wrappers. A wrapper should
   * forward it, because queues and adapters call it.
   */
  info?(): StoreInfo;
}

/** The callback of `withLock`. `signal` is aborted when the lock is lost or the call is aborted. */
export type LockedCode<T, V = Value> = (
  locked: LockedStore<V>,
  signal: AbortSignal,
) => Promise<T> | T;

/**
 * The store that `withLock` passes to its callback. Writes succeed only while the lock is still
 * held.
 */
export interface LockedStore<V = Value>
  extends Pick<
    BalsaStore<V>,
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
  /** The lock's fencing token, for protecting resources outside the store. */
  readonly token: number;
}
