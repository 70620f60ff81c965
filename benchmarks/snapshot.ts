/**
 * `balsa bench snapshot` measures how much taking a snapshot of a large state blocks a node and
 * delays its clients.
 *
 * The cluster receives writes at a fixed rate, with a log so short that snapshots are frequent.
 * Results are split into two periods: while a node is saving a snapshot (`saving`), and the rest of
 * the time (`otherwise`). For each, the benchmark reports the write latencies and the longest turn.
 * A turn is one iteration of a node's loop, during which the node cannot do anything else.
 */

import { ms, ratioText } from '../src/base/format/figures.ts';
import { optionError } from '../src/base/options/options.ts';
import type { ValuesOf } from '../src/base/options/setting.ts';
import { Prng } from '../src/base/prng.ts';
import { systemClock } from '../src/base/time/clock.ts';
import type { Cluster } from '../src/cluster/cluster.ts';
import {
  countLatency,
  emptyLatencies,
  type LatencyMicros,
  summarizeLatencies,
} from '../src/lab/load/latency.ts';
import { runLoad, writeKeys } from '../src/lab/load/load.ts';
import { verifyRun } from '../src/lab/load/verdict.ts';
import type { LongTurns, Save, TurnReport, TurnTimes } from '../src/replica/node/turn-meter.ts';
import { type Benchmark, benchmark, type Context, latencyColumns } from './harness/benchmark.ts';
import * as settings from './harness/settings.ts';
import { Subject } from './harness/subject.ts';

const options = {
  nodes: settings.nodes,
  keys: { ...settings.keys, default: 1_000_000 },
  valueBytes: settings.valueBytes,
  rate: settings.rate,
  seconds: { ...settings.seconds, default: 30 },
  ...settings.durability,
};

/** One row of the table: the results either during snapshots or outside them. */
interface PeriodRow extends TurnTimes {
  readonly name: string;
  readonly writes: number;
  readonly latencyMicros: LatencyMicros;
  readonly snapshots?: number;
  readonly ratio?: number;
  readonly snapshotMs?: number | undefined;
}

export const snapshot: Benchmark = benchmark({
  name: 'snapshot',
  summary: 'measure how snapshots affect write latency',
  question: 'How much does taking a snapshot of a large state delay writes?',
  method:
    'This benchmark writes at a steady rate to a cluster with many keys, whose nodes take ' +
    'snapshots automatically. The `saving` row covers the time during which any node is ' +
    'taking a snapshot, and `otherwise` covers the rest. `blocked` is the longest time that a ' +
    'node spent in one event-loop iteration, and `own` is the same without the time it waited ' +
    "for a CPU. `loop delay` is the p99 delay of a node's event loop. The percentiles are " +
    'write latencies, and `ratio` is their p99 during snapshots divided by their p99 the rest ' +
    'of the time.',
  options,
  examples: { 'in memory': '', 'on disk': '--data-dir' },
  tiny: '--keys 10 --value-bytes 100000 --rate 300 --seconds 1',
  readsBack: true,
  run,
  rows: ({
    saving,
    otherwise,
    snapshots,
    snapshotMs,
    ratio,
  }: Awaited<ReturnType<typeof run>>): readonly PeriodRow[] => [
    { name: 'saving', ...saving, snapshots, snapshotMs, ratio },
    { name: 'otherwise', ...otherwise },
  ],
  columns: [
    { head: 'period', of: ({ name }) => name },
    { head: 'snapshots', of: ({ snapshots }) => snapshots },
    { head: 'duration', show: ms, of: ({ snapshotMs }) => snapshotMs },
    { head: 'blocked', show: ms, hasRange: true, of: ({ longestMs }) => longestMs },
    { head: 'own', show: ms, of: ({ own }) => own?.longestMs },
    { head: 'loop delay', show: ms, of: ({ loopDelayMs }) => loopDelayMs.p99 },
    { head: 'writes', of: ({ writes }) => writes },
    ...latencyColumns,
    { head: 'ratio', show: ratioText, hasRange: true, of: ({ ratio }) => ratio },
  ],
});

/** A short log makes the nodes take snapshots often. */
const limits = { logBytesMax: 2 ** 27, checkpointBytes: 2 ** 20 };
const warmupSecondsMax = 2;

async function run(
  { nodes: size, rate, seconds, ...data }: ValuesOf<typeof options>,
  context: Context,
) {
  const { keys, valueBytes } = data;
  using subject = new Subject(data, context);
  await using cluster = await subject.open({ size, ...limits });
  const { signal, disk } = subject;
  const target = { store: cluster, keys, valueBytes, signal };
  context.reportProgress(0, 'writing the keys');
  const written = await writeKeys({ ...target, calls: keys });
  const steady = { ...target, rate, outstanding: 16_384, prng: new Prng(context.seed) };
  context.reportProgress(0.2, 'warming up');
  const warm = await runLoad({
    ...steady,
    loadId: 2,
    seconds: Math.min(seconds, warmupSecondsMax),
  });
  // Discard the turn statistics so far, so that the next reports cover only the measurement.
  await turnsOf(cluster);
  const beganMs = systemClock.nowMs();
  const calls: number[] = [];
  const { writeRecord, errors } = await runLoad({
    ...{ ...steady, loadId: 3, seconds },
    onDone: (startMs, endMs) => calls.push(startMs, endMs),
    onProgress: () => {
      const done = (systemClock.nowMs() - beganMs) / (1_000 * seconds);
      context.reportProgress(0.3 + 0.6 * Math.min(1, done), 'taking snapshots under load');
    },
  });
  signal.throwIfAborted();
  const reports = await turnsOf(cluster);
  const saved = reports.flatMap((report) => report.saved);
  const current = reports.flatMap(({ savingSinceMs }) =>
    savingSinceMs === undefined
      ? []
      : { beganMs: savingSinceMs, endedMs: Number.POSITIVE_INFINITY },
  );
  if (saved.length + current.length === 0) {
    throw optionError(
      '--seconds',
      `No node took a snapshot during the ${seconds} s measurement. Increase --seconds or ` +
        '--rate.',
    );
  }
  const writes = splitCalls(calls, [...saved, ...current]);
  const savingMs = sum(saved.map((one) => one.endedMs - one.beganMs));
  return {
    snapshots: saved.length,
    ratio: writes.saving.latencyMicros.p99 / Math.max(1, writes.otherwise.latencyMicros.p99),
    snapshotMs: saved.length === 0 ? undefined : savingMs / saved.length,
    saving: { ...mergeTurnTimes(reports.map(({ saving }) => saving)), ...writes.saving },
    otherwise: {
      ...mergeTurnTimes(reports.map(({ otherwise }) => otherwise)),
      ...writes.otherwise,
    },
    verified: await verifyRun(
      cluster,
      [written.writeRecord, warm.writeRecord, writeRecord],
      signal,
    ),
    elections: (await cluster.metrics()).elections,
    ...{ disk, errors },
  };
}

function turnsOf(cluster: Cluster): Promise<TurnReport[]> {
  return Promise.all(cluster.nodes.map((node) => cluster.turns(node)));
}

/**
 * Summarizes latencies separately for the calls that overlap a snapshot and for the others. `calls`
 * is a flat list of start and end times, two per call.
 */
function splitCalls(calls: readonly number[], saves: readonly Save[]) {
  const sides = [emptyLatencies(), emptyLatencies()] as const;
  let saving = 0;
  for (let at = 0; at < calls.length; at += 2) {
    const [startMs = 0, endMs = 0] = calls.slice(at, at + 2);
    const isDuring = saves.some((save) => startMs <= save.endedMs && endMs >= save.beganMs);
    countLatency(sides[isDuring ? 0 : 1], endMs - startMs);
    if (isDuring) saving += 1;
  }
  return {
    saving: { writes: saving, latencyMicros: summarizeLatencies([sides[0]]) },
    otherwise: { writes: calls.length / 2 - saving, latencyMicros: summarizeLatencies([sides[1]]) },
  };
}

/**
 * Merges the turn statistics of all nodes by adding the counts and taking the maximum of each
 * duration.
 */
function mergeTurnTimes(all: readonly TurnTimes[]): TurnTimes {
  const latest = (name: keyof TurnTimes['loopDelayMs']): number =>
    Math.max(...all.map(({ loopDelayMs }) => loopDelayMs[name]));
  const own = all.flatMap((times) => times.own ?? []);
  return {
    turns: sum(all.map(({ turns }) => turns)),
    ...longestOf(all),
    ...(own.length > 0 && { own: longestOf(own) }),
    loopDelayMs: { p99: latest('p99'), p999: latest('p999'), max: latest('max') },
  };
}

function longestOf(all: readonly LongTurns[]): LongTurns {
  return {
    longestMs: Math.max(...all.map(({ longestMs }) => longestMs)),
    longTurns: sum(all.map(({ longTurns }) => longTurns)),
  };
}

function sum(values: readonly number[]): number {
  return values.reduce((total, value) => total + value, 0);
}
