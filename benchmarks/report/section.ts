/** What a section of docs/benchmarks.md is, and how one is made of a benchmark. */
import type { LinePlot } from '../../src/base/format/plot/line-plot.js';
import type { Benchmark, Result } from '../harness/benchmark.js';

export interface Section extends Benchmark {
  /** The options for `--seconds` of the report. Default: the same, if the benchmark has it. */
  readonly wordsFor?: (seconds: number | undefined) => string;
  /** Examples that are measured only beside another build. */
  readonly examplesAgainst?: Benchmark['examples'];
  /** One run is the default, because it repeats its measurement itself, or varies little. */
  readonly isSteady?: true;
  /** The examples have the same rows. The label of each becomes the head of its second column. */
  readonly isSideBySide?: true;
  /** Draws the first run. */
  readonly linePlot?: (run: Result) => LinePlot;
}

/** For a benchmark whose size is not only a time. Less than a second asks for a trial run. */
export function ofFixedSize(one: Section, words = ''): Section {
  return { ...one, wordsFor: (seconds = 1) => (seconds < 1 ? one.tiny : words) };
}

export interface Excerpt extends Partial<Omit<Section, 'table' | 'plots'>> {
  /** The columns that stay, by their heads in the table of the command. A pair renames one. */
  readonly columns: readonly (string | readonly [from: string, to: string])[];
  /** The rows that stay, by their cell in this column. Default: all. */
  readonly rows?: readonly [column: string, fits: RegExp];
  /** The names of the plots that stay. Default: none. */
  readonly drawn?: readonly string[];
}

/** A section with a part of what the command prints. */
export function excerptOf(
  whole: Benchmark,
  { columns, rows, drawn = [], ...own }: Excerpt,
): Section {
  const { head } = whole.table([]);
  const placeOf = (name: string): number => {
    if (!head.includes(name)) throw new Error(`${whole.name} has no column '${name}'`);
    return head.indexOf(name);
  };
  const pairs = columns.map((one) => (typeof one === 'string' ? ([one, one] as const) : one));
  const places = pairs.map(([from]) => placeOf(from));
  const [place, fits] = rows ? [placeOf(rows[0]), rows[1]] : [0, /^/];
  return {
    ...whole,
    ...own,
    table: (runs) => {
      const kept = whole.table(runs).rows.filter((row) => fits.test(row[place] ?? ''));
      return {
        head: pairs.map(([, to]) => to),
        rows: kept.map((row) => places.map((at) => row[at] ?? '')),
      };
    },
    plots: (examples) => whole.plots(examples).filter(({ name }) => drawn.includes(name)),
  };
}
