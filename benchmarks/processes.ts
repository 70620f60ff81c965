/**
 * `balsa bench processes` measures the cost of sharing one store between processes.
 *
 * With `shared: true`, the first process to open a data directory becomes the host and runs the
 * nodes. Later processes ("joiners") are its clients over a Unix socket. If the host dies, a joiner
 * becomes the new host, which the output calls a "takeover".
 *
 * The benchmark has four parts, and divides each result by a reference from the same run:
 *
 * - `compareWithRedis`: typical web server calls from a joiner, compared with Redis, and contention on one
 *   key.
 * - `measurePlainCalls`: sets and gets from a joiner and from the host, compared with an unshared store, Redis
 *   and a bare socket.
 * - `measureHostFailovers`: the time for a host failover and for opening a shared store, compared with opening
 *   an unshared one.
 * - `openIdle` and `cpuMeter`: the CPU use of an idle shared store, compared with an unshared one.
 *
 * Every client runs in a participant, a child process that executes the methods of
 * `jobs/participant.ts` on request. The clients under comparison alternate in short time slices, so
 * that changes in machine speed affect them equally.
 */

import { join } from 'node:path';
import { count } from '../src/base/format/figures.js';
import { spreadOf } from '../src/base/format/spread.js';
import { decimal, integer, oneOf, optional } from '../src/base/options/options.js';
import { setting, type ValuesOf } from '../src/base/options/setting.js';
import { systemClock } from '../src/base/time/clock.js';
import { ScratchDirectory } from '../src/lab/measure/scratch-directory.js';
import { stopwatch } from '../src/lab/measure/stopwatch.js';
import { type Benchmark, benchmark, type Context } from './harness/benchmark.js';
import { type Contestants, interleavedMedians, type Speeds } from './harness/interleaving.js';
import { ParticipantGroup, type ParticipantProcess } from './harness/participant-process.js';
import { type RatioRow, ratioColumns, ratioRowsOf, withReference } from './harness/ratio-row.js';
import { isRedisInstalled, startRedis } from './harness/redis-server.js';
import * as settings from './harness/settings.js';
import { Subject } from './harness/subject.js';
import { counterLoad } from './jobs/counters.js';
import {
  loadKeys,
  type OpenInput,
  type SafeLoad,
  type ServerLoad,
  serverKeys,
} from './jobs/participant.js';
import { recordTtlMs, type SafeKind } from './jobs/safe-calls.js';
import { echoBytes } from './jobs/targets.js';

interface ProcessRow extends RatioRow {
  /** The workload. Present only in the rows that compare web server calls with Redis. */
  readonly load?: ServerLoad;
}

const smallKeys = 1_000;
const sliceMs = { sets: 200, gets: 20, server: 100, transactions: 200 } as const;
const serverLoads = [1, 16, 64, 1_024];
const idleJoiners = 2;
/**
 * The row labels for idempotent and TTL-related writes. The writes with `once` (an idempotency key)
 * come last, so that their records do not expire while the others are being measured.
 */
const safeKinds: Readonly<Record<SafeKind, string>> = {
  expire: 'expires of 4 kB',
  keepTtl: 'sets with keepTtl',
  incrementOnce: 'increments with once',
  setOnce: 'sets with once',
};
const safeOutstanding = 32;
const hotKey = { processes: 4, outstanding: 8, rounds: 5 } as const;

const options = {
  only: setting(
    'measure only the calls beside redis, or the takeovers',
    optional(oneOf(['redis', 'takeovers'])),
  ),
  nodes: settings.nodes,
  seconds: setting(
    'time that is measured for each speed, after a warm-up of at least that length',
    decimal({ min: 0.1, max: 600, default: 3 }),
  ),
  keys: setting(
    'keys of the large directory',
    integer({ min: smallKeys, max: settings.keysMax, default: 250_000 }),
  ),
  rounds: setting(
    'takeovers and openings of a directory',
    integer({ min: 1, max: 100, default: 5 }),
  ),
  waiters: setting(
    'processes that wait during the crowded takeover',
    integer({ min: 2, max: 64, default: 16 }),
  ),
  dataDir: settings.dataDir,
};

export const processes: Benchmark = benchmark({
  name: 'processes',
  question: 'What does it cost to share a store between processes, beside redis?',
  method: [
    'Divides each figure by a reference from the same run. Every contestant is a process of its ' +
      'own, and every store is on disk. A run takes a few minutes.',
    `The rows with calls in flight are those of a web server that has joined the store. It sets ` +
      `and gets a cart of ten items, which redis keeps as JSON, and increments counters, on ` +
      `${serverKeys} keys. It takes turns with redis in slices of ${sliceMs.server} ms.`,
    `Its transactions read and write one of ${count(counterLoad.keys)} counters, as in ` +
      '`balsa bench transactions`. redis has `WATCH` and `MULTI`, on a pool of connections.',
    `The rows with \`once\`, \`expire\` and \`keepTtl\` come from the same process, with ` +
      `${safeOutstanding} calls in flight. Each call with \`once\` has a new idempotency key, ` +
      `which is kept for ${recordTtlMs / 1_000} seconds. redis does such a call in one Lua script, ` +
      'and the others with `PEXPIRE` and `SET KEEPTTL`.',
    `In the rows of ${hotKey.processes} processes, the host and those that have joined it write ` +
      `one key, each with ${hotKey.outstanding} calls in flight. A transaction reads the key, adds ` +
      `1, and has \`once\`. They take turns with their reference in ${hotKey.rounds} rounds. The ` +
      'slowest and the fastest process are those of each round, and the figures are medians.',
    `In the other rows, gets are made one at a time, and sets 1,024 at a time, on ${count(loadKeys)} keys with ` +
      `values of 100 bytes. After a warm-up the contestants take turns, in slices of ` +
      `${sliceMs.gets} ms for gets and ${sliceMs.sets} ms for sets. A figure is the median of ` +
      'its slices. At the end each key must have its last value. On the bare Unix socket, one ' +
      `Node.js process sends ${echoBytes} bytes and another one sends them back.`,
    'redis is reached through ioredis on a Unix socket. Both stores sync a write before they ' +
      "answer: redis has `appendfsync always`, and balsa `syncPolicy: 'always'`. redis writes " +
      'one copy, and balsa one for each node. `pipelined` is ioredis with `enableAutoPipelining`. It needs ' +
      'the program redis-server, and ioredis in the working directory or in `NODE_PATH`.',
    'A takeover lasts from SIGKILL of the host until a write of a joined process is ' +
      'acknowledged. An opening lasts from the call of `openStore` until the first write is ' +
      'acknowledged. They take turns on one directory, always as a killed process has left it, ' +
      'and no key may be missing afterwards. The figures are medians.',
    'In the crowded takeover, each of the waiting processes has a write pending. It lasts until ' +
      'the last of these is acknowledged.',
    'The idle stores are opened first. Their CPU time is measured during the takeovers. That ' +
      `of the shared one is the sum of its host and ${idleJoiners} joined processes.`,
  ].join('\n\n'),
  options,
  examples: { '3 nodes': '', '1 node': '--nodes 1 --only redis' },
  tiny: `--seconds 0.1 --keys ${smallKeys} --rounds 1 --waiters 2`,
  run: measure,
  rows: ratioRowsOf,
  columns: ratioColumns,
});

type Run = ValuesOf<typeof options> & Context;

async function measure(size: ValuesOf<typeof options>, context: Context) {
  using subject = new Subject(size, context);
  const run = { ...size, ...context, dataDir: subject.path };
  if (run.only === 'takeovers') {
    const { takeovers, openings } = await measureHostFailovers(run);
    return { ratios: [...takeovers, ...openings], disk: subject.disk };
  }
  const { served, safe } = await compareWithRedis(run);
  if (run.only === 'redis') return { ratios: [...served, ...safe], disk: subject.disk };
  await using idlers = new ParticipantGroup(run.signal);
  run.reportProgress(0, 'opening the idle stores');
  const idle = await openIdle(idlers, run);
  const { joined, alone } = await measurePlainCalls(run);
  // By now V8 has finished its one-time memory cleanup in the idle processes.
  const meters = { shared: await cpuMeter(idle.shared), plain: await cpuMeter(idle.plain) };
  const { takeovers, openings } = await measureHostFailovers(run);
  const what = `CPU in a second, idle host and ${idleJoiners} joined`;
  const idling = rowsOf(
    { what, unit: 'micros', figure: await meters.shared() },
    { 'idle, not shared': await meters.plain() },
  );
  const ratios = [...served, ...joined, ...takeovers, ...alone, ...openings, ...idling, ...safe];
  return { ratios, disk: subject.disk };
}

/** Returns one row per reference, each comparing `own` with that reference. */
function rowsOf(
  own: Omit<ProcessRow, 'reference' | 'ratio'>,
  references: Readonly<Record<string, number | undefined>>,
): ProcessRow[] {
  return Object.entries(references).map(([what, figure]) => withReference(own, what, figure));
}

/** Starts a participant process and opens a store in it. */
async function startWithStore(
  group: ParticipantGroup,
  input: OpenInput,
): Promise<ParticipantProcess> {
  const one = await group.start();
  await one.call('open', { ...input, key: 'key0' });
  return one;
}

/**
 * Compares a joiner with a Redis client. `served` has the rows for sets, increments, gets and
 * transactions. `safe` has those for idempotent and TTL-related writes, and for contention on one
 * key.
 */
async function compareWithRedis(run: Run): Promise<Record<'served' | 'safe', ProcessRow[]>> {
  const { nodes: size, seconds, signal } = run;
  using directory = new ScratchDirectory(run.dataDir);
  using sockets = new ScratchDirectory();
  const path = join(sockets.path, 'redis');
  await using server = (await isRedisInstalled())
    ? await startRedis({ directory: directory.path, socket: path }, signal)
    : undefined;
  await using group = new ParticipantGroup(signal);
  const shared = { dataDir: join(directory.path, 'shared'), shared: true, size };
  const host = await startWithStore(group, shared);
  const joiner = await startWithStore(group, shared);
  const redis = server && (await group.start());
  await redis?.call('connectRedis', { path, enableAutoPipelining: false });
  const kinds = ['set', 'increment', 'get'] as const;
  run.reportProgress(0, 'warming up');
  for (const one of [joiner, redis])
    await one?.call('serve', { kind: 'set', outstanding: serverKeys }, 0);
  for (const kind of kinds) {
    await joiner.call('serve', { kind, outstanding: 4 }, (kind === 'get' ? 500 : 2_000) * seconds);
    await redis?.call('serve', { kind, outstanding: 4 }, 300 * seconds);
  }
  const rows: ProcessRow[] = [];
  for (const load of kinds.flatMap((kind) =>
    serverLoads.map((outstanding) => ({ kind, outstanding })),
  )) {
    const what = `${load.kind}s a second, ${count(load.outstanding)} in flight`;
    run.reportProgress(0, what);
    const speeds = await interleavedMedians({ joiner, redis }, Math.ceil(5 * seconds), (one) =>
      one.call('serve', load, sliceMs.server),
    );
    const own = { what, unit: 'perSecond', figure: speeds.joiner, load } as const;
    rows.push(...rowsOf(own, { redis: speeds.redis }));
  }
  rows.push(await transactions({ joiner, redis }, path, run));
  const safe = await safeCalls({ joiner, redis }, run);
  if (run.only === 'redis') return { served: rows, safe };
  const writers = [host, joiner];
  while (writers.length < hotKey.processes) writers.push(await startWithStore(group, shared));
  return { served: rows, safe: [...safe, ...(await measureHotKey(writers, joiner, run))] };
}

type Pair = Readonly<{ joiner: ParticipantProcess; redis: ParticipantProcess | undefined }>;

/**
 * Compares the throughput of read-modify-write transactions on counters, and verifies the totals.
 */
async function transactions(pair: Pair, socket: string, run: Run): Promise<ProcessRow> {
  const [{ joiner, redis }, { keys, outstanding }] = [pair, counterLoad];
  const what = `transactions a second, ${outstanding} in flight`;
  run.reportProgress(0, what);
  await joiner.call('useCounters', { keys });
  await redis?.call('useCounters', { keys, other: { kind: 'redis', socket } });
  await joiner.call('transactions', counterLoad, 1_500 * run.seconds);
  await redis?.call('transactions', counterLoad, 500 * run.seconds);
  const speeds = await interleavedMedians(pair, Math.ceil(5 * run.seconds), (one) =>
    one.call('transactions', counterLoad, sliceMs.transactions),
  );
  for (const one of [joiner, redis]) await one?.call('verifyCounters');
  return withReference({ what, unit: 'perSecond', figure: speeds.joiner }, 'redis', speeds.redis);
}

/** Compares each of the `safeKinds` of writes with Redis, on many keys and on a single key. */
async function safeCalls(
  contestants: Pair,
  { seconds, reportProgress }: Run,
): Promise<ProcessRow[]> {
  const { joiner, redis } = contestants;
  for (const one of [joiner, redis]) {
    await one?.call('safe', { kind: 'prepare', outstanding: serverKeys, keys: serverKeys }, 0);
  }
  const rows: ProcessRow[] = [];
  for (const [kind, name] of Object.entries(safeKinds) as [SafeKind, string][]) {
    const load = { kind, outstanding: safeOutstanding, keys: serverKeys };
    await joiner.call('safe', load, 1_000 * seconds);
    await redis?.call('safe', load, 300 * seconds);
    for (const keys of [serverKeys, 1]) {
      const what = `${name} a second, ${keys === 1 ? 'one key' : `${keys} keys`}`;
      reportProgress(0, what);
      const speeds = await interleavedMedians(contestants, Math.ceil(5 * seconds), (one) =>
        one.call('safe', { ...load, keys }, Math.min(sliceMs.server, 200 * seconds)),
      );
      const own = { what, unit: 'perSecond', figure: speeds.joiner } as const;
      rows.push(...rowsOf(own, { redis: speeds.redis }));
    }
  }
  return rows;
}

/**
 * Measures throughput and fairness when all processes in `writers` write the same key concurrently.
 * `single` is a joiner that provides the uncontended reference for transactions.
 */
async function measureHotKey(
  writers: readonly ParticipantProcess[],
  single: ParticipantProcess,
  { seconds, reportProgress }: Run,
): Promise<ProcessRow[]> {
  // A round must be long enough for each process to complete several transactions.
  const roundMs = 500 * seconds;
  const together = (kind: SafeLoad['kind'], forMs = roundMs): Promise<number[]> => {
    const load = { kind, outstanding: hotKey.outstanding, keys: 1 };
    return Promise.all(writers.map((one) => one.call('safe', load, forMs)));
  };
  const plain = async (): Promise<number> => sumOf(await together('increment'));
  const serial = (): Promise<number> =>
    single.call('safe', { kind: 'transaction', outstanding: 1, keys: 1 }, roundMs);
  const rows: ProcessRow[] = [];
  for (const [kind, name, referenceName, reference] of [
    ['incrementOnce', safeKinds.incrementOnce, 'plain increments', plain],
    ['transaction', 'transactions', 'one process, one at a time', serial],
  ] as const) {
    const what = `${name} a second, ${writers.length} processes on one key`;
    reportProgress(0, what);
    await reference();
    await together(kind, 1_500 * seconds);
    const [rounds, references] = [[] as number[][], [] as number[]];
    while (rounds.length < hotKey.rounds) {
      rounds.push(await together(kind));
      references.push(await reference());
    }
    const median = (of: (speeds: number[]) => number): number => spreadOf(rounds.map(of)).median;
    const slowest = median((speeds) => Math.min(...speeds));
    rows.push(
      ...rowsOf(
        { what, unit: 'perSecond', figure: median(sumOf) },
        { [referenceName]: spreadOf(references).median },
      ),
      ...rowsOf(
        { what: `${name} a second, the slowest of them`, unit: 'perSecond', figure: slowest },
        { 'the fastest': median((speeds) => Math.max(...speeds)) },
      ),
    );
  }
  return rows;
}

function sumOf(figures: readonly number[]): number {
  return figures.reduce((sum, one) => sum + one);
}

/**
 * Measures plain sets and gets. `alone` compares a host without joiners with an unshared store.
 * `joined` compares a joiner with the host, pipelined Redis and a bare socket round trip.
 */
async function measurePlainCalls(run: Run): Promise<Record<'joined' | 'alone', ProcessRow[]>> {
  const { dataDir, signal, reportProgress } = run;
  // Socket paths must be short, so they cannot be placed under `--data-dir`.
  using sockets = new ScratchDirectory();
  const [redisPath, echoPath] = [join(sockets.path, 'redis'), join(sockets.path, 'echo')];
  await using server = (await isRedisInstalled())
    ? await startRedis({ directory: dataDir, socket: redisPath }, signal)
    : undefined;
  await using group = new ParticipantGroup(signal);
  const shared = { dataDir: join(dataDir, 'shared'), shared: true, size: run.nodes };

  reportProgress(0.05, 'a store that nobody joins');
  const host = await startWithStore(group, shared);
  const plain = await startWithStore(group, {
    dataDir: join(dataDir, 'plain'),
    shared: false,
    size: run.nodes,
  });
  const alone: ProcessRow[] = [];
  for (const order of ['sets', 'gets'] as const) {
    const speeds = await measureInterleaved(order, { host, plain }, run);
    const what = `${order} a second, shared but alone`;
    alone.push(
      ...rowsOf({ what, unit: 'perSecond', figure: speeds.host }, { 'not shared': speeds.plain }),
    );
  }
  await plain.call('verify');
  await plain.kill();

  reportProgress(0.2, 'calls from another process');
  const joiner = await startWithStore(group, shared);
  const pipelined = server && (await group.start());
  await pipelined?.call('connectRedis', { path: redisPath, enableAutoPipelining: true });
  const [echo, bare] = [await group.start(), await group.start()];
  await echo.call('serveEcho', echoPath);
  await bare.call('connectEcho', echoPath);
  const sets = await measureInterleaved('sets', { joiner, host, pipelined }, run);
  const gets = await measureInterleaved('gets', { joiner, bare }, run);
  for (const one of [joiner, host, pipelined]) await one?.call('verify');
  const joined = [
    ...rowsOf(
      { what: 'a get from another process', unit: 'micros', figure: 1e6 / gets.joiner },
      { 'a bare round trip': 1e6 / gets.bare },
    ),
    ...rowsOf(
      { what: 'sets a second from another process', unit: 'perSecond', figure: sets.joiner },
      { 'those of the host': sets.host, 'redis, pipelined': sets.pipelined },
    ),
  ];
  return { joined, alone };
}

/**
 * Returns each contestant's calls per second after a warm-up. Contestants that are `undefined` are
 * skipped.
 */
async function measureInterleaved<All extends Contestants>(
  order: 'sets' | 'gets',
  contestants: All,
  { seconds }: Run,
): Promise<Speeds<All>> {
  // Under load, a store's threads need several seconds of JIT compilation.
  for (let round = 0; round < (order === 'sets' ? 3 : 1); round += 1) {
    for (const one of Object.values(contestants)) await one?.call(order, 1_000 * seconds);
  }
  const slices = Math.ceil((1_000 * seconds) / sliceMs[order]);
  return await interleavedMedians(contestants, slices, (one) => one.call(order, sliceMs[order]));
}

/**
 * Measures host failovers and opening times for a small and a large store, and then a failover with
 * many joiners.
 */
async function measureHostFailovers(
  run: Run,
): Promise<Record<'takeovers' | 'openings', ProcessRow[]>> {
  const [takeovers, openings] = [[] as ProcessRow[], [] as ProcessRow[]];
  for (const keys of new Set([smallKeys, run.keys])) {
    run.reportProgress(keys === smallKeys ? 0.5 : 0.7, `takeovers with ${count(keys)} keys`);
    const { takeover, opening } = await measureHostFailover({ ...run, keys });
    takeovers.push(takeover);
    openings.push(opening);
  }
  run.reportProgress(0.9, `takeovers with ${run.waiters} waiting processes`);
  return { takeovers: [...takeovers, await measureFailoverWithWaiters(run)], openings };
}

/**
 * Passes one data directory from process to process, killing the previous owner each time. Each
 * round times three ways to become the owner: opening without `shared`, opening with `shared`, and
 * a host failover. Every new owner adds a key and checks that no key is missing.
 */
async function measureHostFailover(run: Run): Promise<Record<'takeover' | 'opening', ProcessRow>> {
  using directory = new ScratchDirectory(run.dataDir);
  await using group = new ParticipantGroup(run.signal);
  const dataDir = directory.path;
  let owner = await startWithStore(group, { dataDir, shared: false, size: run.nodes });
  await owner.call('fill', run.keys);
  let { keys } = run;
  const times = { plain: [] as number[], shared: [] as number[], takeover: [] as number[] };
  for (let round = 0; round < run.rounds; round += 1) {
    for (const [way, found] of Object.entries(times)) {
      const key = `key${keys}`;
      const isTakeover = way === 'takeover';
      const next = await (isTakeover
        ? startWithStore(group, { dataDir, shared: true, size: run.nodes })
        : group.start());
      if (isTakeover) found.push(await next.call('takeOver', { pid: owner.pid, key }));
      await owner.kill();
      if (!isTakeover)
        found.push(
          await next.call('open', { dataDir, shared: way !== 'plain', size: run.nodes, key }),
        );
      keys += 1;
      await next.call('assertCount', keys);
      owner = next;
    }
  }
  const rowOf = (what: string, found: readonly number[]): ProcessRow => {
    const own = { what: `${what}, ${count(run.keys)} keys`, figure: spreadOf(found).median };
    return withReference(
      { ...own, unit: 'ms' },
      'an opening, not shared',
      spreadOf(times.plain).median,
    );
  };
  return {
    takeover: rowOf('a takeover', times.takeover),
    opening: rowOf('an opening, shared', times.shared),
  };
}

/**
 * Times a host failover with `run.waiters` joiners, until each of them has had a write
 * acknowledged. As the reference, each round first opens an unshared directory of the same size.
 */
async function measureFailoverWithWaiters(run: Run): Promise<ProcessRow> {
  using directory = new ScratchDirectory(run.dataDir);
  await using group = new ParticipantGroup(run.signal);
  const plain = { dataDir: join(directory.path, 'plain'), shared: false, size: run.nodes };
  const shared = { dataDir: join(directory.path, 'shared'), shared: true, size: run.nodes };
  let [owner, host] = [await startWithStore(group, plain), await startWithStore(group, shared)];
  for (const one of [owner, host]) await one.call('fill', smallKeys);
  const waiters: ParticipantProcess[] = [];
  const [openings, takeovers] = [[] as number[], [] as number[]];
  for (let round = 0; round < run.rounds; round += 1) {
    while (waiters.length < run.waiters) waiters.push(await startWithStore(group, shared));
    await owner.kill();
    owner = await group.start();
    openings.push(await owner.call('open', { ...plain, key: 'key0' }));
    const elapsed = stopwatch();
    await host.kill();
    const areHosts = await Promise.all(waiters.map((one) => one.call('write', 'key0')));
    takeovers.push(elapsed().ms);
    [host] = waiters.splice(areHosts.indexOf(true), 1) as [ParticipantProcess];
    await host.call('assertCount', smallKeys);
  }
  const what = `a takeover with ${run.waiters} waiting, ${count(smallKeys)} keys`;
  const own = { what, unit: 'ms', figure: spreadOf(takeovers).median } as const;
  return withReference(own, 'an opening, not shared', spreadOf(openings).median);
}

/**
 * Starts the processes whose idle CPU use is measured: a host with its joiners, and one process
 * with an unshared store.
 */
async function openIdle(
  group: ParticipantGroup,
  run: Run,
): Promise<Record<'shared' | 'plain', ParticipantProcess[]>> {
  const plain = [
    await startWithStore(group, {
      dataDir: join(run.dataDir, 'idle-plain'),
      shared: false,
      size: run.nodes,
    }),
  ];
  const shared: ParticipantProcess[] = [];
  while (shared.length <= idleJoiners) {
    shared.push(
      await startWithStore(group, {
        dataDir: join(run.dataDir, 'idle-shared'),
        shared: true,
        size: run.nodes,
      }),
    );
  }
  return { shared, plain };
}

/**
 * Starts measuring the combined CPU time of these processes. The returned function reports it in µs
 * per elapsed second.
 */
async function cpuMeter(all: readonly ParticipantProcess[]): Promise<() => Promise<number>> {
  const cpuMs = async (): Promise<number> =>
    sumOf(await Promise.all(all.map((one) => one.call('cpuMs'))));
  const [beforeMs, beganMs] = [await cpuMs(), systemClock.nowMs()];
  return async () => (1e6 * ((await cpuMs()) - beforeMs)) / (systemClock.nowMs() - beganMs);
}
