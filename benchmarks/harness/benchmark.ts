/**
 * What a benchmark is: one question, and all that is needed to answer it.
 *
 * The command `balsa bench NAME` with its help, its table and its JSON, and its section of
 * `balsa bench report` follow from this record. A new benchmark is one file, and a line in
 * `catalogue.ts`:
 *
 *     export const start: Benchmark = benchmark({
 *       name: 'start',
 *       question: 'How long does a new cluster take to its first write?',
 *       method: 'Creates a cluster, writes one key and closes it, again and again.',
 *       options: { nodes, rounds: setting('how often', whole({ min: 1, default: 9 })) },
 *       examples: { '3 nodes': '', '1 node': '--nodes 1' },
 *       tiny: '--rounds 1',
 *       run: async ({ nodes, rounds }, { seed, signal, tell }) => { … return { firstWriteMs }; },
 *       columns: [{ head: 'first write', show: ms, of: (row) => row.firstWriteMs }],
 *     });
 */

import { fixed, micros } from '../../src/base/format/figures.js';
import type { Plot } from '../../src/base/format/plot/plot.js';
import { spreadOf } from '../../src/base/format/spread.js';
import type { Table } from '../../src/base/format/table.js';
import type { Setting } from '../../src/base/options/setting.js';
import type { LatencyMicros } from '../../src/lab/load/latency.js';
import type { LoadVerdict } from '../../src/lab/load/verdict.js';
import type { DiskFigures } from './disk.js';
import { type Drawing, type DrawnExample, plotOf } from './drawing.js';
import { assertFits } from './settings.js';

/** What a run has around it. */
export interface Context {
  /** Fixes what is drawn. */
  readonly seed: number;
  /** Aborted when the command is to end. A run rejects with its reason then. */
  readonly signal: AbortSignal;
  /** Says to a person what goes on now, and which share of it all is done, 0 to 1. */
  readonly tell: (done: number, what: string) => void;
}

/** What any result may have, and the command tells below the table. */
export interface Result {
  /** What reading all writes back came to. If anything is wrong, the command fails. */
  readonly verified?: LoadVerdict;
  /** Anything else that was found wrong. The command fails then, too. */
  readonly problem?: string | undefined;
  /** The disk by itself, if the cluster was on one. */
  readonly disk?: DiskFigures | undefined;
  /** Calls that failed, by code. */
  readonly errors?: Readonly<Record<string, number>>;
  /** What threads can do here by themselves. */
  readonly machine?: object;
  /** Why nothing was measured. */
  readonly skipped?: string;
  readonly [figure: string]: unknown;
}

export interface Column<Row> {
  readonly head: string;
  /**
   * A figure is a number, never a text. The cell stays empty for `undefined`, and so does the
   * column if all are.
   */
  of(row: Row): number | string | undefined;
  /** A number of this row as text. Default: with so many digits behind the point, or none. */
  show?(value: number, row: Row): string;
  readonly digits?: number;
  /** Whether docs/benchmarks.md has the smallest and the largest of the runs, too. */
  readonly hasRange?: true;
}

/** Of anything that has latencies. */
export const latencyColumns: readonly Column<{ readonly latencyMicros: LatencyMicros }>[] = [
  { head: 'p50', show: micros, of: ({ latencyMicros }) => latencyMicros.p50 },
  { head: 'p99', show: micros, of: ({ latencyMicros }) => latencyMicros.p99 },
  { head: 'p99.9', show: micros, of: ({ latencyMicros }) => latencyMicros.p999 },
  { head: 'max', show: micros, of: ({ latencyMicros }) => latencyMicros.max },
];

interface Definition<Values, R extends Result, Row> {
  readonly name: string;
  /** One line: the summary of the command, and the title of its section. */
  readonly question: string;
  /** How the answer is found, and what the columns mean where that is not plain. */
  readonly method: string;
  readonly options: { readonly [Name in keyof Values]: Setting<Values[Name]> };
  /** Options by what they stand for: for the help, and for a report. */
  readonly examples: Readonly<Record<string, string>>;
  /** Options for the smallest run that still shows that everything works. */
  readonly tiny: string;
  /** The limit for keys times the length of a value. Each node holds it all. Default: 256 MiB. */
  readonly dataBytesMax?: number;
  /** Whether a run reads its writes back and compares all nodes. Its result has `verified` then. */
  readonly readsBack?: true;
  readonly run: (options: Values, context: Context) => Promise<R>;
  /** Default: the result is the only row. */
  readonly rows?: (result: R) => readonly Row[];
  readonly columns: readonly Column<NoInfer<Row>>[];
  /** What is drawn of the rows, for docs/benchmarks.md and `balsa report`. Default: nothing. */
  readonly drawings?: readonly Drawing<NoInfer<Row>>[];
}

/** A benchmark whatever its options and its result are. */
export interface Benchmark
  extends Omit<Definition<object, Result, never>, 'options' | 'rows' | 'columns' | 'drawings'> {
  readonly options: Readonly<Record<string, Setting<unknown>>>;
  /** The rows of several runs with the same options, joined to one table. */
  readonly table: (runs: readonly Result[]) => Table;
  /** The drawings of several examples, each with its runs. */
  readonly plots: (examples: readonly DrawnExample<Result>[]) => readonly Plot[];
}

/** Gives a record the form that the command and the page need. */
export function benchmark<Values, R extends Result, Row = R>({
  columns,
  dataBytesMax,
  drawings = [],
  options,
  rows = (result) => [result as unknown as Row],
  run,
  ...rest
}: Definition<Values, R, Row>): Benchmark {
  /** Each row with the same row of the other runs. */
  const sameRows = (runs: readonly Result[]): (readonly Row[])[] => {
    const [first = [], ...others] = runs.map((result) => rows(result as R));
    return first.map((row, at) => [row, ...others.flatMap((all) => all.slice(at, at + 1))]);
  };
  return {
    ...rest,
    options: options as Benchmark['options'],
    run: async (values, context) => {
      assertFits(values, dataBytesMax);
      return await run(values as Values, context);
    },
    table: (runs) => ({
      head: columns.map(({ head }) => head),
      rows: sameRows(runs).map((all) => columns.map((column) => cellOf(column, all))),
    }),
    plots: (examples) => {
      const drawn = examples.map(({ label, runs }) => {
        return { label, runs: sameRows(runs.filter(({ skipped }) => skipped === undefined)) };
      });
      return drawings.map((drawing) => plotOf(drawing, drawn));
    },
  };
}

/** One cell, from the same row of each run: the median of numbers, or the most frequent text. */
function cellOf<Row>(
  { of, digits = 0, show = (value) => fixed(value, digits), hasRange }: Column<Row>,
  same: readonly Row[],
): string {
  const values = same.map(of).filter((value) => value !== undefined);
  const numbers = values.filter((value) => typeof value === 'number');
  if (numbers.length === 0) return String(mostFrequent(values) ?? '');
  const { min, median, max } = spreadOf(numbers);
  const textOf = (value: number): string => show(value, same[0] as Row);
  const isRanged = hasRange === true && numbers.length > 1;
  return isRanged ? `${textOf(median)} (${textOf(min)}–${textOf(max)})` : textOf(median);
}

/** Of equally frequent values, the first. */
function mostFrequent<Value>(values: readonly Value[]): Value | undefined {
  const countOf = (value: Value): number => values.filter((other) => other === value).length;
  return values.toSorted((one, other) => countOf(other) - countOf(one))[0];
}
