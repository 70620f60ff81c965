/** What the stores of balsa offer beside `Store`, which is all that an adapter needs. */
import type {
  DeleteResult,
  Key,
  KeyRange,
  LeaseOptions,
  ReadOptions,
  RevisionChanges,
  Store,
  Value,
  WatchOptions,
  WriteOptions,
} from './store.js';

/** The changes of a key or a range. Close it with `await using`, or with `return`. */
export interface Watch<T = Value>
  extends AsyncIterableIterator<RevisionChanges<T>>,
    AsyncDisposable {}

/**
 * A store that balsa has opened: embedded, shared or on etcd. `V` is the type of its values, which
 * only the compiler checks.
 */
export interface BalsaStore<V = Value> extends Store<V> {
  /** Whether a key exists. It does not decode the value. */
  has(key: Key, options?: ReadOptions): Promise<boolean>;

  /**
   * Deletes several keys at once, in one revision. They must be strings: anything else is refused,
   * and never treated as a range. On etcd there may be at most 128.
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

  /** As `Store.watch`, but the iterator also works with `await using`. */
  watch<T = V>(target: Key | KeyRange, options?: WatchOptions): Watch<T>;

  /**
   * Waits for a lock as `lock` does, runs the code, and releases the lock. Resolves or rejects as
   * the code does, which runs once.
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
}

/** The code of `withLock`. `signal` is aborted when the lock is lost, or the call is aborted. */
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
