/**
 * The individual measurements ("parts") of `balsa bench ratios`, such as memory, disk usage, call
 * latency and failover time.
 *
 * Each part returns rows that pair a measured figure with a reference from the same run, for
 * example peak memory with the size of the data, or this build with another one (`--against`). The
 * benchmark reports their ratio. Every measurement runs as a job in a fresh process
 * (`job-process.ts`).
 */

import { count } from '../../src/base/format/figures.ts';
import { spreadOf } from '../../src/base/format/spread.ts';
import type { LatencyMicros } from '../../src/lab/load/latency.ts';
import { ScratchDirectory } from '../../src/lab/measure/scratch-directory.ts';
import type { CallName } from '../jobs/calls.ts';
import { dataBytesOf } from '../jobs/keys.ts';
import type { Context } from './benchmark.ts';
import { directoryBytes } from './disk.ts';
import { runJob } from './job-process.ts';
import type { OtherBuild } from './other-build.ts';
import type { Figure } from './ratio-row.ts';

/** One row of the table, before its ratio is computed. */
interface Ratio extends Figure {
  /**
   * The divisor of the figure, in the same unit. `undefined` if the row compares builds and no
   * other build was given.
   */
  readonly reference: { readonly what: string; readonly figure: number } | undefined;
}

interface Run
  extends Context,
    Readonly<Record<'nodes' | 'keys' | 'rate' | 'seconds' | 'rounds', number>> {
  readonly dataDir: string;
  readonly other: OtherBuild | undefined;
}

export const smallKeys = 10_000;
export const passes = 3;

/** The parts, by name. */
export const parts: Readonly<Record<string, (run: Run) => Promise<Ratio[]>>> = {
  memory,
  disk,
  calls,
  machine,
  warmup,
  tail,
  speed,
  failover,
  opening,
};

async function memory({ nodes, keys, dataDir, signal, reportProgress }: Run): Promise<Ratio[]> {
  using directory = new ScratchDirectory(dataDir);
  const places = { 'in memory': {}, 'on disk': { dataDir: directory.path } };
  const reference = { what: 'the data', figure: dataBytesOf(keys) };
  const rows: Ratio[] = [];
  for (const [where, place] of Object.entries(places)) {
    reportProgress(rows.length / 2, where);
    const figure = await runJob('write', { nodes, keys, passes, ...place }, { signal });
    const what = `peak memory, ${count(keys)} keys ${where}`;
    rows.push({ what, unit: 'bytes', figure, reference });
  }
  return rows;
}

async function disk({ nodes, keys, dataDir, signal, reportProgress }: Run): Promise<Ratio[]> {
  using one = new ScratchDirectory(dataDir);
  using many = new ScratchDirectory(dataDir);
  const rowOf = (
    what: string,
    { path }: ScratchDirectory,
    reference: Ratio['reference'],
  ): Ratio => {
    return {
      what: `disk, closed: ${what}`,
      unit: 'bytes',
      figure: directoryBytes(path),
      reference,
    };
  };
  const [writes, valueBytes] = [Math.ceil(keys / 50), 1_000];
  reportProgress(0, 'one key');
  await runJob('churn', { nodes, writes, valueBytes, dataDir: one.path }, { signal });
  const written = { what: 'what was written', figure: writes * valueBytes };
  const rows = [rowOf(`one key after ${count(writes)} writes of 1 kB`, one, written)];
  reportProgress(0.2, `${count(keys)} keys`);
  const input = { nodes, keys, dataDir: many.path };
  await runJob('write', { ...input, passes: 1 }, { signal });
  const copies = { what: 'the data on each node', figure: nodes * dataBytesOf(keys) };
  rows.push(rowOf(`${count(keys)} keys`, many, copies));
  reportProgress(0.7, 'deleting the keys');
  await runJob('empty', input, { signal });
  return [...rows, rowOf('the same store, emptied', many, copies)];
}

/**
 * Measures a new cluster's throughput in consecutive time slices of one second, or less in a
 * shorter run. Resolves to a function that gives the mean of the slice `first` and the next one.
 */
async function earlyThroughput(
  { nodes, seconds, signal }: Run,
  load: { readonly outstanding: number; readonly slices: number },
  build?: OtherBuild,
): Promise<(first: number) => number> {
  const input = { ...load, nodes, keys: smallKeys, sliceMs: 1_000 * Math.min(1, seconds) };
  const speeds = await runJob('firstSlices', input, { signal, entry: build?.entry });
  return (first) => ((speeds[first] ?? 0) + (speeds[first + 1] ?? 0)) / 2;
}

async function warmup(run: Run): Promise<Ratio[]> {
  const rows: Ratio[] = [];
  for (const outstanding of [1, 64]) {
    run.reportProgress(rows.length / 2, `${outstanding} outstanding`);
    const speedFrom = await earlyThroughput(run, { outstanding, slices: 8 });
    rows.push({
      what: `sets a second in seconds 1 and 2, ${outstanding} outstanding`,
      ...{ unit: 'perSecond', figure: speedFrom(0) },
      reference: { what: 'in seconds 7 and 8', figure: speedFrom(6) },
    });
  }
  return rows;
}

const callTexts: Readonly<Record<CallName, string>> = {
  get: 'a plain get',
  getWithTimeout: 'get with timeoutMs',
  getWithSignal: 'get with signal',
  getMany: 'getMany of 2 keys',
  set: 'a set',
  entries: 'entries of 10 keys',
  transaction: 'transaction that reads and writes a key',
  lock: 'a free lock, taken and released',
  sets: '1,000 sets at once',
  setMany: 'setMany of 1,000 keys',
  keyedSet: 'a set with once',
  keyedSubmit: 'submit with once',
  keyedSets: '1,000 sets with once',
  keyedSubmits: '1,000 submits with once',
};

/** Each call to measure, paired with the simpler call that serves as its reference. */
const callPairs: readonly (readonly [CallName, CallName])[] = [
  ['getWithTimeout', 'get'],
  ['getWithSignal', 'get'],
  ['getMany', 'get'],
  ['entries', 'set'],
  ['transaction', 'set'],
  ['lock', 'set'],
  ['setMany', 'sets'],
  ['keyedSubmit', 'keyedSet'],
  ['keyedSubmits', 'keyedSets'],
];

async function calls({ nodes, seconds, seed, signal, reportProgress }: Run): Promise<Ratio[]> {
  reportProgress(0, 'measuring');
  const all = Object.keys(callTexts) as CallName[];
  const times = {} as Record<CallName, number>;
  // The idempotency records that `once` leaves would slow down other calls, so each pair that uses
  // `once` gets its own cluster.
  const keyed = callPairs.filter(([name]) => name.startsWith('keyed'));
  for (const names of [all.filter((name) => !keyed.flat().includes(name)), ...keyed]) {
    const input = { names, nodes, keys: smallKeys, seconds, seed };
    Object.assign(times, (await runJob('calls', input, { signal })).micros);
  }
  return callPairs.map(([call, plain]) => ({
    ...{ what: callTexts[call], unit: 'micros', figure: times[call] },
    reference: { what: callTexts[plain], figure: times[plain] },
  }));
}

async function machine({ nodes, seconds, signal, reportProgress }: Run): Promise<Ratio[]> {
  reportProgress(0, 'measuring');
  const input = { nodes, keys: smallKeys, seconds };
  const { submits, sets } = await runJob('emptyMachine', input, { signal });
  const what = 'submits a second to an empty machine, 1,024 outstanding';
  const reference = { what: 'sets a second', figure: sets };
  return [{ what, unit: 'perSecond', figure: submits, reference }];
}

async function tail(run: Run): Promise<Ratio[]> {
  const { nodes, keys: many, rate, seconds, seed, signal, reportProgress } = run;
  const measure = (done: number, keys: number, more: { corruptionCheckMs?: number } = {}) => {
    reportProgress(done / 4, `${count(keys)} keys`);
    return runJob('tail', { nodes, keys, rate, seconds, seed, ...more }, { signal });
  };
  const row = (what: string, { p99 }: LatencyMicros, of: string, other: LatencyMicros): Ratio => ({
    ...{ what: `p99 at ${count(rate)} sets/s, ${what}`, unit: 'micros', figure: p99 },
    reference: { what: of, figure: Math.max(1, other.p99) },
  });
  const small = await measure(0, smallKeys);
  const rows = [row(`${count(smallKeys)} keys`, small.store, 'no store', small.loop)];
  if (many !== smallKeys) {
    const large = await measure(1, many);
    rows.push(row(`${count(many)} keys`, large.store, 'no store', large.loop));
  }
  rows.push(row('cold start', small.cold, 'after the warm-up', small.store));
  // The corruption check compares replicas, so it does not apply to a single node.
  if (nodes === 1) return rows;
  const checked = await measure(2, smallKeys, { corruptionCheckMs: 1_000 });
  const unchecked = await measure(3, smallKeys, { corruptionCheckMs: 0 });
  return [...rows, row('checked every second', checked.store, 'no check', unchecked.store)];
}

async function speed(run: Run): Promise<Ratio[]> {
  const { nodes, seconds, rounds, seed, signal } = run;
  const outstanding = [1_024, 64, 1];
  const input = { outstanding, nodes, keys: smallKeys, seconds: seconds / rounds, seed };
  const sets = outstanding.map((calls) => `sets a second, ${count(calls)} outstanding`);
  const young = sets.map((what) => `${what}, in seconds 2 and 3`);
  const labels = [...sets, 'gets a second, 1 outstanding', ...young];
  const measure = async (build?: OtherBuild): Promise<number[]> => {
    const figures = await runJob('speeds', input, { signal, entry: build?.entry });
    for (const calls of outstanding) {
      figures.push((await earlyThroughput(run, { outstanding: calls, slices: 3 }, build))(1));
    }
    return figures;
  };
  return await compareBuilds({ labels, unit: 'perSecond', measure }, run);
}

async function failover(run: Run): Promise<Ratio[]> {
  const { nodes, seconds, signal } = run;
  // A cluster of fewer than three nodes does not survive the loss of one.
  if (nodes < 3) return [];
  const input = { nodes, keys: 1_000, kills: Math.ceil(2 * seconds) };
  const measure = async (build?: OtherBuild): Promise<number[]> => [
    await runJob('failovers', input, { signal, entry: build?.entry }),
  ];
  return await compareBuilds({ labels: ['a failover'], unit: 'ms', measure }, run);
}

async function opening(run: Run): Promise<Ratio[]> {
  const { nodes, keys, dataDir, other, signal, reportProgress } = run;
  // Each build opens a directory that it wrote itself, so that no format upgrade is measured.
  using own = new ScratchDirectory(dataDir);
  using others = new ScratchDirectory(dataDir);
  const inputOf = (build?: OtherBuild) => ({ nodes, keys, dataDir: (build ? others : own).path });
  reportProgress(0, 'writing the keys');
  for (const build of new Set([undefined, other])) {
    await runJob('write', { ...inputOf(build), passes: 1 }, { signal, entry: build?.entry });
  }
  const measure = async (build?: OtherBuild): Promise<number[]> => [
    await runJob('open', inputOf(build), { signal, entry: build?.entry }),
  ];
  return await compareBuilds({ labels: [`opening ${count(keys)} keys`], unit: 'ms', measure }, run);
}

interface Comparison {
  readonly labels: readonly string[];
  readonly unit: Ratio['unit'];
  /**
   * Measures `build`, or by default this build, and returns a figure for each label in `labels`.
   */
  readonly measure: (build?: OtherBuild) => Promise<readonly number[]>;
}

/**
 * Measures both builds in every round, alternating which goes first, and compares their medians.
 */
async function compareBuilds(
  { labels, unit, measure }: Comparison,
  { other, rounds, reportProgress }: Run,
): Promise<Ratio[]> {
  const builds = [...new Set([undefined, other])];
  const found: { build: OtherBuild | undefined; figures: readonly number[] }[] = [];
  for (let round = 0; round < rounds; round += 1) {
    reportProgress(round / rounds, `round ${round + 1}`);
    for (const build of builds) found.push({ build, figures: await measure(build) });
    builds.reverse();
  }
  return labels.map((what, at) => {
    const medianOf = (build?: OtherBuild): number =>
      spreadOf(found.flatMap((one) => (one.build === build ? (one.figures[at] ?? []) : []))).median;
    const reference = other && { what: other.name, figure: medianOf(other) };
    return { what, unit, figure: medianOf(), reference };
  });
}
