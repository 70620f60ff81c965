/**
 * Load on a cluster, in turn with the same load on the same store on one thread without consensus,
 * so that both meet the same machine in the same mood.
 *
 *     machine │ warm-up │ warm-up │ cluster  one │ cluster  one │ … │ read back, compare
 */
import type { Store } from '../src/api/store.js';
import { count, mebibytes, micros } from '../src/format/figures.js';
import { type Clients, clientHere, clientsOn, openLoadPool } from '../src/lab/load/clients.js';
import { verifyLoad } from '../src/lab/load/ledger.js';
import { writeKeys } from '../src/lab/load/load.js';
import { judge, type LoadVerdict } from '../src/lab/load/verdict.js';
import { Windows, type WindowsSummary } from '../src/lab/load/windows.js';
import { flag, invalidOption, optional, whole } from '../src/options/options.js';
import { setting } from '../src/options/setting.js';
import { createBaseline } from './harness/baseline.js';
import {
  type Benchmark,
  benchmark,
  type Context,
  latencyColumns,
  type Result,
} from './harness/benchmark.js';
import type { DiskFigures } from './harness/disk.js';
import * as settings from './harness/settings.js';
import { Subject } from './harness/subject.js';
import { measureRing, measureRoundTrip } from './mailbox.js';

export interface ThroughputOptions extends settings.Durability {
  readonly nodes: number;
  readonly outstanding: number;
  readonly valueBytes: number;
  readonly keys: number;
  readonly readRatio: number;
  readonly rate: number | undefined;
  readonly clients: number;
  readonly baseline: boolean;
  readonly seconds: number;
  readonly warmup: number | undefined;
}

export interface Throughput extends WindowsSummary {
  readonly baseline: Baseline | undefined;
  readonly machine: { readonly roundTripMicros: number; readonly ringMessagesPerSecond: number };
  readonly disk: DiskFigures | undefined;
  readonly verified: LoadVerdict;
  readonly elections: number;
}

/** The same load without consensus. `ratio` is the speed of the cluster divided by this one. */
interface Baseline extends Pick<WindowsSummary, 'opsPerSecond' | 'latencyMicros' | 'windows'> {
  readonly ratio: number;
}

const options = {
  nodes: settings.nodes,
  outstanding: settings.outstanding,
  valueBytes: settings.valueBytes,
  keys: settings.keys,
  readRatio: settings.readRatio,
  rate: setting(
    'calls a second, each timed from when it was made, or from 2 ms after it was due if that is ' +
      'earlier; by default each call follows an answer',
    optional(whole({ min: 1, max: 100_000_000 })),
  ),
  clients: setting(
    'clients that make the calls; several clients have a thread each',
    whole({ min: 1, max: 16, default: 1 }),
  ),
  baseline: setting('do not measure the store without consensus', flag(true)),
  ...settings.durability,
  seconds: settings.seconds,
  warmup: settings.warmup,
};

export const throughput: Benchmark = benchmark({
  name: 'throughput',
  question: 'How many operations a second, how late, and what does consensus cost?',
  method:
    'Puts load on a cluster in this process. In turn with it, measures the same store on one ' +
    'thread without consensus. `ratio` is the speed of the cluster divided by the speed of ' +
    'that store. `trips` is the median latency divided by the time that a message needs to ' +
    'another thread and back. `cores` is the CPU time of the whole process divided by the ' +
    'measured time.',
  options,
  examples: {
    '1,024 sets at a time': '',
    '64 sets at a time': '--outstanding 64',
    'one set at a time': '--outstanding 1',
    '1,024 gets at a time': '--read-ratio 1',
    'half gets, half sets': '--read-ratio 0.5',
    'sets from 2 threads': '--clients 2 --no-baseline',
    '100,000 sets a second': '--rate 100000 --no-baseline',
    'sets on 1 node': '--nodes 1 --no-baseline',
    'sets on 5 nodes': '--nodes 5 --no-baseline',
    '1,024 sets on disk': '--data-dir --no-baseline',
    '64 sets on disk': '--data-dir --no-baseline --outstanding 64',
    'one set on disk': '--data-dir --no-baseline --outstanding 1',
    'synced every 100 ms': '--data-dir --no-baseline --sync-policy interval',
    'never synced': '--data-dir --no-baseline --sync-policy none',
  },
  tiny: '--seconds 0.1 --keys 100',
  readsBack: true,
  run: measureThroughput,
  columns: [
    { head: 'operations/s', hasRange: true, of: ({ opsPerSecond }) => opsPerSecond },
    { head: 'ratio', digits: 2, of: ({ baseline }) => baseline?.ratio },
    ...latencyColumns,
    {
      head: 'trips',
      digits: 1,
      of: ({ latencyMicros, machine }) => latencyMicros.p50 / machine.roundTripMicros,
    },
    { head: 'cores', digits: 2, of: ({ cpuSeconds, seconds }) => cpuSeconds / seconds },
    { head: 'memory', show: mebibytes, of: ({ rssBytes }) => rssBytes },
    { head: 'elections', of: ({ elections }) => elections },
  ],
  drawings: [
    {
      ...{ name: 'throughput', title: 'Operations a second', scale: 'linear', show: count },
      marks: ({ opsPerSecond }) => ({ 'a second': opsPerSecond }),
    },
    {
      ...{ name: 'latency', title: 'How long an operation takes', scale: 'log', show: micros },
      marks: ({ latencyMicros: { p50, p99, p999 } }) => ({ p50, p99, 'p99.9': p999 }),
    },
  ],
});

export async function measureThroughput(
  { baseline, clients, nodes: size, ...load }: ThroughputOptions,
  context: Context,
): Promise<Throughput & Result> {
  const { outstanding, seconds, keys, valueBytes, readRatio } = load;
  if (outstanding < clients) {
    throw invalidOption(
      '--outstanding',
      `is '${outstanding}'`,
      'at least one call for each client',
    );
  }
  using subject = new Subject(load, context);
  context.tell(0, 'what threads and rings can do');
  const machineSeconds = Math.min(0.5, seconds / 4);
  const machine = {
    roundTripMicros: (await measureRoundTrip(machineSeconds, context.signal)).p50,
    ringMessagesPerSecond: await measureRing(machineSeconds, context.signal),
  };
  await using cluster = await subject.open({ size });
  await using pool = clients === 1 ? undefined : openLoadPool(clients);
  await using solo = baseline ? await createBaseline({ seed: context.seed }) : undefined;
  const { disk, signal } = subject;
  const inside = { ...context, signal };
  const from = (store: Store): Clients => clientHere(store, load, inside);
  const measured = new Windows(pool ? clientsOn(pool, cluster, load, inside) : from(cluster));
  const without = solo && new Windows(from(solo.client));
  if (readRatio > 0) {
    // A missing key would cost less to read.
    await writeKeys({ store: cluster, keys, valueBytes, calls: keys, signal });
    if (solo) await writeKeys({ store: solo.client, keys, valueBytes, calls: keys, signal });
  }
  await alternate(measured, without, { ...load, ...inside });
  context.tell(0.9, 'reading everything back');
  if (solo) await assertKept(solo.client, without?.ledgers ?? [], signal);
  const verified = await judge(cluster, measured.ledgers, signal);
  // Elections won, the first one included.
  const { elections } = await cluster.metrics();
  const summary = measured.summary();
  const beside = without && baselineOf(summary, without.summary());
  return { ...summary, baseline: beside, machine, disk, verified, elections };
}

/** Runs the windows of both in turn. */
async function alternate(
  measured: Windows,
  without: Windows | undefined,
  { tell, ...time }: Pick<ThroughputOptions, 'seconds' | 'warmup'> & Context,
): Promise<void> {
  const { seconds } = time;
  const warmupSeconds = settings.warmupOf(time);
  tell(0.1, 'warming up');
  await measured.warmUp(warmupSeconds);
  await without?.warmUp(warmupSeconds * baselineShare);
  const count = Math.max(1, Math.floor(seconds / windowSecondsMin));
  const windows = without === undefined ? 1 : Math.min(windowsMax, count);
  for (let at = 0; at < windows; at += 1) {
    const done = 0.3 + (0.6 * at) / windows;
    tell(done, 'measuring the cluster');
    await measured.measure(seconds / windows);
    if (without !== undefined) tell(done, 'measuring without consensus');
    await without?.measure((seconds / windows) * baselineShare);
  }
}

/** The windows without consensus are shorter: they only give the measure. */
const baselineShare = 0.5;
/** Alternating more often measures the change more than the thing. */
const windowSecondsMin = 2;
const windowsMax = 4;

/** A measure that loses writes is none. */
async function assertKept(
  store: Store,
  ledgers: Windows['ledgers'],
  signal: AbortSignal,
): Promise<void> {
  const { samples } = await verifyLoad(store, ledgers, signal);
  if (samples.length === 0) return;
  throw new Error(`the store without consensus has wrong values at ${samples.join(', ')}`);
}

function baselineOf(measured: WindowsSummary, without: WindowsSummary): Baseline {
  const { opsPerSecond, latencyMicros, windows } = without;
  const ratio = measured.opsPerSecond / Math.max(1, opsPerSecond);
  return { opsPerSecond, ratio, latencyMicros, windows };
}
