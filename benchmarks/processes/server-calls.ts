/**
 * The part of `balsa bench processes` that compares the typical calls of a web server with Redis,
 * and measures contention when several processes write one key.
 *
 * The store is shared between processes. The _host_ runs the nodes, and the calls come from a
 * _joiner_, a process that reaches the host over a Unix socket. The joiner and the Redis client
 * alternate in short time slices, so that changes in machine speed affect them equally.
 */
import { join } from 'node:path';
import { count } from '../../src/base/format/figures.ts';
import { spreadOf } from '../../src/base/format/spread.ts';
import { ScratchDirectory } from '../../src/lab/measure/scratch-directory.ts';
import { interleavedMedians } from '../harness/interleaving.ts';
import { ParticipantGroup, type ParticipantProcess } from '../harness/participant-process.ts';
import { withReference } from '../harness/ratio-row.ts';
import { isRedisInstalled, startRedis } from '../harness/redis-server.ts';
import { counterLoad } from '../jobs/counters.ts';
import { type SafeLoad, serverKeys } from '../jobs/participant.ts';
import type { SafeKind } from '../jobs/safe-calls.ts';
import { type ProcessRow, type Run, rowsOf, sliceMs, startWithStore, sumOf } from './run.ts';

const serverLoads = [1, 16, 64, 1_024];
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
export const safeOutstanding = 32;
export const hotKey = { processes: 4, outstanding: 8, rounds: 5 } as const;

/**
 * Compares a joiner with a Redis client. `served` has the rows for sets, increments, gets and
 * transactions. `safe` has those for idempotent and TTL-related writes, and for contention on one
 * key.
 */
export async function compareWithRedis(run: Run): Promise<Record<'served' | 'safe', ProcessRow[]>> {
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
  const { joiner, redis } = pair;
  const { keys, outstanding } = counterLoad;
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
    const rounds: number[][] = [];
    const references: number[] = [];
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
