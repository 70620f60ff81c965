/**
 * Turns benchmark results into charts for the reports. A `Drawing` is a benchmark's specification
 * of one chart: which numbers of each result row to show, and on which scale. `plotOf` applies it
 * to the runs of the benchmark's examples (its predefined sets of flags), and produces a `Plot`
 * with the median and range of each number.
 */
import type { Plot, PlotMark, PlotRow } from '../../src/base/format/plot/plot.ts';
import { spreadOf } from '../../src/base/format/spread.ts';

export interface Drawing<Row> extends Omit<Plot, 'rows'> {
  /**
   * Returns a row's values, by series name. A `PlotMark` summarizes several numbers with their own
   * median and range. `undefined` is not drawn.
   */
  marks(row: Row): Readonly<Record<string, number | PlotMark | undefined>>;
  /** Returns a row's label. Default: the name of the example. */
  readonly label?: (row: Row, example: string) => string;
  /** For a drawing with `panels`: returns the size parameter that the row's values grow with. */
  readonly size?: (row: Row) => number;
}

/**
 * The runs of one example of a benchmark. An element of `runs` is either the result of a run, or a
 * group with the same row from every run.
 */
export interface DrawnExample<Run> {
  readonly label: string;
  readonly runs: readonly Run[];
}

export function plotOf<Row>(
  { marks, size, label = (_, example) => example, ...plot }: Drawing<Row>,
  examples: readonly DrawnExample<readonly Row[]>[],
): Plot {
  const rows = examples.flatMap(({ label: example, runs }) =>
    runs.flatMap((same): PlotRow[] => {
      const [first] = same;
      if (first === undefined) return [];
      const row = { label: label(first, example), marks: joined(same.map(marks)) };
      return [{ ...row, ...(size && { size: size(first) }) }];
    }),
  );
  return { ...plot, rows: rows.filter((row) => Object.keys(row.marks).length > 0) };
}

/**
 * Merges the runs into one mark per series: the median of their medians, and the overall extremes.
 */
function joined(runs: readonly ReturnType<Drawing<never>['marks']>[]): Record<string, PlotMark> {
  const names = new Set(runs.flatMap((marks) => Object.keys(marks)));
  return Object.fromEntries(
    [...names].flatMap((name) => {
      const found = runs.flatMap((marks) => marks[name] ?? []).map(markOf);
      const [first] = found;
      if (first === undefined) return [];
      const { median } = spreadOf(found.map((mark) => mark.median));
      const min = Math.min(...found.map((mark) => mark.min));
      const max = Math.max(...found.map((mark) => mark.max));
      return [[name, { ...first, median, min, max }]];
    }),
  );
}

function markOf(value: number | PlotMark): PlotMark {
  return typeof value === 'number' ? { median: value, min: value, max: value } : value;
}
