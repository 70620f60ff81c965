/**
 * The types and HTML building blocks shared by all chapters of `balsa report`, the command that
 * tests and benchmarks balsa and writes up the results.
 *
 * Each chapter is produced by an `Experiment`: a function that takes its settings
 * (`ExperimentContext`), runs its measurements and returns a `Chapter`. The functions below render
 * figures, plots, tables, paragraphs and verdicts.
 */
import { type Markup, markup } from '../../base/format/markup.ts';
import { drawLinePlot, type LinePlot } from '../../base/format/plot/line-plot.ts';
import { drawPlot, type Plot, plotWidth } from '../../base/format/plot/plot.ts';
import type { Table } from '../../base/format/table.ts';

/** How much a report measures. The `--length` flag selects one of several presets. */
export interface Effort {
  /** How long to run under each kind of fault. */
  readonly faultSeconds: number;
  /** Whether the example scripts run on real threads rather than in virtual time. */
  readonly hasLiveScripts: boolean;
  /** The number of failures of each kind to inject in the re-election and downtime benchmarks. */
  readonly trials: number;
  /** The number of elections to simulate for each range of election timeouts. */
  readonly virtualTrials: number;
  /** How many times each throughput measurement is repeated. */
  readonly runs: number;
  /** The measured duration of each of those runs. */
  readonly seconds: number;
  /** The number of clusters to simulate, one per seed. */
  readonly seeds: number;
}

/** The settings and services that the report passes to each experiment. */
export interface ExperimentContext {
  readonly effort: Effort;
  /** The value of `--length` that selected this effort. */
  readonly length: string;
  readonly seed: number;
  readonly signal: AbortSignal;
  /**
   * Reports progress: the fraction of the experiment that is done, 0 to 1, and the current step.
   */
  readonly reportProgress: (done: number, what: string) => void;
  /** A description of the machine and commit, for figure captions. */
  readonly origin: string;
}

/** The result of one experiment, ready to be rendered. */
export interface Chapter {
  readonly title: string;
  /** The headline number for the report's summary. `sentence` is the text that follows it. */
  readonly figure: string;
  readonly sentence: string;
  /** False if the experiment found a violation of one of balsa's guarantees. */
  readonly hasPassed: boolean;
  /** Whether a check was left undecided. Default: false. */
  readonly isUndecided?: boolean;
  readonly body: Markup;
  /** Optional detail, placed after all the chapters. */
  readonly appendix?: { readonly title: string; readonly body: Markup };
}

/** Runs one experiment and returns the chapter that describes its results. */
export type Experiment = (context: ExperimentContext) => Promise<Chapter>;

/**
 * Wraps a result in a `<figure>` whose caption gives its origin and the commands that reproduce it.
 */
export function figureOf(content: Markup, origin: string, commands: readonly string[]): Markup {
  const made = commands.map((command) => markup`<code>${command}</code>`);
  const list = made.flatMap((command, at) => (at === 0 ? [command] : [', ', command]));
  return markup`<figure>${content}<figcaption>${origin}. ${list}</figcaption></figure>\n`;
}

/** Renders a plot twice, for wide and for narrow pages. The stylesheet hides one of the two. */
export function plotMarkup(plot: Plot | LinePlot): Markup {
  const draw = (width: number): Markup =>
    'rows' in plot ? drawPlot(plot, width) : drawLinePlot(plot, width);
  return markup`<div class="wide">${draw(plotWidth.wide)}</div>
<div class="narrow">${draw(plotWidth.narrow)}</div>`;
}

/**
 * Renders a table whose cells are text or markup. Numeric columns are right-aligned. On a narrow
 * page, each row becomes a list in which every cell is labelled with its column heading.
 */
export function tableMarkup({
  head,
  rows,
}: {
  readonly head: Table['head'];
  readonly rows: readonly (readonly (string | Markup)[])[];
}): Markup {
  const isFigure = head.map((_, at) => rows.every((row) => /^([\d>≥-]|$)/.test(String(row[at]))));
  const kind = (at: number): string => (isFigure[at] ? 'figure' : 'text');
  const heads = head.map((cell, at) => markup`<th scope="col" class="${kind(at)}">${cell}</th>`);
  const cellOf = (cell: string | Markup, at: number): Markup =>
    markup`<td class="${kind(at)}" data-head="${head[at]}">${cell}</td>`;
  const lines = rows.map((row) => markup`<tr>${row.map(cellOf)}</tr>\n`);
  return markup`<table><thead><tr>${heads}</tr></thead>
<tbody>${lines}</tbody></table>`;
}

/**
 * Renders a paragraph, turning text between backticks into `<code>`. Benchmark descriptions use the
 * same notation.
 */
export function prose(text: string): Markup {
  const parts = text.split('`').map((part, at) => (at % 2 ? markup`<code>${part}</code>` : part));
  return markup`<p>${parts}</p>\n`;
}

/** Renders a verdict with a symbol, so that it can be read without colour. */
export function verdictMarkup(verdict: 'good' | 'bad' | 'open', text: string): Markup {
  const sign = { good: '✓', bad: '✗', open: '?' }[verdict];
  return markup`<span class="${verdict}">${sign} ${text}</span>`;
}
