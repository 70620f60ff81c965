/** What a benchmark draws of its rows: which numbers, on which scale. */
import type { Plot, PlotMark, PlotRow } from '../../src/base/format/plot/plot.js';
import { spreadOf } from '../../src/base/format/spread.js';

export interface Drawing<Row> extends Omit<Plot, 'rows'> {
  /** By series. Several numbers have a spread of their own, and `undefined` is not drawn. */
  marks(row: Row): Readonly<Record<string, number | PlotMark | undefined>>;
  /** Default: the name of the example. */
  readonly label?: (row: Row, example: string) => string;
  /** For a drawing with `panels`: what the marks of the row grow with. */
  readonly size?: (row: Row) => number;
}

/** An example of a benchmark with its runs, or with the same row of each run. */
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

/** One mark for each series: the median of the medians of all runs, and their extremes. */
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
