/**
 * Compares balsa's simulated downtimes after a leader crash, without PreVote, with the measurements
 * that Diego Ongaro made for Figure 16 of the Raft paper. Produces a table and the summary line for
 * `balsa report`. The "gap" of a timeout range is the largest difference between the two cumulative
 * distributions at Ongaro's quantiles.
 */
import { count, fixed } from '../../../base/format/figures.ts';
import type { Table } from '../../../base/format/table.ts';
import { largestGap, originalQuantiles } from '../../../lab/sim/elections/original.ts';
import { downtimeText, type Series, seriesOf } from './series.ts';

/**
 * A larger gap is reported as a difference. With 200 trials, sampling error alone can cause about
 * 0.1.
 */
const gapMax = 0.15;
/**
 * The percentiles in the table. The quartiles appear only in the plots, so that it fits the page.
 */
const columns = [10, 50, 90, 99];

export const quantileLegend: string =
  'Each cell shows balsa’s downtime without PreVote, then Ongaro’s, in ms. The gap is the largest ' +
  'difference between the two cumulative distributions at these quantiles and the quartiles. ' +
  'Diego Ongaro’s quantiles are computed from `raw/usableFormat.csv` in ' +
  '`github.com/heidihoward/ocaml-raft-data` (MIT licence, copyright 2014 Heidi Howard).';

/** Lists our nearest-rank quantiles next to Ongaro's, with one row for each range. */
export function quantileTable(all: readonly Series[]): Table {
  return {
    head: ['balsa / Ongaro', ...columns.map((percentile) => `p${percentile}`), 'gap'],
    rows: compare(all).map(({ range, downtimes, quantiles, gap }) => {
      const shown = quantiles.filter(({ percentile }) => columns.includes(percentile));
      const cells = shown.map(({ percentile, ms }) => {
        const ours = downtimes[Math.ceil((percentile * downtimes.length) / 100) - 1] as number;
        return `${Number.isFinite(ours) ? count(ours) : downtimeText(ours)} / ${count(ms)}`;
      });
      return [`${range} ms`, ...cells, fixed(gap, 2)];
    }),
  };
}

/** Says how many ranges are close to Ongaro's in this run, and names those that are not. */
export function fitSummary(all: readonly Series[]): { figure: string; sentence: string } {
  const compared = compare(all);
  const differing = compared.filter(({ gap }) => gap > gapMax).map(({ range }) => `${range} ms`);
  const list = new Intl.ListFormat('en-GB').format(differing);
  return {
    figure: `${compared.length - differing.length} of ${compared.length}`,
    sentence:
      `election timeout ranges give a downtime distribution within ${count(100 * gapMax)} percentage ` +
      'points of the Raft paper’s measurements, with a fitted disk write time.' +
      (differing.length > 0 ? ` The results differ at ${list}.` : ''),
  };
}

function compare(all: readonly Series[]) {
  return [...originalQuantiles].map(([range, quantiles]) => {
    const { downtimes } = seriesOf(all, 'without PreVote', range);
    return { range, downtimes, quantiles, gap: largestGap(downtimes, quantiles) };
  });
}
