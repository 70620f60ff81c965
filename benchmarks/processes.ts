/**
 * `balsa bench processes` measures the cost of sharing one store between processes.
 *
 * With `shared: true`, the first process to open a data directory becomes the host and runs the
 * nodes. Later processes ("joiners") are its clients over a Unix socket. If the host dies, a joiner
 * becomes the new host, which the output calls a "takeover".
 *
 * This file defines the command and runs the four parts, which are in `processes/`. Each result is
 * divided by a reference from the same run.
 *
 * - `processes/server-calls.ts`: typical web server calls from a joiner, compared with Redis, and
 *   contention on one key.
 * - `processes/plain-calls.ts`: sets and gets from a joiner and from the host, compared with an
 *   unshared store, Redis and a bare socket.
 * - `processes/failovers.ts`: the time for a host failover and for opening a shared store, compared
 *   with opening an unshared one.
 * - `processes/idle.ts`: the CPU use of an idle shared store, compared with an unshared one.
 *
 * Every client runs in a participant, a child process that executes the methods of
 * `jobs/participant.ts` on request. The clients under comparison alternate in short time slices, so
 * that changes in machine speed affect them equally.
 */

import { count } from '../src/base/format/figures.ts';
import type { ValuesOf } from '../src/base/options/setting.ts';
import { type Benchmark, benchmark, type Context } from './harness/benchmark.ts';
import { ParticipantGroup } from './harness/participant-process.ts';
import { ratioColumns, ratioRowsOf } from './harness/ratio-row.ts';
import { Subject } from './harness/subject.ts';
import { counterLoad } from './jobs/counters.ts';
import { loadKeys, serverKeys } from './jobs/participant.ts';
import { recordTtlMs } from './jobs/safe-calls.ts';
import { echoBytes } from './jobs/targets.ts';
import { measureHostFailovers } from './processes/failovers.ts';
import { cpuMeter, idleJoiners, openIdle } from './processes/idle.ts';
import { measurePlainCalls } from './processes/plain-calls.ts';
import { options, rowsOf, sliceMs, smallKeys } from './processes/run.ts';
import { compareWithRedis, hotKey, safeOutstanding } from './processes/server-calls.ts';

export const processes: Benchmark = benchmark({
  name: 'processes',
  summary: 'measure a store that several processes share',
  question: 'What does sharing a store between processes cost, compared with Redis?',
  method: [
    '`ratio` is each result divided by a reference from the same run. Every client runs in ' +
      'its own process, and every store is on disk. The host is the process that runs the ' +
      'nodes of a shared store, and other processes join it as clients. A run takes a few ' +
      'minutes.',
    'The `in flight` rows model a web server that has joined the store. It sets and gets a ' +
      'shopping cart of ten items (stored as JSON in Redis) and increments counters, on ' +
      `${serverKeys} keys. It alternates with a Redis client in ${sliceMs.server} ms time ` +
      'slices.',
    `Each transaction reads and writes one of ${count(counterLoad.keys)} counters, as in ` +
      '`balsa bench transactions`. Redis uses `WATCH` and `MULTI` on a connection pool.',
    'The `once`, `expire` and `keepTtl` rows come from the same process, with ' +
      `${safeOutstanding} calls in flight. Each call with \`once\` has a new idempotency ` +
      `key, which is kept for ${recordTtlMs / 1_000} seconds. Redis implements such a call ` +
      'with one Lua script, and the others with `PEXPIRE` and `SET KEEPTTL`.',
    `In the rows with ${hotKey.processes} processes, the host and its clients all write ` +
      `the same key, each with ${hotKey.outstanding} calls in flight. Each transaction reads ` +
      'the key and adds 1, using `once`. These loads alternate with their references for ' +
      `${hotKey.rounds} rounds. The slowest and the fastest process are determined per ` +
      'round, and the results are medians.',
    'In the other throughput rows, gets are sequential and sets have 1,024 calls in ' +
      `flight, on ${count(loadKeys)} keys with 100-byte values. After a warm-up, the clients ` +
      `alternate in time slices of ${sliceMs.gets} ms for gets and ${sliceMs.sets} ms for ` +
      'sets, and each result is the median over its slices. At the end, every key must have ' +
      'its last written value. In the `bare round trip`, one Node.js process sends ' +
      `${echoBytes} bytes over a Unix socket and another echoes them.`,
    'Redis is accessed with ioredis over a Unix socket, and `pipelined` means ' +
      '`enableAutoPipelining`. Both stores sync each write before responding: Redis uses ' +
      "`appendfsync always`, and balsa uses `syncPolicy: 'always'`. Redis writes one copy, " +
      'while balsa writes one per node. The comparison requires redis-server, and ioredis in ' +
      'the working directory or in `NODE_PATH`.',
    "A `takeover` is a host failover, timed from the host's SIGKILL until a client's write " +
      'is acknowledged. An `opening` is timed from the `openStore` call until the first ' +
      'write is acknowledged. The two alternate on one data directory, always in the state ' +
      'in which a killed process left it, and no key may be missing afterwards. The results ' +
      'are medians. In the takeover with `--waiters` processes, each has a write pending, ' +
      'and the time runs until the last one is acknowledged.',
    'The idle stores are opened earlier in the run, and their CPU time is measured during ' +
      `the takeovers. For the shared store, it is the sum of the host and ${idleJoiners} ` +
      'client processes.',
  ].join('\n\n'),
  options,
  examples: { '3 nodes': '', '1 node': '--nodes 1 --only redis' },
  tiny: `--seconds 0.1 --keys ${smallKeys} --rounds 1 --waiters 2`,
  run: measure,
  rows: ratioRowsOf,
  columns: ratioColumns,
});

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
