/** How much CPU an idle cluster uses. */

import { mebibytes, percent } from '../src/format/figures.js';
import { pause, stopwatch } from '../src/lab/measure/stopwatch.js';
import { type Benchmark, benchmark } from './harness/benchmark.js';
import * as settings from './harness/settings.js';
import { Subject } from './harness/subject.js';

/** Time until the nodes sleep. */
const calmMs = 2_000;

/** V8 tidies its memory once, some 8 s after the last work: 0.1 s of CPU that is no idle load. */
const seconds = { ...settings.seconds, default: 60 };

export const idle: Benchmark = benchmark({
  name: 'idle',
  question: 'How much CPU does an idle cluster use?',
  method:
    'Writes one key, waits two seconds, and measures the CPU time of the whole process from then ' +
    'on, as a share of one core. `memory` is the resident memory of the whole process at the end.',
  options: { nodes: settings.nodes, seconds, ...settings.durability },
  examples: { '3 nodes in memory': '' },
  tiny: '--seconds 0.1',
  run: async ({ nodes: size, seconds, ...data }, context) => {
    using subject = new Subject(data, context);
    await using cluster = await subject.open({ size });
    const { disk, signal } = subject;
    await cluster.set('key', 1);
    await pause(calmMs, signal);
    const elapsed = stopwatch();
    await pause(1_000 * seconds, signal);
    const { ms, cpuMs } = elapsed();
    return { cores: cpuMs / ms, rssBytes: process.memoryUsage.rss(), ...(disk && { disk }) };
  },
  columns: [
    { head: 'CPU', show: (cores) => percent(cores), hasRange: true, of: ({ cores }) => cores },
    { head: 'memory', show: mebibytes, of: ({ rssBytes }) => rssBytes },
  ],
});
