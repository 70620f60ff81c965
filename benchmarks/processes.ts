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

import { count } from '../src/base/format/figures.js';
import type { ValuesOf } from '../src/base/options/setting.js';
import { type Benchmark, benchmark, type Context } from './harness/benchmark.js';
import { ParticipantGroup } from './harness/participant-process.js';
import { ratioColumns, ratioRowsOf } from './harness/ratio-row.js';
import { Subject } from './harness/subject.js';
import { counterLoad } from './jobs/counters.js';
import { loadKeys, serverKeys } from './jobs/participant.js';
import { recordTtlMs } from './jobs/safe-calls.js';
import { echoBytes } from './jobs/targets.js';
import { measureHostFailovers } from './processes/failovers.js';
import { cpuMeter, idleJoiners, openIdle } from './processes/idle.js';
import { measurePlainCalls } from './processes/plain-calls.js';
import { options, rowsOf, sliceMs, smallKeys } from './processes/run.js';
import { compareWithRedis, hotKey, safeOutstanding } from './processes/server-calls.js';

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
