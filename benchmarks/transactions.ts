/**
 * `balsa bench transactions` compares the throughput of concurrent read-modify-write transactions
 * on balsa, lmdb, SQLite and Redis. Each store is listed with its durability guarantee, and is
 * compared with balsa in memory or on disk accordingly.
 *
 * A transaction increments one of many counters (`jobs/counters.ts`). Each store is driven by its
 * own child process, and the processes alternate in short time slices so that changes in machine
 * speed affect them equally. Finally, each store's counters must add up to its number of commits.
 */
import { mkdtempSync } from 'node:fs';
import { join } from 'node:path';
import { count, ratioText } from '../src/base/format/figures.ts';
import { decimal, integer } from '../src/base/options/options.ts';
import { setting, type ValuesOf } from '../src/base/options/setting.ts';
import { ScratchDirectory } from '../src/lab/measure/scratch-directory.ts';
import { type Benchmark, benchmark, type Context } from './harness/benchmark.ts';
import { interleavedMedians } from './harness/interleaving.ts';
import { ParticipantGroup, type ParticipantProcess } from './harness/participant-process.ts';
import { PeerFailure } from './harness/peer-failure.ts';
import { isRedisInstalled, startRedis } from './harness/redis-server.ts';
import * as settings from './harness/settings.ts';
import { Subject } from './harness/subject.ts';
import { counterLoad, type OtherStore, redisConnections } from './jobs/counters.ts';

/** How long one store runs before the next one is measured. */
const sliceMs = 200;

const options = {
  keys: setting(
    'number of distinct keys',
    integer({ min: 1, max: 100_000, default: counterLoad.keys }),
  ),
  outstanding: setting(
    'number of concurrent transactions',
    integer({ min: 1, max: 1_000, default: counterLoad.outstanding }),
  ),
  seconds: setting(
    'seconds to measure each store, after a warm-up',
    decimal({ min: 0.1, max: 600, default: 2 }),
  ),
  dataDir: settings.dataDir,
};

export const transactions: Benchmark = benchmark({
  name: 'transactions',
  summary: 'compare transactions with lmdb, SQLite and Redis',
  question: 'How many transactions per second, compared with lmdb, SQLite and Redis?',
  method: [
    'Each transaction reads a counter and writes it back incremented. By default, one ' +
      `thread keeps ${counterLoad.outstanding} transactions in flight and cycles through ` +
      `${count(counterLoad.keys)} keys, so conflicts are rare. Each store runs in its own ` +
      "process, and the stores are measured alternately. The run fails unless each store's " +
      "counters add up to its number of commits. Each ratio is balsa's throughput divided by " +
      "the other store's, so below 1 balsa is slower. Stores that write files are compared " +
      'with balsa on disk, which always syncs.',
    "balsa and lmdb run in the caller's process and commit transactions in batches. lmdb " +
      'uses its asynchronous `transaction`. SQLite uses a write-ahead log, prepared ' +
      'statements and `BEGIN IMMEDIATE`. It blocks the thread and commits each transaction ' +
      'separately. Redis is accessed with ioredis over a Unix socket, using a pool of ' +
      `${redisConnections} connections. \`WATCH\` and \`GET\` take one round trip, and ` +
      '`MULTI` through `EXEC` takes another. A Lua script would need only one, but cannot ' +
      "run the caller's code.",
    'The comparison uses redis-server and the packages lmdb, better-sqlite3 (or ' +
      'node:sqlite) and ioredis, if they are installed in the working directory or in ' +
      '`NODE_PATH`.',
  ].join('\n\n'),
  options,
  examples: { '256 in flight': '' },
  tiny: '--keys 10 --outstanding 4 --seconds 0.1',
  run: measure,
  rows: ({ stores }) => stores,
  columns: [
    { head: 'store', of: ({ name }) => name },
    { head: 'commit guarantee', of: ({ guarantee }) => guarantee },
    { head: 'transactions/s', show: count, of: ({ perSecond }) => perSecond },
    { head: 'ratio, 1 node', show: ratioText, hasRange: true, of: (row) => row.oneNodeRatio },
    { head: 'ratio, 3 nodes', show: ratioText, hasRange: true, of: (row) => row.threeNodesRatio },
  ],
});

/**
 * One row of the table. If the store is not installed, `name` says so and the other fields are
 * absent.
 */
interface Row {
  readonly name: string;
  readonly guarantee?: string;
  readonly perSecond?: number;
  readonly oneNodeRatio?: number;
  readonly threeNodesRatio?: number;
}

interface Contestant {
  readonly name: string;
  /** What the store guarantees once a transaction has completed. */
  readonly guarantee: string;
  /** For balsa, the number of nodes. Otherwise, the kind of store. */
  readonly store: number | OtherStore['kind'];
  /**
   * Where a commit is when it completes: only in memory, written to a file, or also synced to disk.
   */
  readonly data: 'in memory' | 'written' | 'synced';
}

const contestants: readonly Contestant[] = (
  [
    ['balsa, 1 node in memory', 'lost on exit', 1, 'in memory'],
    ['balsa, 3 nodes in memory', 'replicated to a majority; lost on exit', 3, 'in memory'],
    ['Redis, without files', 'in another process; not persisted', 'redis', 'in memory'],
    ['balsa, 1 node on disk', 'synced', 1, 'synced'],
    ['balsa, 3 nodes on disk', 'synced by a majority', 3, 'synced'],
    ['lmdb, `overlappingSync: false`', 'synced', 'lmdb', 'synced'],
    ['SQLite, `synchronous = FULL`', 'synced', 'sqlite', 'synced'],
    ['Redis, `appendfsync always`', 'synced by another process', 'redis', 'synced'],
    ['lmdb, with its defaults', 'written; sync not guaranteed', 'lmdb', 'written'],
    ['SQLite, `synchronous = NORMAL`', 'written; not synced', 'sqlite', 'written'],
  ] as const
).map(([name, guarantee, store, data]) => ({ name, guarantee, store, data }));

interface Run extends ValuesOf<typeof options>, Context {
  readonly group: ParticipantGroup;
  /**
   * The socket paths of two Redis servers, one that syncs every write and one without persistence.
   * `undefined` if Redis is not installed.
   */
  readonly redis: Readonly<Record<'synced' | 'unsaved', string>> | undefined;
}

/**
 * Runs the benchmark. The setup creates a temporary data directory (`Subject`), starts the Redis
 * servers, and starts and warms up one child process per contestant. Each store's result is its
 * median speed over the time slices.
 */
async function measure(size: ValuesOf<typeof options>, context: Context) {
  const { signal, reportProgress } = context;
  using subject = new Subject(size, context);
  // Socket paths must be short, so they cannot be placed under `--data-dir`.
  using sockets = new ScratchDirectory();
  const redis = (await isRedisInstalled())
    ? { synced: join(sockets.path, 'synced'), unsaved: join(sockets.path, 'unsaved') }
    : undefined;
  const directory = subject.path;
  await using _synced = redis && (await startRedis({ directory, socket: redis.synced }, signal));
  await using _unsaved =
    redis && (await startRedis({ directory, socket: redis.unsaved, isSaved: false }, signal));
  await using group = new ParticipantGroup(signal);
  const run = { ...size, ...context, dataDir: directory, group, redis };
  const ready: Record<string, ParticipantProcess | undefined> = {};
  for (const [at, contestant] of contestants.entries()) {
    reportProgress(at / (2 * contestants.length), `warming up ${contestant.name}`);
    ready[contestant.name] = await startAndWarmUp(contestant, run);
  }
  reportProgress(0.5, 'measuring the stores');
  const slices = Math.ceil((1_000 * size.seconds) / sliceMs);
  const speeds = await interleavedMedians(ready, slices, (one) =>
    one.call('transactions', size, Math.min(sliceMs, 1_000 * size.seconds)),
  );
  for (const [name, one] of Object.entries(ready)) {
    await one?.call('verifyCounters').catch((error) => {
      throw error instanceof PeerFailure ? new PeerFailure(`${name}: ${error.message}`) : error;
    });
  }
  return { stores: contestants.map((one) => rowOf(one, speeds)), disk: subject.disk };
}

/**
 * Starts a process for a contestant, creates its counters and warms it up. Returns `undefined` if
 * the store is not installed.
 */
async function startAndWarmUp(
  { store, data }: Contestant,
  { group, redis, dataDir, keys, outstanding, seconds }: Run,
): Promise<ParticipantProcess | undefined> {
  const [directory, isSynced] = [mkdtempSync(join(dataDir, 'store-')), data === 'synced'];
  let other: OtherStore | undefined;
  if (store === 'redis') {
    if (redis === undefined) return undefined;
    other = { kind: store, socket: isSynced ? redis.synced : redis.unsaved };
  } else if (typeof store === 'string') other = { kind: store, directory, isSynced };
  const one = await group.start();
  if (typeof store === 'number') {
    // `false` spreads to nothing, which leaves the cluster in memory.
    const place = isSynced && { dataDir: directory };
    await one.call('open', { ...place, shared: false, size: store, key: 'key0' });
  }
  if (!(await one.call('useCounters', { keys, other }))) return undefined;
  // Warm up for a time in ms that scales with the measured time: twice as long for balsa, and half
  // as long for the others. balsa's threads need several seconds of JIT compilation, whereas the
  // other stores are native code.
  await one.call('transactions', { outstanding }, (other ? 500 : 2_000) * seconds);
  return one;
}

function rowOf(
  { name, guarantee, store, data }: Contestant,
  speeds: Readonly<Record<string, number | undefined>>,
): Row {
  const perSecond = speeds[name];
  if (perSecond === undefined) return { name: `${name} (not installed)` };
  if (typeof store === 'number') return { name, guarantee, perSecond };
  const place = data === 'in memory' ? data : 'on disk';
  const ratioOf = (nodes: string): number => (speeds[`balsa, ${nodes} ${place}`] ?? 0) / perSecond;
  const ratios = { oneNodeRatio: ratioOf('1 node'), threeNodesRatio: ratioOf('3 nodes') };
  return { name, guarantee, perSecond, ...ratios };
}
