/**
 * Lists every section that `balsa bench report` can write to docs/benchmarks.md.
 *
 * In addition to the default sections, there are optional ones that are measured only when
 * requested by name: one for each remaining benchmark, and two variants of the throughput benchmark
 * (`memory` and `durable`). The optional sections show their full tables.
 */

import { mebibytes } from '../../src/base/format/figures.ts';
import { benchmarks } from '../catalogue.ts';
import { changes } from '../changes.ts';
import { type Benchmark, benchmark, type Result } from '../harness/benchmark.ts';
import { pauses } from '../pauses.ts';
import { recovery } from '../recovery.ts';
import { simulation } from '../simulation.ts';
import { snapshot } from '../snapshot.ts';
import { type RunResult, throughput } from '../throughput.ts';
import { defaultSections } from './default-sections.ts';
import { type Section, withFixedSize } from './section.ts';

const durable: Section = {
  ...throughput,
  question: 'What is the throughput on disk with each sync policy?',
  examples: Object.fromEntries(
    Object.entries(throughput.examples).filter(([, words]) => words.includes('--data-dir')),
  ),
  plots: () => [],
};

const memory: Section = {
  ...benchmark({
    name: throughput.name,
    summary: throughput.summary,
    question: 'How much memory does a long run use?',
    method:
      'This benchmark measures the resident memory of the whole process at the start of the ' +
      'measurement and at its peak. Nodes compact their logs, so memory use depends on the ' +
      'load but not on the length of the run.',
    options: throughput.options,
    examples: { '1,024 sets at a time': '--no-baseline' },
    tiny: throughput.tiny,
    run: throughput.run as (...all: Parameters<Benchmark['run']>) => Promise<Result & RunResult>,
    columns: [
      { head: 'seconds', of: ({ seconds }) => seconds },
      { head: 'writes', of: ({ verified }) => verified.acknowledged },
      { head: 'at the start', show: mebibytes, hasRange: true, of: (run) => run.rssBytesAtStart },
      { head: 'peak', show: mebibytes, hasRange: true, of: (run) => run.rssBytes },
    ],
  }),
  flagsFor: (seconds = 10) => `--seconds ${Math.min(3_600, Math.round(60 * seconds) / 10)}`,
};

/**
 * The name and definition of the section for benchmarks that need their own size flags, by
 * benchmark name. The names can differ: the section `snapshot` runs the benchmark `pauses`, and the
 * section `saving` runs `snapshot`.
 */
const byBenchmark: Readonly<Record<string, readonly [string, Section]>> = {
  [recovery.name]: ['recovery', withFixedSize(recovery, '--recoveries 1')],
  [pauses.name]: ['snapshot', withFixedSize(pauses)],
  [snapshot.name]: ['saving', withFixedSize(snapshot)],
  [simulation.name]: ['simulation', withFixedSize(simulation, '--seeds 50')],
  [changes.name]: ['changes', withFixedSize(changes)],
};

/** The benchmarks that no default section runs. */
export const otherBenchmarks: readonly Benchmark[] = benchmarks.filter(
  ({ name }) => !defaultSections.has(name),
);

/** All sections by name, in page order. */
export const sections: ReadonlyMap<string, Section> = new Map([
  ...defaultSections,
  ...otherBenchmarks.map((one) => byBenchmark[one.name] ?? ([one.name, one] as const)),
  ['memory', memory],
  ['durable', durable],
]);
