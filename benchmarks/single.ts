/** How long a call takes if a program makes only one at a time. */

import { micros } from '../src/format/figures.js';
import { countLatency, emptyLatencies, summarizeLatencies } from '../src/lab/load/latency.js';
import { systemClock } from '../src/time/clock.js';
import { type Benchmark, benchmark } from './harness/benchmark.js';
import * as settings from './harness/settings.js';
import { Subject } from './harness/subject.js';
import { measureRoundTrip } from './mailbox.js';

/** Threads that the three nodes share. With 0 they run on the thread of the program. */
const threadCounts = [3, 1, 0];

export const single: Benchmark = benchmark({
  name: 'single',
  question: 'How long does a single write take, compared with a message to another thread?',
  method:
    'Sends a message to another thread and back, again and again: the round trip. Then writes ' +
    'one key again and again to three nodes in memory, one write after the other. `threads` is ' +
    'the number of threads that the nodes share; with 0 they run on the thread of the program.',
  options: { seconds: { ...settings.seconds, default: 2 } },
  examples: { '3 nodes in memory': '' },
  tiny: '--seconds 0.1',
  run: async ({ seconds }, context) => {
    const singles = [];
    for (const [at, threads] of threadCounts.entries()) {
      context.tell(at / threadCounts.length, `threads: ${threads}`);
      using subject = new Subject({}, context);
      const { p50: roundTripMicros } = await measureRoundTrip(seconds / 2, subject.signal);
      await using cluster = await subject.open({ threads });
      const latencies = emptyLatencies();
      const beganMs = systemClock.nowMs();
      for (let nowMs = beganMs; nowMs < beganMs + 2_000 * seconds; ) {
        subject.signal.throwIfAborted();
        await cluster.set('key', 1);
        const answeredMs = systemClock.nowMs();
        // The first half only warms up the compiler.
        if (nowMs > beganMs + 1_000 * seconds) countLatency(latencies, answeredMs - nowMs);
        nowMs = answeredMs;
      }
      const latencyMicros = summarizeLatencies([latencies]);
      const roundTrips = latencyMicros.p50 / roundTripMicros;
      singles.push({ threads, latencyMicros, roundTripMicros, roundTrips });
    }
    return { singles };
  },
  rows: ({ singles }) => singles,
  columns: [
    { head: 'threads', of: ({ threads }) => threads },
    { head: 'set, p50', show: micros, of: ({ latencyMicros }) => latencyMicros.p50 },
    { head: 'p99', show: micros, of: ({ latencyMicros }) => latencyMicros.p99 },
    { head: 'round trip', show: micros, of: ({ roundTripMicros }) => roundTripMicros },
    { head: 'set / round trip', digits: 2, hasRange: true, of: ({ roundTrips }) => roundTrips },
  ],
});
