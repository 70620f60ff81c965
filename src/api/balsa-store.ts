/** What the stores of balsa offer beside `Store`, which is all that an adapter needs. */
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

/** What `info` returns. It does not change while the store is open. */
export interface StoreInfo {
  /** What keeps the data: nodes of balsa, in this or another process, or a real etcd. */
  readonly engine: 'balsa' | 'etcd';
  /** How this client serializes values. */
  readonly codec: CodecName;
  /** The most encoded bytes of one value. */
  readonly valueBytesMax: number;
  /** The most bytes of one write. An etcd server may accept fewer. */
  readonly writeBytesMax: number;
  /** The most checks, and the most writes, of one atomic write. */
  readonly operationsMax: number;
  /** An object to compare with `===`. The handles of one client have the same. */
  readonly client: object;
}

/** The changes of a key or a range. Close it with `await using`, or with `return`. */
export interface Watch<T = Value>
  extends AsyncIterableIterator<RevisionChanges<T>>,
    AsyncDisposable {}

/** The options of a range in a transaction. */
export type TransactionRangeOptions = Pick<RangeOptions, 'limit' | 'reverse'>;

/** A range to read in a transaction. It may include the options. Those of the call override them. */
export type TransactionRange = KeyRange & TransactionRangeOptions;

/** The `tx` of a transaction on a `BalsaStore`. */
export interface BalsaTransaction<V = Value> extends Transaction<V> {
  /**
   * Reads a range in the order of its keys, at the revision of the attempt. The transaction is
   * retried if a key appears, changes or is deleted in the part that it has read.
   *
   * It sees the writes that the attempt had made when the loop began. Their entries have `revision`
   * 0. On etcd, a transaction that writes may read about 125 keys in ranges
   * (`RAFT_INVALID_OPTION`).
   *
   * @example
   * for await (const { key } of tx.entries({ prefix: 'job/', limit: 1 })) tx.delete(key);
   */
  entries<T = V>(
    range?: TransactionRange,
    options?: TransactionRangeOptions,
  ): AsyncIterableIterator<StoreEntry<T>>;

  /** Reads the keys of a range, as `entries` does, without their values. */
  keys(range?: TransactionRange, options?: TransactionRangeOptions): AsyncIterableIterator<string>;

  /** Counts the keys that `keys` would give, with the same conflict detection. */
  count(range?: TransactionRange, options?: TransactionRangeOptions): Promise<number>;

  /**
   * Adds `by` (default 1) to the number at a key when the transaction commits. It does not read the
   * key, so it causes no conflict. `ttlMs` applies if it creates the key. If the key has another
   * value than a number, the transaction rejects with `RAFT_NOT_A_NUMBER`.
   */
  increment(key: Key, by?: number, options?: Pick<IncrementOptions, 'ttlMs'>): void;

  /** The `info` of the store that runs the transaction. */
  info?(): StoreInfo;
}

// The type of a method, within an intersection, is compared bivariantly even as a callback. So a
// wrapper whose `transaction` is typed with `Transaction` is still a `BalsaStore`.
/** The callback of a transaction: `(tx: BalsaTransaction<V>) => Promise<T> | T`. */
export type TransactionCode<T, V = Value> = {
  run(tx: BalsaTransaction<V>): Promise<T> | T;
}['run'] &
  object;

/** The first keys that begin with a prefix. */
export interface MoveRange {
  /** The prefix, which also matches a key equal to it. */
  readonly prefix: Key;
  /** The most keys to move. A whole number from 1 to 1,024. */
  readonly limit: number;
}

/** What an atomic write with a move resolves to. */
export interface MoveResult<T = Value> extends AtomicResult {
  /**
   * The moved entries with their new keys, in key order. Empty if a check failed. A value that
   * cannot be decoded is moved too, and is `undefined` here.
   */
  readonly moved: readonly StoreEntry<T>[];
  /** Whether keys with the prefix are left. False if a check failed. */
  readonly hasMore: boolean;
}

/** An atomic write on a `BalsaStore`. */
export interface BalsaAtomic<V = Value> extends Atomic<V> {
  /**
   * Adds a write that renames the first keys of a range: `to` replaces their prefix. They keep
   * their values and their TTLs or leases, and replace keys that exist. An empty range is not an
   * error.
   *
   * It moves fewer than `limit` keys, but at least one, to stay below about 256 KiB, or within
   * etcd's limit of operations. `commit` rejects with `RAFT_KEY_TOO_LONG` if a new key would be too
   * long. It rejects with `RAFT_INVALID_OPTION` for a second move, for prefixes that overlap, for
   * another write under either prefix, and for a key in `once`.
   *
   * @example
   * const write = store.atomic<BalsaAtomic>();
   * const { moved } = await write.move({ prefix: 'todo/', limit: 8 }, 'doing/').commit();
   */
  move<T = V>(range: MoveRange, to: Key): MovingAtomic<V, T>;

  /** The `info` of the store that has begun the write. */
  info?(): StoreInfo;
}

/** An atomic write that has a move. `T` is the type of the moved values. */
export interface MovingAtomic<V = Value, T = V> extends Atomic<V> {
  /** As `Atomic.commit`. The result also says what was moved. */
  commit(options?: CommitOptions): Promise<MoveResult<T>>;
}

/**
 * What `openStore` resolves to: an embedded store, a shared one, or one on etcd. `V` is the type of
 * its values, which only the compiler checks.
 */
export interface BalsaStore<V = Value> extends Store<V> {
  /** Whether a key exists. It does not decode the value. */
  has(key: Key, options?: ReadOptions): Promise<boolean>;

  /**
   * Deletes several keys atomically, in one revision. They must be strings: anything else is
   * refused, and never treated as a range. On etcd there may be at most 128.
   */
  deleteMany(keys: Iterable<string>, options?: WriteOptions): Promise<DeleteResult>;

  /**
   * The remaining TTL of a key in ms, or that of its lease: `Infinity` if it has neither, and
   * `undefined` if it does not exist. On etcd it counts in whole seconds.
   */
  ttl(key: Key, options?: Omit<ReadOptions, 'revision'>): Promise<number | undefined>;

  /**
   * Sets the TTL of a key to `ttlMs` from now, which replaces its TTL or lease. Resolves to false
   * if it does not exist. The key keeps its value, and gets a new revision.
   */
  expire(key: Key, ttlMs: number, options?: WriteOptions): Promise<boolean>;

  /** Removes the TTL or the lease of a key. Resolves to false if it had neither. */
  persist(key: Key, options?: WriteOptions): Promise<boolean>;

  // The compiler ignores type parameters when it compares overloads. So a wrapper whose `atomic`
  // returns an `Atomic` is still a `BalsaStore`.
  // The default stays `Atomic`, so a variable that begins with this call accepts any `Atomic`.
  /** As `Store.atomic`. The write can also move keys: in TypeScript, call `atomic<BalsaAtomic>()`. */
  atomic<Write extends Atomic<V> = Atomic<V>>(): Write;
  atomic(): Atomic<V>;

  /** As `Store.transaction`, but `tx` can also read ranges, and increment. */
  transaction<T>(run: TransactionCode<T, V>, options?: TransactionOptions): Promise<T>;

  /** As `Store.watch`, but the iterator also works with `await using`. */
  watch<T = V>(target: Key | KeyRange, options?: WatchOptions): Watch<T>;

  /**
   * Acquires a lock as `lock` does, runs `code` once, and releases the lock. Resolves or rejects as
   * `code` does.
   *
   * A holder that pauses may lose its lock. From then on the store refuses each write through
   * `locked` with `RAFT_LEASE_ENDED`, even before the holder knows.
   *
   * @example
   * await store.withLock('report', async (locked, signal) => {
   *   await locked.set('report', await build(signal));
   * });
   */
  withLock<T>(name: string, code: LockedCode<T, V>, options?: LeaseOptions): Promise<T>;

  /**
   * Lets the process exit while the store is open and has no pending call, as `unref` of a timer
   * does. Clients from `connect`, and stores on etcd, always allow that.
   */
  unref(): this;

  /** Undoes `unref`: the open store keeps the process alive. */
  ref(): this;

  /**
   * Returns the engine, the codec and the limits of the store, without a request.
   *
   * Every store of balsa has it. It is optional only for mocks and wrappers. A wrapper should pass
   * it on, because queues and adapters ask it.
   */
  info?(): StoreInfo;
}

/**
 * The callback of `withLock`. `signal` is aborted when the lock is lost, or the call is aborted.
 */
export type LockedCode<T, V = Value> = (
  locked: LockedStore<V>,
  signal: AbortSignal,
) => Promise<T> | T;

/** A store for the holder of a lock. Each write succeeds only while the lock is still held. */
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
  /** The fencing token of the lock, for what it protects outside the store. */
  readonly token: number;
}
