/**
 * `balsa bench idle` measures the CPU use of a cluster when it is idle and under a light write
 * load.
 *
 * The idle cluster runs in this process. The light loads run on disk in fresh processes, and also
 * against etcd and Redis if they are installed. CPU use is reported in `cores`: CPU time divided by
 * elapsed time.
 */

import { mebibytes, percent } from '../src/base/format/figures.ts';
import { ScratchDirectory } from '../src/lab/measure/scratch-directory.ts';
import { pause, stopwatch } from '../src/lab/measure/stopwatch.ts';
import { type Benchmark, benchmark, type Context } from './harness/benchmark.ts';
import { runJob } from './harness/job-process.ts';
import { coresOfEtcd, coresOfRedis, type Place } from './harness/light-load-peers.ts';
import * as settings from './harness/settings.ts';
import { Subject } from './harness/subject.ts';
import type { LightLoad } from './jobs/light-load.ts';

/** How long to wait after the last write so that the idle nodes go to sleep. */
const settleMs = 2_000;

/**
 * The default is long because V8 runs a one-time memory cleanup about 8 s after the last work. That
 * costs 0.1 s of CPU, which is not part of the steady idle load.
 */
const seconds = { ...settings.seconds, default: 60 };

/** The light loads, in writes per second. */
const rates = [5, 50];
const loadSecondsMax = 20;

interface Setup extends settings.Durability {
  readonly nodes: number;
  readonly seconds: number;
}

interface Row {
  readonly store: string;
  readonly nodes: number;
  readonly rate: number;
  readonly cores: number;
  readonly rssBytes?: number;
}

export const idle: Benchmark = benchmark({
  name: 'idle',
  summary: 'measure CPU use when idle and under light load',
  question: 'How much CPU does a cluster use when idle and under a light load?',
  method: [
    'This benchmark writes one key, waits two seconds, and then measures the CPU use of the ' +
      'whole process, as a percentage of one core. `memory` is the resident memory of the ' +
      'process at the end.',
    'Each store then receives 5 and 50 writes per second, on disk and in fresh processes. ' +
      'Each rate is measured for at most 20 s, after a warm-up of half the measured time. ' +
      'The results for balsa include the client, while those for the other stores do not. ' +
      'The etcd rows require Linux and `etcd`. The Redis rows require `redis-server` and the ' +
      'ioredis package, and use `appendfsync always`.',
  ].join('\n\n'),
  options: { nodes: settings.nodes, seconds, ...settings.durability },
  examples: { '3 nodes': '' },
  tiny: '--seconds 0.1 --nodes 1',
  run: async (setup, context) => {
    const rest = await measureIdle(setup, context);
    return { ...rest, size: setup.nodes, loads: await measureLightLoads(setup, context) };
  },
  rows: ({ size, cores, rssBytes, loads }): Row[] => [
    { store: 'balsa', nodes: size, rate: 0, cores, rssBytes },
    ...loads,
  ],
  columns: [
    { head: 'store', of: ({ store }) => store },
    { head: 'nodes', of: ({ nodes }) => nodes },
    { head: 'writes/s', of: ({ rate }) => rate },
    { head: 'CPU', show: (cores) => percent(cores), hasRange: true, of: ({ cores }) => cores },
    { head: 'memory', show: mebibytes, of: ({ rssBytes }) => rssBytes },
  ],
});

async function measureIdle({ nodes: size, seconds, ...data }: Setup, context: Context) {
  using subject = new Subject(data, context);
  await using cluster = await subject.open({ size });
  const { disk, signal } = subject;
  await cluster.set('key', 1);
  await pause(settleMs, signal);
  const elapsed = stopwatch();
  await pause(1_000 * seconds, signal);
  const { ms, cpuMs } = elapsed();
  return { cores: cpuMs / ms, rssBytes: process.memoryUsage.rss(), ...(disk && { disk }) };
}

/** Measures each store at each write rate. Stores that are not available get no row. */
async function measureLightLoads(
  setup: Setup,
  { signal, reportProgress }: Context,
): Promise<Row[]> {
  const { syncPolicy } = setup;
  const ofBalsa = (load: LightLoad, { size, directory: dataDir }: Place): Promise<number> =>
    runJob('lightLoad', { ...load, size, dataDir, ...(syncPolicy && { syncPolicy }) }, { signal });
  const stores = [
    ...Array.from(new Set([setup.nodes, 1]), (nodes) => ({ store: 'balsa', nodes, run: ofBalsa })),
    { store: 'etcd', nodes: setup.nodes, run: coresOfEtcd },
    { store: 'Redis', nodes: 1, run: coresOfRedis },
  ];
  const cases = rates.flatMap((rate) => stores.map((store) => ({ ...store, rate })));
  const rows: Row[] = [];
  for (const [at, { run, ...row }] of cases.entries()) {
    reportProgress(at / cases.length, `${row.store}, ${row.rate} writes per second`);
    using directory = new ScratchDirectory(setup.dataDir);
    const load = { rate: row.rate, seconds: Math.min(setup.seconds, loadSecondsMax) };
    const cores = await run(load, { size: row.nodes, directory: directory.path, signal });
    if (cores !== undefined) rows.push({ ...row, cores });
  }
  return rows;
}
