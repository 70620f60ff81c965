/**
 * `balsa bench growth` measures how call latency, peak memory and startup time scale with the
 * number of keys, in order to detect anything that grows faster than the data.
 *
 * Each store size is measured in fresh child processes. For each size after the first, the table
 * names the metric that grew the most and compares its growth with that of the data.
 */
import { count, mebibytes, micros, ms, ratioText } from '../src/base/format/figures.ts';
import { spreadOf } from '../src/base/format/spread.ts';
import { integer } from '../src/base/options/options.ts';
import { setting } from '../src/base/options/setting.ts';
import { ScratchDirectory } from '../src/lab/measure/scratch-directory.ts';
import { type Benchmark, benchmark, type Context } from './harness/benchmark.ts';
import { runJob } from './harness/job-process.ts';
import * as settings from './harness/settings.ts';
import { Subject } from './harness/subject.ts';
import { dataBytesOf } from './jobs/keys.ts';

type FigureName = 'getMicros' | 'setMicros' | 'rangeMicros' | 'fillMicros' | 'peakBytes' | 'openMs';

/** The column heading and formatter of each metric, in the order of the table and the plot. */
const figures: Record<FigureName, { head: string; show: (value: number) => string }> = {
  getMicros: { head: 'get', show: micros },
  setMicros: { head: 'set', show: micros },
  rangeMicros: { head: 'range', show: micros },
  fillMicros: { head: 'new key', show: micros },
  peakBytes: { head: 'memory', show: mebibytes },
  openMs: { head: 'opening', show: ms },
};

const names = Object.keys(figures) as FigureName[];

export type SizeFigures = Readonly<Record<FigureName | 'keys' | 'dataBytes', number>>;

export const growth: Benchmark = benchmark({
  name: 'growth',
  summary: 'measure how costs grow with the number of keys',
  question: 'Does any cost grow faster than the data?',
  method: [
    'This benchmark measures each store size in fresh processes, through the public API, with ' +
      'three nodes and 100-byte values. `get`, `set` and `range` (10 keys) are the latencies of ' +
      'sequential calls spread over the whole store. `new key` is the time per key to fill an ' +
      'in-memory store, with 1,024 writes in flight. `memory` is the peak memory use of the ' +
      'process up to that point. `opening` is the time from opening a data directory with these ' +
      'keys until the first `get` returns.',
    '`steepest` names the metric that grew the most since the previous size. `growth ' +
      'ratio` is its growth divided by that of the data, so a value above 1 means that it ' +
      'grows faster than the data.',
  ].join('\n\n'),
  options: {
    keys: {
      help: 'store sizes to measure, in keys',
      ...settings.listOf(integer({ min: 100, max: settings.keysMax })),
      default: [10_000, 100_000, 1_000_000, 4_000_000],
    },
    seconds: { ...settings.seconds, help: 'seconds to measure calls at each size', default: 2 },
    rounds: setting(
      'number of times to open the store at each size',
      integer({ min: 1, max: 100, default: 3 }),
    ),
    dataDir: settings.dataDir,
  },
  examples: { '3 nodes': '' },
  tiny: '--keys 100,1000 --seconds 0.1 --rounds 1',
  run: async ({ keys: given, ...input }, context) => {
    using subject = new Subject(input, context);
    const counts = [...new Set(given)].sort((one, other) => one - other);
    const sizes: SizeFigures[] = [];
    for (const keys of counts) {
      context.reportProgress(sizes.length / counts.length, `${count(keys)} keys`);
      sizes.push(await measureSize({ ...input, keys }, context));
    }
    const compared = sizes.map((size, at) => {
      const before = sizes[at - 1];
      return { ...size, steepest: before && steepestOf(before, size) };
    });
    return { sizes: compared, disk: subject.disk };
  },
  rows: ({ sizes }) => sizes,
  columns: [
    { head: 'keys', of: ({ keys }) => keys },
    { head: 'data', show: mebibytes, of: ({ dataBytes }) => dataBytes },
    ...names.map((name) => ({ ...figures[name], of: (size: SizeFigures) => size[name] })),
    { head: 'steepest', of: ({ steepest }) => steepest && figures[steepest.name].head },
    {
      head: 'growth ratio',
      show: ratioText,
      hasRange: true,
      of: ({ steepest }) => steepest?.ratio,
    },
  ],
  drawings: [
    {
      ...{ name: 'growth', title: 'Growth with the number of keys', scale: 'log', show: count },
      panels: Object.fromEntries(Object.values(figures).map(({ head, show }) => [head, show])),
      label: ({ keys }) => keys.toLocaleString('en-US', { notation: 'compact' }),
      size: ({ dataBytes }) => dataBytes,
      marks: (size) => Object.fromEntries(names.map((name) => [figures[name].head, size[name]])),
    },
  ],
});

interface SizeInput extends Readonly<Record<'keys' | 'seconds' | 'rounds', number>> {
  readonly dataDir: string;
}

/**
 * Measures one store size: calls and memory on an in-memory cluster, and then the time to reopen an
 * on-disk cluster with the same keys.
 */
async function measureSize(input: SizeInput, { seed, signal }: Context): Promise<SizeFigures> {
  const { keys, seconds, rounds } = input;
  const calls = { names: ['get', 'set', 'entries'] as const, keys, seconds, seed };
  const { micros: times, ...filled } = await runJob('calls', calls, { signal });
  using directory = new ScratchDirectory(input.dataDir);
  const onDisk = { keys, dataDir: directory.path };
  await runJob('write', { ...onDisk, passes: 1 }, { signal });
  const openedMs: number[] = [];
  while (openedMs.length < rounds) openedMs.push(await runJob('open', onDisk, { signal }));
  return {
    ...{ keys, dataBytes: dataBytesOf(keys), ...filled, openMs: spreadOf(openedMs).median },
    ...{ getMicros: times.get, setMicros: times.set, rangeMicros: times.entries },
  };
}

/**
 * Returns the metric that grew by the largest factor between two sizes, and that factor divided by
 * the data's growth factor. A ratio above 1 means superlinear growth.
 */
export function steepestOf(
  before: SizeFigures,
  after: SizeFigures,
): { readonly name: FigureName; readonly ratio: number } {
  const factorOf = (name: keyof SizeFigures): number => after[name] / before[name];
  const name = names.reduce((most, one) => (factorOf(one) > factorOf(most) ? one : most));
  return { name, ratio: factorOf(name) / factorOf('dataBytes') };
}
