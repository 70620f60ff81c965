/**
 * The part of `balsa bench processes` that measures plain sets and gets on a store that is shared
 * between processes. They are measured in the _host_, the process that runs the nodes, and in a
 * _joiner_, a process that reaches the host over a Unix socket.
 *
 * The references are an unshared store, Redis and a bare socket. The clients under comparison
 * alternate in short time slices, so that changes in machine speed affect them equally.
 */
import { join } from 'node:path';
import { ScratchDirectory } from '../../src/lab/measure/scratch-directory.ts';
import { type Contestants, interleavedMedians, type Speeds } from '../harness/interleaving.ts';
import { ParticipantGroup } from '../harness/participant-process.ts';
import { isRedisInstalled, startRedis } from '../harness/redis-server.ts';
import { type ProcessRow, type Run, rowsOf, sliceMs, startWithStore } from './run.ts';

/**
 * Measures plain sets and gets. `alone` compares a host without joiners with an unshared store.
 * `joined` compares a joiner with the host, pipelined Redis and a bare socket round trip.
 */
export async function measurePlainCalls(
  run: Run,
): Promise<Record<'joined' | 'alone', ProcessRow[]>> {
  const { dataDir, signal, reportProgress } = run;
  // Socket paths must be short, so they cannot be placed under `--data-dir`.
  using sockets = new ScratchDirectory();
  const redisPath = join(sockets.path, 'redis');
  const echoPath = join(sockets.path, 'echo');
  await using server = (await isRedisInstalled())
    ? await startRedis({ directory: dataDir, socket: redisPath }, signal)
    : undefined;
  await using group = new ParticipantGroup(signal);
  const shared = { dataDir: join(dataDir, 'shared'), shared: true, size: run.nodes };

  reportProgress(0.05, 'a shared store with a single process');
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
  const echo = await group.start();
  const bare = await group.start();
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
