/**
 * `balsa bench etcd` compares the throughput and latency of durable writes on an on-disk balsa
 * cluster and on a real etcd cluster of the same size.
 *
 * Both clusters stay up for the whole run and get the same number of concurrent writes
 * (`outstanding`). Because disk speed varies over time, they are measured in short alternating
 * windows. The steps are:
 *
 * 1. Measure the disk by itself.
 * 2. For each concurrency level, warm up both clusters, and then alternate: balsa, etcd, balsa,
 *    etcd, and so on.
 * 3. Verify that both clusters performed the writes that they acknowledged.
 */

import { spreadOf } from '../src/base/format/spread.ts';
import type { ValuesOf } from '../src/base/options/setting.ts';
import { loadGrpc } from '../src/etcd/connection/grpc.ts';
import { clientOnThisThread } from '../src/lab/load/clients.ts';
import { verifyRun } from '../src/lab/load/verdict.ts';
import { Windows } from '../src/lab/load/windows.ts';
import type { WriteRecord } from '../src/lab/load/write-record.ts';
import { pause } from '../src/lab/measure/stopwatch.ts';
import {
  type Benchmark,
  benchmark,
  type Context,
  latencyColumns,
  type Result,
} from './harness/benchmark.ts';
import { cpuSecondsOf, openEtcdLoad } from './harness/etcd/etcd-load.ts';
import { EtcdMembers, etcdVersion } from './harness/etcd/etcd-members.ts';
import { h2loadVersion } from './harness/etcd/h2load.ts';
import * as settings from './harness/settings.ts';
import { Subject } from './harness/subject.ts';

interface Comparison extends Result {
  readonly cases: readonly Case[];
}

/**
 * The results of balsa and etcd at one concurrency level. The ratios are balsa's value divided by
 * etcd's.
 */
interface Case {
  readonly outstanding: number;
  readonly balsa: Figures;
  readonly etcd: Figures;
  readonly ratio?: number;
  readonly p99Ratio?: number;
}

const options = {
  nodes: { ...settings.nodes, help: 'number of balsa nodes and of etcd members' },
  outstanding: {
    help: 'numbers of concurrent writes to measure',
    ...settings.listOf(settings.outstanding),
    default: [64, 1_024],
  },
  valueBytes: settings.valueBytes,
  keys: { ...settings.keys, help: 'number of keys to write (h2load writes only one)' },
  dataDir: { ...settings.dataDir, isBare: true },
  seconds: { ...settings.seconds, help: 'seconds to measure each store, per --outstanding value' },
  warmup: settings.warmup,
};

export const etcd: Benchmark = benchmark({
  name: 'etcd',
  summary: 'compare durable writes with etcd',
  question: 'How fast is balsa on disk, compared with etcd?',
  method:
    'This benchmark measures durable sets on balsa and on a real etcd cluster of the same ' +
    'size. The two are measured alternately on the same disk. balsa receives its load from ' +
    'one Node.js thread. etcd receives its load from `h2load`, which is written in C and uses ' +
    'little CPU, or from Node.js through `@grpc/grpc-js` if `h2load` is not installed. ' +
    "`ratio` is balsa's throughput divided by etcd's, and `p99 ratio` is the same for the p99 " +
    'latency. See docs/etcd/comparison.md for how the two differ. The benchmark is skipped if ' +
    'etcd is not installed.',
  options,
  examples: { 'durable sets': '' },
  tiny: '--seconds 0.1 --keys 100 --outstanding 16',
  readsBack: true,
  run,
  rows: ({ cases }: Comparison) =>
    cases.flatMap(({ outstanding, balsa, etcd: theirs, ...ratios }) => [
      { outstanding, store: 'balsa', ...balsa },
      { outstanding, store: 'etcd', ...theirs, ...ratios },
    ]),
  columns: [
    { head: 'outstanding', of: ({ outstanding }) => outstanding },
    { head: 'store', of: ({ store }) => store },
    { head: 'sets/s', hasRange: true, of: ({ writesPerSecond }) => writesPerSecond.median },
    ...latencyColumns,
    { head: 'ratio', digits: 1, hasRange: true, of: ({ ratio }) => ratio },
    { head: 'p99 ratio', digits: 3, of: ({ p99Ratio }) => p99Ratio },
  ],
});

const rounds = 5;
/** The pause before each window, which lets the other cluster finish its remaining work. */
const restMs = 250;

async function run(
  { nodes: size, dataDir, outstanding: cases, ...load }: ValuesOf<typeof options>,
  context: Context,
): Promise<Comparison> {
  const version = await etcdVersion();
  const generator = await h2loadVersion();
  if (version === undefined)
    return skipped('etcd', 'On Debian, run "apt-get install etcd-server".');
  if (generator === undefined && (await loadGrpc().catch(() => undefined)) === undefined) {
    return skipped(
      'h2load',
      'Run "apt-get install nghttp2-client" on Debian, or use a Node.js client instead with ' +
        '"npm install @grpc/grpc-js".',
    );
  }
  using subject = new Subject({ dataDir, syncPolicy: 'always' }, context);
  await using cluster = await subject.open({ size });
  const { path: directory } = subject;
  await using members = await EtcdMembers.start({ size, directory, signal: subject.signal });
  const signal = AbortSignal.any([subject.signal, members.signal]);
  const loadContext = { seed: context.seed, signal };
  await using theirs = await openEtcdLoad(members, { ...loadContext, directory, generator });
  const writeRecords: Record<'balsa' | 'etcd', WriteRecord[]> = { balsa: [], etcd: [] };
  const measured: Case[] = [];
  for (const outstanding of cases) {
    const reportProgress = (round: number, what: string): void => {
      const done = (measured.length + round / rounds) / cases.length;
      context.reportProgress(done, `${what}, ${outstanding} outstanding`);
    };
    const { keys, valueBytes } = load;
    const writes = { keys, valueBytes, outstanding };
    const turns = {
      balsa: new Windows(
        clientOnThisThread(cluster, writes, loadContext, writeRecords.balsa.length + 1),
      ),
      etcd: new Windows(theirs.clients(writes, writeRecords.etcd.length + 1)),
    };
    reportProgress(0, 'warming up');
    for (const windows of Object.values(turns)) await windows.warmUp(settings.warmupOf(load));
    let memberSeconds = 0;
    for (let round = 0; round < rounds; round += 1) {
      for (const [name, windows] of Object.entries(turns)) {
        reportProgress(round, `measuring ${name}`);
        await pause(restMs, signal);
        const before = cpuSecondsOf(members);
        await windows.measure(load.seconds / rounds);
        if (name === 'etcd') memberSeconds += cpuSecondsOf(members) - before;
      }
    }
    writeRecords.balsa.push(...turns.balsa.writeRecords);
    writeRecords.etcd.push(...turns.etcd.writeRecords);
    const figures = figuresOf(turns.etcd, memberSeconds);
    const ratios = ratiosOf(figuresOf(turns.balsa), figures);
    measured.push({ outstanding, balsa: figuresOf(turns.balsa), etcd: figures, ...ratios });
  }
  context.reportProgress(1, 'verifying the writes');
  const ours = await verifyRun(cluster, writeRecords.balsa, signal);
  const found = await theirs.verifyRun(writeRecords.etcd);
  const { acknowledged, done, problem } = found;
  const verified = { ...ours, ...(problem !== undefined && { problem }), balsa: ours, etcd: found };
  return {
    ...{ cases: measured, verified, rounds, disk: subject.disk },
    etcd: { version, generator: generator ?? '@grpc/grpc-js', acknowledged, done },
  };
}

function skipped(program: string, advice: string): Comparison {
  return { skipped: `${program} is not installed. ${advice}`, cases: [] };
}

type Figures = ReturnType<typeof figuresOf>;

/**
 * Summarizes the measurement windows of one cluster. `cores` is this process's CPU time divided by
 * the elapsed time, and `memberCores` is the same for the etcd processes.
 */
function figuresOf(windows: Windows, memberSeconds = Number.NaN) {
  const { windows: speeds, latencyMicros, errors, cpuSeconds, seconds } = windows.summary();
  return {
    ...{ writesPerSecond: spreadOf(speeds), latencyMicros, errors, cores: cpuSeconds / seconds },
    ...(Number.isFinite(memberSeconds) && { memberCores: memberSeconds / seconds }),
  };
}

/**
 * Divides balsa's throughput and p99 latency by etcd's. The ratios are omitted if etcd completed no
 * writes.
 */
function ratiosOf(balsa: Figures, theirs: Figures): Pick<Case, 'ratio' | 'p99Ratio'> {
  const speed = theirs.writesPerSecond.median;
  const { p99 } = theirs.latencyMicros;
  return {
    ...(speed > 0 ? { ratio: balsa.writesPerSecond.median / speed } : {}),
    ...(p99 > 0 ? { p99Ratio: balsa.latencyMicros.p99 / p99 } : {}),
  };
}
