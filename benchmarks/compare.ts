/**
 * `balsa bench compare` compares the speed of `set` and `get` on an embedded balsa cluster with a
 * `Map`, SQLite, lmdb, Redis and etcd, for both sequential and concurrent calls.
 *
 * The stores differ in durability, so each row also states what a completed `set` guarantees. balsa
 * does not depend on the other stores' packages. They are loaded from the working directory, and a
 * missing one is listed as not installed.
 */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { join } from 'node:path';
import { micros, ms } from '../src/base/format/figures.ts';
import { spreadOf } from '../src/base/format/spread.ts';
import { integer } from '../src/base/options/options.ts';
import { setting, type ValuesOf } from '../src/base/options/setting.ts';
import { systemClock } from '../src/base/time/clock.ts';
import { createCluster } from '../src/cluster/create-cluster.ts';
import { ScratchDirectory } from '../src/lab/measure/scratch-directory.ts';
import { type Benchmark, benchmark, type Context } from './harness/benchmark.ts';
import { EtcdMembers, etcdVersion } from './harness/etcd/etcd-members.ts';
import { loadInstalled } from './harness/installed-package.ts';

/**
 * The common interface of the stores under comparison. Methods may be synchronous or return a
 * promise.
 */
interface ComparedStore {
  set(key: string, value: Buffer): unknown;
  get(key: string): unknown;
  close(): unknown;
}

/**
 * `micros` is the time per sequential call. `atOnceMs` is the total time when all calls are made
 * concurrently.
 */
export type Times = Readonly<Record<'micros' | 'atOnceMs', number>>;

/**
 * The results for one store. If the store is not installed or failed, `name` says so and the other
 * fields are absent.
 */
export interface StoreResult {
  readonly name: string;
  readonly guarantee?: string;
  readonly set?: Times;
  readonly get?: Times;
}

const etcdCallsMax = 1_000;

const options = {
  calls: setting('number of concurrent calls', integer({ min: 10, max: 100_000, default: 10_000 })),
};

export const compare: Benchmark = benchmark({
  name: 'compare',
  summary: 'compare with a Map, SQLite, lmdb, Redis and etcd',
  question: 'How fast is balsa compared with a Map, SQLite, lmdb, Redis and etcd?',
  method: [
    'This benchmark writes and reads 100-byte values from one thread, first sequentially and ' +
      'then concurrently, and shows the median of five rounds. `one set` and `one get` are the ' +
      'time per sequential call. The `concurrent` columns are the total time for `--calls` ' +
      'calls.',
    'The stores differ in durability, so read each result together with its guarantee. ' +
      '`synced` means that the data has been flushed to disk. SQLite uses a write-ahead log ' +
      'and `synchronous = NORMAL`, and would be much faster with all sets in one ' +
      'transaction. Redis uses a Unix socket. lmdb and etcd use their default settings. etcd ' +
      `is limited to ${etcdCallsMax} concurrent calls, because it rejects writes when too ` +
      'many are pending.',
    'The comparison uses the packages better-sqlite3 (or node:sqlite), lmdb, ioredis and ' +
      'etcd3 if they are installed in the working directory, and the executables ' +
      'redis-server and etcd.',
  ].join('\n\n'),
  options,
  examples: { '10,000 concurrent calls': '' },
  tiny: '--calls 10',
  run,
  rows: ({ stores }) => stores,
  columns: [
    { head: 'store', of: ({ name }) => name },
    { head: 'write guarantee', of: ({ guarantee }) => guarantee },
    { head: 'one set', show: micros, of: ({ set }) => set?.micros },
    { head: 'one get', show: micros, of: ({ get }) => get?.micros },
    { head: 'concurrent sets', show: ms, of: ({ set }) => set?.atOnceMs },
    { head: 'concurrent gets', show: ms, of: ({ get }) => get?.atOnceMs },
  ],
});

type Entry = 'DatabaseSync' | 'Etcd3' | 'Redis' | 'open';
type Method = 'buffer' | 'close' | 'disconnect' | 'exec' | 'get' | 'on' | Change;
type Change = 'prepare' | 'put' | 'run' | 'set' | 'value';

/**
 * A loose type for the exports of packages that balsa does not depend on, whose own types are
 * unavailable.
 */
type UntypedExport = { readonly [Name in Entry | Method]: UntypedExport } & {
  (...args: unknown[]): UntypedExport;
  new (...args: unknown[]): UntypedExport;
};

const load = loadInstalled<UntypedExport>;

/** Opens a store in an empty directory. Resolves to `undefined` if the store is not installed. */
type Open = (directory: string, signal: AbortSignal) => Promise<ComparedStore | undefined>;

/** What each store guarantees once a `set` has completed, as configured in `peers`. */
const guarantees = {
  'balsa, 3 nodes in memory': 'replicated to a majority; lost on exit',
  'balsa, 3 nodes on disk': 'synced by a majority',
  Map: 'one copy; lost on exit',
  SQLite: 'committed individually; not synced',
  lmdb: 'committed in batches; sync not guaranteed',
  redis: 'in another process; not persisted',
  'etcd, 3 members': 'synced by a majority',
} as const;

type Name = keyof typeof guarantees;

const peers: Readonly<Record<Name, Open>> = {
  'balsa, 3 nodes in memory': () => createCluster(),
  'balsa, 3 nodes on disk': (dataDir) => createCluster({ dataDir }),
  Map: async () => Object.assign(new Map<string, Buffer>(), { close: () => {} }),
  SQLite: async (directory) => {
    const sqlite = load('better-sqlite3') ?? load('node:sqlite');
    if (sqlite === undefined) return undefined;
    const database = new (sqlite.DatabaseSync ?? sqlite)(join(directory, 'db'));
    // The two packages differ in their default for `synchronous`.
    database.exec('PRAGMA journal_mode = WAL; PRAGMA synchronous = NORMAL');
    database.exec('CREATE TABLE pairs (key PRIMARY KEY, value)');
    const put = database.prepare('INSERT OR REPLACE INTO pairs VALUES (?, ?)');
    const find = database.prepare('SELECT value FROM pairs WHERE key = ?');
    const set = (key: string, value: Buffer): unknown => put.run(key, value);
    return { set, get: (key) => find.get(key), close: () => database.close() };
  },
  lmdb: async (path) => {
    const database = load('lmdb')?.open({ path, encoding: 'binary' });
    if (database === undefined) return undefined;
    const set = (key: string, value: Buffer): unknown => database.put(key, value);
    return { set, get: (key) => database.get(key), close: () => database.close() };
  },
  redis: async (directory) => {
    const client = load('ioredis');
    if (client === undefined) return undefined;
    const path = join(directory, 'socket');
    const server = spawn('redis-server', ['--port', '0', '--unixsocket', path, '--save', '']);
    if (!(await once(server, 'spawn').catch(() => undefined))) return undefined;
    const redis = new client.Redis({ path });
    // Every connection attempt emits an error until the server has started.
    redis.on('error', () => {});
    const close = (): void => {
      redis.disconnect();
      server.kill();
    };
    return Object.assign(redis, { close });
  },
  'etcd, 3 members': async (directory, signal) => {
    const client = load('etcd3');
    if (client === undefined || (await etcdVersion()) === undefined) return undefined;
    const members = await EtcdMembers.start({ size: 3, directory, signal });
    const { port } = await members.leader(signal);
    const etcd = new client.Etcd3({ hosts: `127.0.0.1:${port}` });
    const close = (): unknown => etcd.close() ?? members[Symbol.asyncDispose]();
    const limited = limitConcurrency(etcdCallsMax);
    const set = (key: string, value: Buffer): unknown => limited(() => etcd.put(key).value(value));
    return { set, get: (key) => limited(() => etcd.get(key).buffer()), close };
  },
};

/**
 * Returns a wrapper that limits concurrency to `count` calls. Each further call waits for an
 * earlier one.
 */
function limitConcurrency(count: number): (call: () => unknown) => unknown {
  const lanes: Promise<unknown>[] = [];
  let lane = 0;
  return (call) => {
    lane = (lane + 1) % count;
    lanes[lane] = Promise.resolve(lanes[lane]).then(call);
    return lanes[lane];
  };
}

async function run({ calls }: ValuesOf<typeof options>, { signal, reportProgress }: Context) {
  const stores: StoreResult[] = [];
  for (const [name, open] of Object.entries(peers)) {
    reportProgress(stores.length / Object.keys(peers).length, name);
    using directory = new ScratchDirectory();
    const peer = await open(directory.path, signal);
    if (peer === undefined) {
      stores.push({ name: `${name} (not installed)` });
      continue;
    }
    try {
      const value = Buffer.alloc(100, 'v');
      const set = await measure(calls, signal, (key) => peer.set(key, value));
      const get = await measure(calls, signal, (key) => peer.get(key));
      stores.push({ name, guarantee: guarantees[name as Name], set, get });
    } catch (error) {
      signal.throwIfAborted();
      stores.push({ name: `${name} (failed: ${String(error).split('\n')[0]})` });
    } finally {
      await peer.close();
    }
  }
  return { stores };
}

const rounds = 5;
/**
 * The maximum number of sequential calls per round. The JIT compiler needs a few thousand to warm
 * up.
 */
const sequentialCallsMax = 4_000;

/** Times `call` sequentially and then concurrently in each round, and returns the medians. */
async function measure(calls: number, signal: AbortSignal, call: (key: string) => unknown) {
  const keys = Array.from({ length: calls }, (_, at) => `key ${at}`);
  const few = keys.slice(0, sequentialCallsMax);
  const micros: number[] = [];
  const atOnceMs: number[] = [];
  // Round 0 only warms up the JIT compiler, and is excluded from the medians.
  for (let round = 0; round <= rounds; round += 1) {
    signal.throwIfAborted();
    const startMs = systemClock.nowMs();
    for (const key of few) await call(key);
    const middleMs = systemClock.nowMs();
    await Promise.all(keys.map(call));
    micros[round] = (1_000 * (middleMs - startMs)) / few.length;
    atOnceMs[round] = systemClock.nowMs() - middleMs;
  }
  const median = (values: readonly number[]): number => spreadOf(values.slice(1)).median;
  return { micros: median(micros), atOnceMs: median(atOnceMs) };
}
