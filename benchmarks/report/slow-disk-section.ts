/**
 * The section of docs/benchmarks.md that shows the latency of writes on a slow disk, next to its
 * theoretical minimum. It runs the throughput benchmark as a parameter sweep in virtual time.
 */
import { micros, ratioText } from '../../src/base/format/figures.ts';
import type { Figures } from '../cluster/sweep.ts';
import { benchmark, type Result } from '../harness/benchmark.ts';
import { throughput } from '../throughput.ts';
import { type Section, withFixedSize } from './section.ts';

/** One element of `points` in the JSON output of the sweep. */
type SweptPoint = Figures & { readonly config: Record<'syncMs' | 'delayMs' | 'rate', number> };

export const slowDisk: Section = withFixedSize({
  ...benchmark<object, Result, SweptPoint>({
    ...throughput,
    question: 'How does a slow disk affect the latency of writes?',
    method: [
      'Writes arrive at a steady rate, and every sync and every message between the three nodes ' +
        'takes a fixed time. The run uses virtual time, so it does not depend on the machine ' +
        'and includes no CPU time.',
      '`bound` is the theoretical minimum latency, which is one sync and one round trip. Under ' +
        'load, a write also waits for the sync that is in progress when it arrives, which adds ' +
        'at least half a sync on average.',
    ].join('\n\n'),
    examples: {
      '3 nodes': '--virtual-time --seed 1 --sync-ms 2,10 --delay-ms 0.25,1,10 --rate 20,1000',
    },
    tiny: '--seconds 0.1 --runs 1',
    rows: (result) => result['points'] as SweptPoint[],
    columns: [
      { head: 'sync', of: ({ config }) => `${config.syncMs} ms` },
      { head: 'delay', of: ({ config }) => `${config.delayMs} ms` },
      { head: 'writes/s', of: ({ config }) => config.rate },
      { head: 'bound', show: micros, of: ({ boundMicros }) => boundMicros?.write },
      { head: 'p50', show: micros, of: ({ latencyMicros }) => latencyMicros.p50 },
      { head: 'p99', show: micros, of: ({ latencyMicros }) => latencyMicros.p99 },
      {
        head: 'p50 / bound',
        show: ratioText,
        of: ({ latencyMicros, boundMicros }) =>
          boundMicros && latencyMicros.p50 / boundMicros.write,
      },
    ],
  }),
  isSteady: true,
});
