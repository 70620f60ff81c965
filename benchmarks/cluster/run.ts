/**
 * One run of a point, on a cluster of its own. The same load on the same store without consensus
 * takes turns with it, so that both meet the same machine in the same mood.
 *
 *     leader │ keys │ links │ warm-ups │ cluster  one │ cluster  one │ … │ heal, read back, compare
 */
import { Preloads } from '../../src/actor/supervisor/preloads.js';
import type { Store } from '../../src/api/store.js';
import { openClient } from '../../src/client/port.js';
import type { Cluster } from '../../src/cluster/cluster.js';
import type { ClusterOptions } from '../../src/cluster/options.js';
import { clientHere, clientsOn, openLoadPool } from '../../src/lab/load/clients.js';
import { verifyLoad } from '../../src/lab/load/ledger.js';
import { type LoadReport, writeKeys } from '../../src/lab/load/load.js';
import type { LoadSpec } from '../../src/lab/load/load-task.js';
import { judge, type LoadVerdict } from '../../src/lab/load/verdict.js';
import { sum, Windows, type WindowsSummary } from '../../src/lab/load/windows.js';
import { untilAborted } from '../../src/time/call-deadline.js';
import { createBaseline } from '../harness/baseline.js';
import type { Context } from '../harness/benchmark.js';
import type { DiskFigures } from '../harness/disk.js';
import { warmupOf } from '../harness/settings.js';
import { Subject } from '../harness/subject.js';
import { type Timeline, underFaults } from './fault-run.js';
import { linksOf } from './links.js';
import { type CpuUse, Meter, type Traffic } from './meter.js';
import type { Modules } from './modules.js';
import { electionTimeoutOf, hasNetwork, type Point } from './point.js';
import { type Bounds, boundsOf } from './theory.js';
import { bounded, tryWorkload } from './workload-checks.js';

export interface Throughput extends WindowsSummary {
  readonly baseline: Baseline | undefined;
  readonly machine: { readonly roundTripMicros: number; readonly ringMessagesPerSecond: number };
  readonly disk: DiskFigures | undefined;
  readonly verified: LoadVerdict;
  /** Elections won, the first one included. */
  readonly elections: number;
  /** Who led under load, the warm-up included. */
  readonly leaders: readonly string[];
  /** How often a leader stepped down under load. */
  readonly stepDowns: number;
  /** Absent without a network. */
  readonly boundMicros: Bounds | undefined;
  readonly traffic: Traffic;
  readonly cpu: CpuUse;
  /** Absent without faults. */
  readonly timeline: Timeline | undefined;
}

/** The same load without consensus. `ratio` is the speed of the cluster divided by this one. */
export interface Baseline
  extends Pick<WindowsSummary, 'opsPerSecond' | 'latencyMicros' | 'windows'> {
  readonly ratio: number;
}

interface RunContext extends Context, Pick<Modules, 'urls'>, Pick<Throughput, 'machine'> {}

/** The windows without consensus are shorter: they only give the measure. */
export const baselineShare = 0.5;
/** Alternating more often measures the change more than the thing. */
const windowSecondsMin = 2;
const windowsMax = 4;
/** Any warm-up starts the threads of the clients, which must run before the first fault. */
const startSeconds = 0.01;

export async function runPoint(point: Point, outer: RunContext): Promise<Throughput> {
  const { clients, keys, valueBytes, leader } = point;
  using subject = new Subject(point, outer);
  const { disk, signal } = subject;
  const context = { ...outer, signal };
  const { seed, machine, urls } = context;
  await using cluster = await subject.open(clusterOptionsOf(point, urls));
  const { requestTimeoutMs: timeoutMs } = cluster.options;
  const memoryReads = point.readMode === 'memory';
  const ports = { port: () => cluster.port({ memoryReads }) };
  const preloads = Preloads.ofThisThread();
  const loaders = urls.workload === undefined ? {} : preloads.only(preloads.loaders);
  await using pool = clients === 1 ? undefined : openLoadPool(clients, loaders);
  await using solo = point.baseline ? await createBaseline({ seed }) : undefined;
  await using asking = memoryReads ? undefined : await openClient(await ports.port());
  const store = asking ?? (urls.workload === undefined ? cluster : cluster.client);
  const load = loadOf(point, urls);
  const calls = pool ? clientsOn(pool, ports, load, context) : clientHere(store, load, context);
  const measured = new Windows(urls.workload === undefined ? calls : bounded(calls, timeoutMs));
  const without = solo && new Windows(clientHere(solo.client, load, context));
  if (urls.workload !== undefined) {
    await untilAborted(tryWorkload(urls.workload, { ...load, store, seed, timeoutMs }), signal);
  } else if (point.readRatio > 0) {
    // A missing key would cost less to read.
    await writeKeys({ store: cluster, keys, valueBytes, calls: keys, signal });
    if (solo) await writeKeys({ store: solo.client, keys, valueBytes, calls: keys, signal });
  }
  if (leader !== undefined) await cluster.transferLeadership(leader, { signal, timeoutMs });
  // Under a fault, the last calls of a load may wait for their timeout. Ctrl-C does not.
  const seen = await untilAborted(
    alternate({ cluster, measured, without }, point, context),
    signal,
  );
  context.tell(0.9, 'reading everything back');
  if (solo) await assertKept(solo.client, without?.ledgers ?? [], signal);
  const verified = await verify(cluster, measured, context);
  const { elections } = await cluster.metrics();
  const summary = measured.summary();
  const baseline = without && baselineOf(summary, without.summary());
  const boundMicros = hasNetwork(point) ? boundsOf(point, seen.leaders) : undefined;
  return { ...summary, baseline, machine, disk, verified, elections, boundMicros, ...seen };
}

function clusterOptionsOf(point: Point, { machine }: Modules['urls']): ClusterOptions {
  const { nodes: size, threads } = point;
  const minMs = electionTimeoutOf(point);
  return {
    size,
    electionTimeout: { minMs },
    // A call outlasts two elections.
    requestTimeoutMs: Math.max(5_000, 5 * minMs),
    ...(threads !== undefined && { threads }),
    ...(machine !== undefined && { stateMachine: new URL(machine) }),
  };
}

/** All of a point that its clients know. */
export function loadOf(
  { outstanding, rate, valueBytes, keys, zipf = 0, readRatio, readMode, fault }: Point,
  urls: Modules['urls'] = {},
): LoadSpec & Pick<Point, 'outstanding' | 'rate' | 'valueBytes' | 'readRatio'> {
  const isWeak = readMode === 'lease' || readMode === 'stale';
  return {
    ...{ outstanding, rate, valueBytes, keys, zipf, readRatio },
    readOptions: isWeak ? { consistency: readMode } : undefined,
    hasTimeline: fault !== undefined,
    workloadUrl: urls.workload,
  };
}

interface Contest {
  readonly cluster: Cluster;
  readonly measured: Windows;
  readonly without: Windows | undefined;
}

/** Installs the network, and runs the windows of both in turn. */
async function alternate(
  { cluster, measured, without }: Contest,
  point: Point,
  { tell, signal }: Context,
): Promise<Pick<Throughput, 'leaders' | 'stepDowns' | 'traffic' | 'cpu' | 'timeline'>> {
  const { seconds, fault, workload } = point;
  const leaders = new Set([await cluster.waitForLeader({ signal })]);
  const { currentTerm: firstTerm } = cluster.status();
  let [stepDowns, writes] = [0, 0];
  using _ = cluster.onAny((event) => {
    // The events of the transfer to the first leader may arrive only now.
    if (event.kind === 'leader-elected' && event.term > firstTerm) leaders.add(event.nodeId);
    if (event.kind === 'leader-stepped-down' && leaders.has(event.nodeId)) stepDowns += 1;
  });
  for (const link of linksOf(point)) cluster.link(link);
  tell(0.1, 'warming up');
  // The cluster comes last. After a pause, its timeline would begin with a peak.
  await without?.warmUp(warmupOf(point) * baselineShare);
  await measured.warmUp(Math.max(warmupOf(point), fault === undefined ? 0 : startSeconds));
  const count = Math.max(1, Math.floor(seconds / windowSecondsMin));
  const windows = without === undefined || fault !== undefined ? 1 : Math.min(windowsMax, count);
  const meter = new Meter(cluster);
  const measure = async (): Promise<readonly LoadReport[]> => {
    const reports = await meter.during(() => measured.measure(seconds / windows));
    writes += sum(reports.map((one) => (workload ? one.operations : one.ledger.acknowledged)));
    return reports;
  };
  let timeline: Timeline | undefined;
  for (let at = 0; at < windows; at += 1) {
    const done = 0.3 + (0.6 * at) / windows;
    tell(done, 'measuring the cluster');
    if (fault === undefined) await measure();
    else timeline = await underFaults(cluster, point, measure);
    if (without !== undefined) tell(done, 'measuring without consensus');
    await without?.measure((seconds / windows) * baselineShare);
  }
  const traffic = meter.traffic(writes);
  return { leaders: [...leaders], stepDowns, traffic, cpu: meter.cpu(), timeline };
}

/** On a sound network, so that a slow one neither delays nor fails the check. */
async function verify(
  cluster: Cluster,
  { ledgers }: Windows,
  context: RunContext,
): Promise<LoadVerdict> {
  const { signal, urls } = context;
  cluster.heal();
  // The corruption check stops a node that differs, and `judge` compares only those that run.
  const stopped = (): string[] =>
    cluster
      .status()
      .nodes.flatMap(({ id, failure }) => (failure ? `${id} has stopped: ${failure.message}` : []));
  const timeoutMs = 6 * cluster.options.requestTimeoutMs;
  if (stopped().length === 0) await cluster.waitForLeader({ signal, timeoutMs });
  const verdict = await judge(cluster, urls.workload === undefined ? ledgers : [], signal);
  const [problem] = stopped();
  return problem === undefined ? verdict : { ...verdict, digestsEqual: false, problem };
}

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

export function baselineOf(measured: WindowsSummary, without: Omit<Baseline, 'ratio'>): Baseline {
  const { opsPerSecond, latencyMicros, windows } = without;
  const ratio = measured.opsPerSecond / Math.max(1, opsPerSecond);
  return { opsPerSecond, ratio, latencyMicros, windows };
}
