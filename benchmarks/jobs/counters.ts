/**
 * The transaction workload of the `transactions` and `processes` benchmarks: each transaction reads
 * a counter and writes it back incremented.
 *
 * `Counters` runs and verifies the workload on a `CounterStore`. This file implements that
 * interface for balsa, lmdb, SQLite and Redis.
 */
import { join } from 'node:path';
import type { Store } from '../../src/api/store.ts';
import { count } from '../../src/base/format/figures.ts';
import { loadInstalled } from '../harness/installed-package.ts';

/**
 * The operations that the workload needs from a store. Methods may be synchronous or return a
 * promise.
 */
export interface CounterStore {
  /** Sets each key to 0. */
  create(keys: readonly string[]): unknown;
  /**
   * Increments a counter by reading and writing it in a transaction, which is retried until it
   * commits.
   */
  addOne(key: string): unknown;
  read(key: string): unknown;
}

/**
 * The configuration of a store other than balsa. With `isSynced`, a transaction waits until it is
 * synced to disk.
 */
export type OtherStore =
  | { readonly kind: 'lmdb' | 'sqlite'; readonly directory: string; readonly isSynced: boolean }
  | { readonly kind: 'redis'; readonly socket: string };

/** The default workload, which docs/benchmarks.md and the README show. */
export const counterLoad = { keys: 10_000, outstanding: 256 } as const;

/**
 * Increments the counters in round-robin order, continuing from one time slice to the next, and
 * counts the commits.
 */
export class Counters {
  readonly #store: CounterStore;
  readonly #keys: readonly string[];
  #begun = 0;
  #committed = 0;

  constructor(store: CounterStore, keys: number) {
    this.#store = store;
    this.#keys = Array.from({ length: keys }, (_, at) => `counter:${at}`);
  }

  async create(): Promise<void> {
    await this.#store.create(this.#keys);
  }

  /** Increments the next counter, and returns the total number of committed transactions. */
  async commitOne(): Promise<number> {
    await this.#store.addOne(this.#keys[this.#begun++ % this.#keys.length] as string);
    return ++this.#committed;
  }

  /** Throws unless the sum of the counters equals the number of commits. */
  async verify(): Promise<void> {
    const values = await Promise.all(this.#keys.map((key) => this.#store.read(key)));
    const sum = values.reduce<number>((all, one) => all + Number(one), 0);
    if (sum === this.#committed) return;
    throw new Error(
      `The counters add up to ${count(sum)}, but ${count(this.#committed)} increments were ` +
        'committed.',
    );
  }
}

export function countersInBalsa(store: Store): CounterStore {
  return {
    create: (keys) => Promise.all(keys.map((key) => store.set(key, 0))),
    addOne: (key) => store.transaction(async (tx) => tx.set(key, Number(await tx.get(key)) + 1)),
    read: (key) => store.get(key),
  };
}

/**
 * Opens lmdb, SQLite or Redis as a `CounterStore`. Returns `undefined` if the package is not
 * installed.
 */
export function countersIn(other: OtherStore): CounterStore | undefined {
  if (other.kind !== 'redis') return (other.kind === 'lmdb' ? inLmdb : inSqlite)(other);
  const ioredis = loadInstalled<{ Redis: new (options: object) => WatchingRedis }>('ioredis');
  // Disable reconnection, so that calls fail if the server exits.
  const options = { path: other.socket, retryStrategy: null };
  return ioredis && countersInRedis(() => new ioredis.Redis(options));
}

type FileStoreConfig = Extract<OtherStore, { directory: string }>;

interface Lmdb {
  transaction(body: () => void): Promise<unknown>;
  get(key: string): number;
  put(key: string, value: number): unknown;
}

function inLmdb({ directory, isSynced }: FileStoreConfig): CounterStore | undefined {
  const lmdb = loadInstalled<{ open(options: object): Lmdb }>('lmdb');
  // With `overlappingSync` off, a commit includes its sync. That is faster than awaiting `flushed`.
  const syncing = isSynced && { overlappingSync: false };
  const database = lmdb?.open({ path: join(directory, 'lmdb'), ...syncing });
  if (database === undefined) return undefined;
  return {
    create: (keys) => Promise.all(keys.map((key) => database.put(key, 0))),
    addOne: (key) => database.transaction(() => void database.put(key, database.get(key) + 1)),
    read: (key) => database.get(key),
  };
}

interface Sqlite {
  exec(sql: string): unknown;
  prepare(sql: string): {
    run(...values: unknown[]): unknown;
    get(key: string): { readonly value: number };
  };
}

type SqliteClass = new (file: string) => Sqlite;

function inSqlite({ directory, isSynced }: FileStoreConfig): CounterStore | undefined {
  const Database =
    loadInstalled<SqliteClass>('better-sqlite3') ??
    loadInstalled<{ DatabaseSync: SqliteClass }>('node:sqlite')?.DatabaseSync;
  if (Database === undefined) return undefined;
  const database = new Database(join(directory, 'sqlite'));
  database.exec(`PRAGMA journal_mode = WAL; PRAGMA synchronous = ${isSynced ? 'FULL' : 'NORMAL'}`);
  database.exec('CREATE TABLE counters (key TEXT PRIMARY KEY, value INTEGER) WITHOUT ROWID');
  const [begin, commit] = [database.prepare('BEGIN IMMEDIATE'), database.prepare('COMMIT')];
  const insert = database.prepare('INSERT INTO counters VALUES (?, 0)');
  const select = database.prepare('SELECT value FROM counters WHERE key = ?');
  const update = database.prepare('UPDATE counters SET value = ? WHERE key = ?');
  return {
    create: (keys) => {
      begin.run();
      for (const key of keys) insert.run(key);
      commit.run();
    },
    addOne: (key) => {
      begin.run();
      update.run(select.get(key).value + 1, key);
      commit.run();
    },
    read: (key) => select.get(key).value,
  };
}

/** The part of ioredis that a transaction needs. */
interface WatchingRedis {
  watch(key: string): Promise<unknown>;
  get(key: string): Promise<string>;
  set(key: string, value: number): Promise<unknown>;
  /** `exec` resolves to `null` if a watched key has changed. */
  multi(): { set(key: string, value: number): { exec(): Promise<unknown[] | null> } };
}

/**
 * The size of the connection pool. A pool of 256, one per transaction in flight, makes Redis
 * slower.
 */
export const redisConnections = 32;

/**
 * Implements the counters with Redis's optimistic `WATCH` and `MULTI`. A `WATCH` applies to a whole
 * connection, so each transaction waits for a free connection from a pool.
 */
export function countersInRedis(connect: () => WatchingRedis): CounterStore {
  const plain = connect();
  const idle = Array.from({ length: redisConnections }, connect);
  const waiting: ((redis: WatchingRedis) => void)[] = [];
  return {
    create: (keys) => Promise.all(keys.map((key) => plain.set(key, 0))),
    addOne: async (key) => {
      const redis = idle.pop() ?? (await new Promise<WatchingRedis>((take) => waiting.push(take)));
      for (let replies: unknown[] | null = null; replies === null;) {
        // Commands on one connection run in order, so these two can share a round trip.
        const [, value] = await Promise.all([redis.watch(key), redis.get(key)]);
        const write = redis.multi().set(key, Number(value) + 1);
        replies = await write.exec();
      }
      const next = waiting.shift();
      if (next === undefined) idle.push(redis);
      else next(redis);
    },
    read: (key) => plain.get(key),
  };
}
