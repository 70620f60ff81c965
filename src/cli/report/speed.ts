/**
 * The three benchmark chapters of `balsa report`: re-election after the leader is cut off, downtime
 * after a fault, and throughput and latency. Each exported function runs one benchmark from
 * `benchmarks/` and returns a chapter with its plots, table and headline number.
 */

import { downtime as downtimeBenchmark } from '../../../benchmarks/downtime.ts';
import type { Benchmark } from '../../../benchmarks/harness/benchmark.ts';
import { reelection as reelectionBenchmark } from '../../../benchmarks/reelection.ts';
import { type MeasuredExample, measureExamples } from '../../../benchmarks/report/runs.ts';
import { throughput } from '../../../benchmarks/throughput.ts';
import { count } from '../../base/format/figures.ts';
import { type Markup, markup } from '../../base/format/markup.ts';
import type { Plot, PlotMark } from '../../base/format/plot/plot.ts';
import { withoutEmpty } from '../../base/format/table.ts';
import {
  type Chapter,
  type ExperimentContext,
  figureOf,
  plotMarkup,
  prose,
  tableMarkup,
} from './chapter.ts';

export async function reelection(context: ExperimentContext): Promise<Chapter> {
  const { trials } = context.effort;
  const examples = { 'cut off': `--trials ${trials}` };
  const about =
    'In a cluster of eight nodes, a group that includes the leader is cut off from the rest. ' +
    'The remaining nodes time out and hold an election. If the vote is split, the term ends ' +
    'without a leader and they vote again, so fewer terms are better. For comparison, students ' +
    'in a university course on distributed systems ran this experiment on their own Raft ' +
    'implementation. Their nodes, labelled `course` here, needed 3 to 13 terms.';
  const plan = { about, examples, runs: 1 };
  const { plots, body } = await measure(reelectionBenchmark, plan, context);
  const terms = firstSeriesOf(plots[0]);
  const most = Math.max(...terms.map(({ median }) => median));
  return {
    title: 'Leader re-election',
    figure: most === 1 ? '1 term' : `${count(most)} terms`,
    sentence: 'to elect a new leader after the old one is cut off. A term is one round of voting.',
    hasPassed: true,
    body,
  };
}

export async function downtime(context: ExperimentContext): Promise<Chapter> {
  const examples = { '3 nodes': `--trials ${context.effort.trials}` };
  const about =
    'Clients write at a steady rate to three disk-backed nodes while a fault is injected. The ' +
    'downtime is the longest period in which no write is acknowledged. The cluster recovers ' +
    "before the next fault. When the leader crashes or its disk fails, balsa's supervisor " +
    'notifies the other nodes immediately. The unannounced crash omits that notification, so ' +
    'the nodes wait for their election timeout, as they would on a real network.';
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
      'of write downtime when the leader crashes and the other nodes are notified. Without ' +
      `notification, as on a real network: ${medianOf('the leader crashes unannounced')}.`,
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
    'Clients read and write 100-byte values on three nodes. A write is acknowledged once a ' +
    'majority has stored it, and for disk-backed nodes, synced it. More concurrent calls give ' +
    'higher throughput, but also higher latency. At the end, every acknowledged write is read ' +
    'back.';
  const hidden = ['trips', 'cores', 'memory', 'elections'];
  const { plots, body } = await measure(throughput, { about, examples, runs, hidden }, context);
  return {
    title: 'Throughput and latency',
    figure: medianText(plots[0], firstSeriesOf(plots[0])[0]),
    sentence: 'writes per second on three nodes, each replicated to a majority before it returns.',
    hasPassed: true,
    body,
  };
}

/** Returns the marks of a plot's first series, which holds the benchmark's main result. */
function firstSeriesOf(plot: Plot | undefined): PlotMark[] {
  return plot?.rows.flatMap(({ marks }) => Object.values(marks)[0] ?? []) ?? [];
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
