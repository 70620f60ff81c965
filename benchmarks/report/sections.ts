/** The sections that `balsa bench report` can write. Most are one benchmark with its examples. */

import { mebibytes } from '../../src/format/figures.js';
import { benchmarks } from '../catalogue.js';
import { type Benchmark, benchmark, type Result } from '../harness/benchmark.js';
import { pauses } from '../pauses.js';
import { ratios } from '../ratios.js';
import { simulation } from '../simulation.js';
import { snapshot } from '../snapshot.js';
import { type Throughput, throughput } from '../throughput.js';

export interface Section extends Benchmark {
  /** The options for `--seconds` of the report. Default: the same, if the benchmark has it. */
  readonly wordsFor?: (seconds: number | undefined) => string;
  /** Examples that are measured only beside another build. */
  readonly examplesAgainst?: Benchmark['examples'];
}

const durable: Section = {
  ...throughput,
  question: 'How many operations a second on disk, with each sync policy?',
  examples: Object.fromEntries(
    Object.entries(throughput.examples).filter(([, words]) => words.includes('--data-dir')),
  ),
  plots: () => [],
};

const memory: Section = {
  ...benchmark({
    name: throughput.name,
    question: 'How much memory does a long run take?',
    method:
      'Measures the resident memory of the whole process when the measured time begins, and ' +
      'its maximum. Nodes trim their logs, so it depends on the load and not on its length.',
    options: throughput.options,
    examples: { '1,024 sets at a time': '--no-baseline' },
    tiny: throughput.tiny,
    run: throughput.run as (...all: Parameters<Benchmark['run']>) => Promise<Result & Throughput>,
    columns: [
      { head: 'seconds', of: ({ seconds }) => seconds },
      { head: 'writes', of: ({ verified }) => verified.acknowledged },
      { head: 'at the start', show: mebibytes, hasRange: true, of: (run) => run.rssBytesAtStart },
      { head: 'at most', show: mebibytes, hasRange: true, of: (run) => run.rssBytes },
    ],
  }),
  wordsFor: (seconds = 10) => `--seconds ${Math.min(3_600, Math.round(60 * seconds) / 10)}`,
};

/** For a benchmark whose size is not only a time. Less than a second asks for a trial run. */
function ofFixedSize(one: Benchmark, words = ''): Section {
  return { ...one, wordsFor: (seconds = 1) => (seconds < 1 ? one.tiny : words) };
}

/** Each row names the command that measures only its part. */
const ratiosByPart: Section = {
  ...ofFixedSize(ratios),
  examples: {
    ...Object.fromEntries(
      ['memory', 'disk', 'calls', 'warmup', 'tail'].map((name) => [name, `--only ${name}`]),
    ),
    'disk, 1 node': '--only disk --nodes 1',
  },
  examplesAgainst: {
    speed: '--only speed',
    failover: '--only failover',
    // An opening takes long, and varies less than a speed.
    opening: '--only opening --rounds 3',
  },
};

/** The runs of a report repeat these, so each run needs few rounds of its own. */
const fixedSizes: Readonly<Record<string, string>> = {
  growth: '--rounds 1',
  processes: '--seconds 2 --rounds 2',
  queue: '',
  backup: '--rounds 1',
  recovery: '--recoveries 1',
  simulate: '--seeds 500',
  changes: '',
};

const byBenchmark: Readonly<Record<string, readonly [string, Section]>> = {
  [ratios.name]: ['ratios', ratiosByPart],
  [pauses.name]: ['snapshot', ofFixedSize(pauses)],
  [simulation.name]: ['simulation', ofFixedSize(simulation, '--seeds 50')],
  [snapshot.name]: ['saving', ofFixedSize(snapshot)],
};

function sectionOf(one: Benchmark): readonly [string, Section] {
  const words = fixedSizes[one.name];
  return byBenchmark[one.name] ?? [one.name, words === undefined ? one : ofFixedSize(one, words)];
}

/** By name, in the order of the page. */
export const sections: ReadonlyMap<string, Section> = new Map([
  ...benchmarks.map(sectionOf),
  ['memory', memory],
  ['durable', durable],
]);

/**
 * What a report has if nothing is named. `throughput` has rows of `durable` and `sizes`, and
 * `changes` is a search for bugs that takes half an hour.
 */
export const defaultSections: readonly string[] = [...sections.keys()].filter(
  (name) => !['durable', 'sizes', 'changes'].includes(name),
);
