/**
 * The chapter of `balsa report` that repeats the Raft paper's leader election experiment (§9.3 and
 * Figure 16) on balsa's Raft core, in virtual time. Each trial crashes the leader of five nodes and
 * measures the time until a new one is elected.
 *
 * `series.ts` runs the trials for each range of election timeouts and each variant of the model.
 * `quantiles.ts` and `distributions.ts` compare them with Ongaro's measurements in a table and in
 * plots, and `findings.ts` writes the discussion.
 */
import { count, counted, ms } from '../../../base/format/figures.ts';
import { type Markup, markup } from '../../../base/format/markup.ts';
import {
  mainVariants,
  model,
  paperFigures,
  type Variant,
} from '../../../lab/sim/elections/figure-16.ts';
import {
  type Chapter,
  type ExperimentContext,
  figureOf,
  plotMarkup,
  prose,
  tableMarkup,
} from '../chapter.ts';
import { distributionPlot } from './distributions.ts';
import { findingsOf, splits } from './findings.ts';
import { fitSummary, quantileLegend, quantileTable } from './quantiles.ts';
import { downtimeText, runSeries, type Series, seriesOf } from './series.ts';

const setup =
  'Ongaro and Ousterhout crash the leader of five servers 1,000 times for each range of election ' +
  'timeouts (“In Search of an Understandable Consensus Algorithm”, §9.3 and Figure 16). The ' +
  'broadcast time, a round trip on gigabit Ethernet plus a disk write, is about 15 ms. ' +
  'The logs differ in length, so two of the four survivors cannot win. ' +
  'The leader sends a heartbeat to all followers simultaneously, and ' +
  'crashes at a random moment of its heartbeat interval, which is half the shortest timeout. ' +
  'Downtime lasts until the others hear from the new leader (Ongaro’s dissertation, chapter 9).';

const assumptions =
  `Each message spends ${model.delayMs} ms on the network. Vote requests, votes and acknowledgements ` +
  `of entries wait for the sender’s disk, where a write takes ${model.writeMs} ms ±50%, uniformly ` +
  'distributed. The mean write time is fitted to Ongaro’s measurements, as the best of three ' +
  'values, so agreement with them is not an independent validation. It is well below the ' +
  'broadcast time that the paper reports. The network delay and the ±50% are assumptions.';

const legend =
  'Each curve shows balsa’s trials for one range of timeouts, in ms. In the plots without PreVote, ' +
  'the marks of the same colour are Ongaro’s quantiles. A curve that matches passes through them.';

export async function paper(context: ExperimentContext): Promise<Chapter> {
  const { effort, length, seed, origin } = context;
  const all = await runSeries(context);
  const command = `balsa report paper --length ${length} --seed ${seed}`;
  const figure = (content: Markup): Markup =>
    figureOf(content, `Virtual time. ${origin}`, [command]);
  const ours =
    `This chapter repeats that on balsa's Raft core in virtual time, with ${counted(effort.virtualTrials, 'trial')} ` +
    'for each range. As in the paper, 150–150 ms gets a tenth of them. The nodes are not ' +
    'notified of the crash. A tick is 1 µs, a trial is abandoned after 10 s, and the same seed ' +
    'gives the same results.';
  const plots = (['randomness', 'scale'] as const).flatMap((graph) =>
    mainVariants.map((variant) => figure(plotMarkup(distributionPlot(all, graph, variant)))),
  );
  const variants = [...new Set(all.map(({ variant }) => variant))];
  return {
    title: 'Comparison with the Raft paper',
    ...fitSummary(all),
    hasPassed: true,
    body: markup`${[setup, ours, assumptions, quantileLegend].map(prose)}\
${figure(tableMarkup(quantileTable(all)))}\
${prose(legend)}${plots}<h3>Sensitivity to the assumptions</h3>
${prose('The table compares the three figures quoted in the paper with the fitted model and with variations of it. A split vote is a term with several candidates and no winner.')}\
${figure(comparison(all, variants))}${findingsOf(all).map(prose)}`,
    appendix: {
      title: 'All timeouts of Figure 16',
      body: markup`${mainVariants.map((variant) => figure(allRanges(all, variant)))}`,
    },
  };
}

/** Tabulates the three figures that the paper quotes against our results for each variant. */
function comparison(all: readonly Series[], variants: readonly Variant[]): Markup {
  const quoted = Object.values(paperFigures);
  const { range: narrow } = paperFigures.median;
  const heads = quoted.map(({ statistic, range }) => `${statistic}, ${range}`);
  const rows = variants.map((variant) => [
    variant,
    ...quoted.map(({ range, statistic }) => downtimeText(seriesOf(all, variant, range)[statistic])),
    splits(seriesOf(all, variant, narrow)),
  ]);
  return tableMarkup({
    head: ['', ...heads, `split votes, ${narrow}`],
    rows: [['the paper', ...quoted.map((one) => ms(one.ms)), ''], ...rows],
  });
}

function allRanges(all: readonly Series[], variant: Variant): Markup {
  const rowOf = (one: Series): string[] => [
    `${one.range} ms`,
    count(one.downtimes.length),
    count(one.downtimes.filter((downtimeMs) => !Number.isFinite(downtimeMs)).length),
    ...[one.best, one.median, one.worst].map(downtimeText),
    Number.isFinite(one.mean) ? ms(one.mean) : '',
    splits(one),
  ];
  return tableMarkup({
    head: [variant, 'trials', 'abandoned', 'best', 'median', 'worst', 'mean', 'split votes'],
    rows: all.filter((one) => one.variant === variant).map(rowOf),
  });
}
