/**
 * `balsa bench single` measures write latency when an application awaits each write before it makes
 * the next.
 *
 * A three-node cluster is measured in memory and on disk, with three different thread counts. Two
 * references put the latency in context: the round trip of a message to another thread, and the
 * "floor". The floor is a practical lower limit, measured on bare threads that only wake each other
 * and sync a file, as a leader and one follower must.
 */

import { micros } from '../src/base/format/figures.ts';
import { systemClock } from '../src/base/time/clock.ts';
import {
  countLatency,
  emptyLatencies,
  type LatencyMicros,
  summarizeLatencies,
} from '../src/lab/load/latency.ts';
import { type Benchmark, benchmark } from './harness/benchmark.ts';
import { LatencyFloor } from './harness/latency-floor.ts';
import * as settings from './harness/settings.ts';
import { Subject } from './harness/subject.ts';
import { measureRoundTrip } from './mailbox.ts';

/**
 * The numbers of worker threads that the three nodes share. With 0, the nodes run on the
 * application's thread.
 */
const threadCounts = [3, 1, 0];

interface Single {
  readonly threads: number;
  readonly latencyMicros: LatencyMicros;
  readonly roundTripMicros: number;
  readonly roundTrips: number;
  /** The median latency of the floor. Present only if each node has its own thread. */
  readonly floorMicros?: number;
}

export const single: Benchmark = benchmark({
  name: 'single',
  summary: 'measure the latency of a single write',
  question: 'How long does a single write take, compared with a message to another thread?',
  method:
    'This benchmark first measures the `round trip` time of a message to another thread. It ' +
    'then repeatedly writes one key to a three-node cluster, one write at a time, in memory ' +
    'and on disk. `threads` is the number of threads that the nodes share. With 0, they run ' +
    "on the application's thread. `floor` is a practical lower limit: the p50 of two bare " +
    'threads that only wake each other and, on disk, write and sync a record, as a leader and ' +
    'one follower must.',
  options: { seconds: { ...settings.seconds, default: 2 }, dataDir: settings.dataDir },
  examples: { '3 nodes': '' },
  tiny: '--seconds 0.1',
  run: async ({ seconds, dataDir }, context) => {
    // Created first, so that an unusable directory is rejected before anything is measured.
    using probe = new Subject({ dataDir }, context);
    const places = [{}, { dataDir }];
    const rows: Single[] = [];
    for (const place of places) {
      for (const threads of threadCounts) {
        context.reportProgress(
          rows.length / (places.length * threadCounts.length),
          `threads: ${threads}`,
        );
        using subject = new Subject(place, context);
        const row = await measure(subject, { threads, seconds });
        rows.push(threads < 3 ? row : { ...row, floorMicros: await floorOf(subject, seconds) });
      }
    }
    const singlesOnDisk = rows.splice(threadCounts.length);
    return { singles: rows, singlesOnDisk, disk: probe.disk };
  },
  rows: ({ singles, singlesOnDisk }) => [
    ...singles.map((row) => ({ ...row, place: 'in memory' })),
    ...singlesOnDisk.map((row) => ({ ...row, place: 'on disk' })),
  ],
  columns: [
    { head: 'data', of: ({ place }) => place },
    { head: 'threads', of: ({ threads }) => threads },
    {
      head: 'set, p50',
      show: micros,
      hasRange: true,
      of: ({ latencyMicros }) => latencyMicros.p50,
    },
    { head: 'p99', show: micros, of: ({ latencyMicros }) => latencyMicros.p99 },
    { head: 'floor', show: micros, of: ({ floorMicros }) => floorMicros },
    { head: 'round trip', show: micros, of: ({ roundTripMicros }) => roundTripMicros },
    { head: 'set / round trip', digits: 2, hasRange: true, of: ({ roundTrips }) => roundTrips },
  ],
});

async function measure(
  subject: Subject,
  { threads, seconds }: { readonly threads: number; readonly seconds: number },
): Promise<Single> {
  const { p50: roundTripMicros } = await measureRoundTrip(seconds / 2, subject.signal);
  await using cluster = await subject.open({ threads });
  const latencyMicros = await timeWrites(() => cluster.set('key', 1), seconds, subject.signal);
  const roundTrips = latencyMicros.p50 / roundTripMicros;
  return { threads, latencyMicros, roundTripMicros, roundTrips };
}

/** Returns the median latency of a write on bare threads, in µs. */
async function floorOf({ path, signal }: Subject, seconds: number): Promise<number> {
  await using floor = new LatencyFloor(path);
  // The first write is not timed, because it has to wait for the threads to start.
  await floor.write();
  return (await timeWrites(() => floor.write(), seconds / 2, signal)).p50;
}

/** Calls `write` sequentially for twice `seconds`, and returns the latencies of the second half. */
async function timeWrites(
  write: () => Promise<unknown>,
  seconds: number,
  signal: AbortSignal,
): Promise<LatencyMicros> {
  const latencies = emptyLatencies();
  const countFromMs = systemClock.nowMs() + 1_000 * seconds;
  for (let isDone = false; !isDone;) {
    signal.throwIfAborted();
    const beganMs = systemClock.nowMs();
    await write();
    const respondedMs = systemClock.nowMs();
    // The first half only warms up the JIT compiler.
    if (respondedMs > countFromMs) countLatency(latencies, respondedMs - beganMs);
    isDone = respondedMs > countFromMs + 1_000 * seconds;
  }
  return summarizeLatencies([latencies]);
}
