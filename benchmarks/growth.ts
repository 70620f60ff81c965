/**
 * `balsa bench growth` measures how call latency, peak memory and startup time scale with the
 * number of keys, in order to detect anything that grows faster than the data.
 *
 * Each store size is measured in fresh child processes. For each size after the first, the table
 * names the metric that grew the most and compares its growth with that of the data.
 */
import { count, mebibytes, micros, ms, ratioText } from '../src/base/format/figures.js';
import { spreadOf } from '../src/base/format/spread.js';
import { integer } from '../src/base/options/options.js';
import { setting } from '../src/base/options/setting.js';
import { ScratchDirectory } from '../src/lab/measure/scratch-directory.js';
import { type Benchmark, benchmark, type Context } from './harness/benchmark.js';
import { runJob } from './harness/job-process.js';
import * as settings from './harness/settings.js';
import { Subject } from './harness/subject.js';
import { dataBytesOf } from './jobs/keys.js';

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
  question: 'Does anything grow faster than the data?',
  method:
    'Measures each size in fresh processes, on three nodes with values of 100 bytes, through the ' +
    'public API. `new key` is the time to write all keys in memory, 1,024 at a time, divided by ' +
    'their number. `memory` is the peak of the whole process until then. `get`, `set` and a ' +
    '`range` of 10 keys are made one at a time, all over the store. `opening` is the time until ' +
    'a closed directory with these keys answers a `get`. `steepest` is the figure that has grown ' +
    'most since the size before. The last column divides its growth by that of the data: above 1 ' +
    'it grows faster than the data.',
  options: {
    keys: {
      help: 'keys of each size',
      ...settings.listOf(integer({ min: 100, max: settings.keysMax })),
      default: [10_000, 100_000, 1_000_000, 4_000_000],
    },
    seconds: { ...settings.seconds, help: 'time for the calls of each size', default: 2 },
    rounds: setting('openings of each size', integer({ min: 1, max: 100, default: 3 })),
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
    { head: 'to the data', show: ratioText, hasRange: true, of: ({ steepest }) => steepest?.ratio },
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
