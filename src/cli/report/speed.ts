/**
 * The three benchmark chapters of `balsa report`: re-election after the leader is cut off, downtime
 * after a fault, and throughput and latency. Each exported function runs one benchmark from
 * `benchmarks/` and returns a chapter with its plots, table and headline number.
 */

import { downtime as downtimeBenchmark } from '../../../benchmarks/downtime.js';
import type { Benchmark } from '../../../benchmarks/harness/benchmark.js';
import { reelection as reelectionBenchmark } from '../../../benchmarks/reelection.js';
import { type MeasuredExample, measureExamples } from '../../../benchmarks/report/runs.js';
import { throughput } from '../../../benchmarks/throughput.js';
import { count } from '../../base/format/figures.js';
import { type Markup, markup } from '../../base/format/markup.js';
import type { Plot, PlotMark } from '../../base/format/plot/plot.js';
import { withoutEmpty } from '../../base/format/table.js';
import {
  type Chapter,
  type ExperimentContext,
  figureOf,
  plotMarkup,
  prose,
  tableMarkup,
} from './chapter.js';

export async function reelection(context: ExperimentContext): Promise<Chapter> {
  const { trials } = context.effort;
  const examples = { 'cut off': `--trials ${trials}` };
  const about =
    'Eight nodes have a leader. Then some of them are cut off from the others, always with the ' +
    'leader among them. The others notice it after a while, and vote. If the votes are split, ' +
    'the term ends without a leader, and they vote again. Fewer terms are better. For ' +
    'comparison, students of a university course on distributed systems have made this ' +
    'experiment with their own Raft. Their nodes, marked `course` here, needed 3 to 13 terms.';
  const plan = { about, examples, runs: 1 };
  const { plots, body } = await measure(reelectionBenchmark, plan, context);
  const terms = marksOf(plots[0], 'this cluster');
  const most = Math.max(...terms.map(({ median }) => median));
  return {
    title: 'A new leader',
    figure: most === 1 ? '1 term' : `${count(most)} terms`,
    sentence:
      'until a node leads again after the leader is cut off. A term is one round of voting.',
    hasPassed: true,
    body,
  };
}

export async function downtime(context: ExperimentContext): Promise<Chapter> {
  const examples = { '3 nodes': `--trials ${context.effort.trials}` };
  const about =
    'Clients write at a steady rate to three nodes on disk. Then a fault begins. The downtime ' +
    'is the longest time in which no write is acknowledged. The cluster heals before the ' +
    'next fault. When the leader crashes or its disk fails, the supervisor tells the other nodes ' +
    'at once. On a network nobody does, and they wait for their election timeout: that is the ' +
    'unannounced crash.';
  const plan = { about, examples, runs: 1 };
  const { plots, body } = await measure(downtimeBenchmark, plan, context);
  const medianOf = (fault: string): string => {
    const row = plots[0]?.rows.find(({ label }) => label === fault);
    return medianText(plots[0], Object.values(row?.marks ?? {})[0]);
  };
  return {
    title: 'Downtime',
    figure: medianOf('the leader crashes'),
    sentence:
      'without a write when the leader crashes and the others are told. ' +
      `Unannounced, as on a network: ${medianOf('the leader crashes unannounced')}.`,
    hasPassed: true,
    body,
  };
}

/**
 * The throughput workloads, as benchmark flags. The baseline (the store without consensus) is
 * skipped, because it would double the running time.
 */
const loads = {
  '1,024 sets at a time': '--no-baseline',
  '64 sets at a time': '--no-baseline --outstanding 64',
  'one set at a time': '--no-baseline --outstanding 1',
  '1,024 gets at a time': '--no-baseline --read-ratio 1',
  '1,024 sets on disk': '--no-baseline --data-dir',
  'one set on disk': '--no-baseline --data-dir --outstanding 1',
};

export async function speed(context: ExperimentContext): Promise<Chapter> {
  const { runs, seconds } = context.effort;
  const examples = Object.fromEntries(
    Object.entries(loads).map(([label, words]) => [label, `${words} --seconds ${seconds}`]),
  );
  const about =
    'Clients write and read values of 100 bytes on three nodes. A write is acknowledged when a ' +
    'majority has it. On disk, that majority has also synced it. With more calls at a time, ' +
    'there are more operations a second, and each of them takes longer. At the end every ' +
    'acknowledged write is read back.';
  const hidden = ['trips', 'cores', 'memory', 'elections'];
  const { plots, body } = await measure(throughput, { about, examples, runs, hidden }, context);
  return {
    title: 'Throughput and latency',
    figure: medianText(plots[0], marksOf(plots[0], 'a second')[0]),
    sentence: 'writes a second, each on a majority of three nodes before it is acknowledged.',
    hasPassed: true,
    body,
  };
}

function marksOf(plot: Plot | undefined, series: string): PlotMark[] {
  return plot?.rows.flatMap(({ marks }) => marks[series] ?? []) ?? [];
}

function medianText(plot: Plot | undefined, mark: PlotMark | undefined): string {
  return mark === undefined ? '' : (plot?.show(mark.median) ?? '');
}

/** What to measure: the introductory text, the labelled sets of flags, and the runs of each. */
interface MeasurementPlan {
  readonly about: string;
  readonly examples: Benchmark['examples'];
  readonly runs: number;
  /** Columns of the benchmark's table to omit from the report. Default: none. */
  readonly hidden?: readonly string[];
}

/**
 * Runs the benchmark with each set of flags in `examples`, and renders the introduction, plots and
 * table.
 */
async function measure(
  benchmark: Benchmark,
  { about, examples, runs, hidden = [] }: MeasurementPlan,
  { signal, reportProgress, origin }: ExperimentContext,
): Promise<{ readonly plots: readonly Plot[]; readonly body: Markup }> {
  const total = runs * Object.keys(examples).length;
  let begun = 0;
  const onRun = (command: string): void => {
    reportProgress(begun / total, command);
    begun += 1;
  };
  const measured = await measureExamples(benchmark, { examples, words: '', runs, signal, onRun });
  const plots = benchmark.plots(measured);
  const commands = measured.map(({ command }) => command);
  const body = markup`${prose(about)}${plots.map((plot) =>
    figureOf(plotMarkup(plot), origin, commands.slice(0, 1)),
  )}${figureOf(tableOf(benchmark, measured, hidden), `${origin}. ${runsText(runs)}`, commands)}`;
  return { plots, body };
}

function runsText(runs: number): string {
  return runs === 1 ? 'One run' : `Medians of ${runs} runs; lines and brackets show the range`;
}

function tableOf(
  { table }: Benchmark,
  measured: readonly MeasuredExample[],
  hidden: readonly string[],
): Markup {
  const isSingle = measured.length === 1;
  const { head } = table([]);
  const isShown = (_: string, at: number): boolean => !hidden.includes(head[at] ?? '');
  const rows = measured.flatMap(({ label, runs }) =>
    table(runs).rows.map((row) => [...(isSingle ? [] : [label]), ...row.filter(isShown)]),
  );
  const heads = [...(isSingle ? [] : ['']), ...head.filter(isShown)];
  return tableMarkup(withoutEmpty({ head: heads, rows }));
}
