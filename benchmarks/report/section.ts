/**
 * Defines `Section`, the description of one section of the generated page docs/benchmarks.md, and
 * two functions that derive sections from benchmarks.
 *
 * A section is a `Benchmark` with extra settings for `balsa bench report`. Its `question` is the
 * heading, its `method` is the introduction, and its `examples` (labelled sets of command-line
 * flags) are run to fill the table.
 */
import type { LinePlot } from '../../src/base/format/plot/line-plot.ts';
import { nameAdvice } from '../../src/base/options/options.ts';
import type { Benchmark, Result } from '../harness/benchmark.ts';

export interface Section extends Benchmark {
  /**
   * Translates the report's `--seconds` into flags for this benchmark. By default `--seconds` is
   * passed on, if the benchmark has that option.
   */
  readonly flagsFor?: (seconds: number | undefined) => string;
  /** Additional examples that run only if `--against` names another build to compare with. */
  readonly examplesAgainst?: Benchmark['examples'];
  /**
   * If set, the default is one run instead of three, because the benchmark repeats its measurement
   * internally or varies little.
   */
  readonly isSteady?: true;
  /**
   * If set, the examples have the same rows and their tables are placed side by side. Each
   * example's label becomes the heading of its second column.
   */
  readonly isSideBySide?: true;
  /** Builds a line plot from the first run, which replaces the benchmark's own plots. */
  readonly linePlot?: (run: Result) => LinePlot;
}

/**
 * Returns a section that runs with the flags `words` regardless of the report's `--seconds`, for
 * benchmarks whose size is not just a duration. As an exception, a `--seconds` below 1 selects the
 * benchmark's `tiny` smoke test.
 */
export function withFixedSize(one: Section, words = ''): Section {
  return { ...one, flagsFor: (seconds = 1) => (seconds < 1 ? one.tiny : words) };
}

export interface Excerpt extends Partial<Omit<Section, 'table' | 'plots'>> {
  /**
   * The columns to keep, by their headings in the benchmark's own table. A pair also renames the
   * column.
   */
  readonly columns: readonly (string | readonly [from: string, to: string])[];
  /** The rows to keep: those whose cell in this column matches the pattern. Default: all. */
  readonly rows?: readonly [column: string, fits: RegExp];
  /** The names of the plots to keep. Default: none. */
  readonly drawn?: readonly string[];
}

/**
 * Returns a section that shows only some of a benchmark's rows, columns and plots. Any other fields
 * of the `Excerpt` override the benchmark's. Throws if a column does not exist.
 */
export function excerptOf(
  whole: Benchmark,
  { columns, rows, drawn = [], ...own }: Excerpt,
): Section {
  const { head } = whole.table([]);
  const placeOf = (name: string): number => {
    if (!head.includes(name))
      throw new Error(
        `Unknown column '${name}' in the '${whole.name}' benchmark. ${nameAdvice(name, head)}`,
      );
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
