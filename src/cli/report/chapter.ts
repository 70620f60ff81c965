/** What a chapter of the report is, and what all chapters are made of. */
import { type Markup, markup } from '../../base/format/markup.js';
import { drawLinePlot, type LinePlot } from '../../base/format/plot/line-plot.js';
import { drawPlot, type Plot, plotWidth } from '../../base/format/plot/plot.js';
import type { Table } from '../../base/format/table.js';

/** How much a report measures. */
export interface Effort {
  /** Time under each kind of fault. */
  readonly faultSeconds: number;
  /** Whether the scripts run on threads, and not under virtual time. */
  readonly hasLiveScripts: boolean;
  /** Failures of each kind, for elections and for downtime. */
  readonly trials: number;
  /** Elections in virtual time, for each range of timeouts. */
  readonly virtualTrials: number;
  /** Runs of each measurement of speed. */
  readonly runs: number;
  /** Measured time of each of these runs. */
  readonly seconds: number;
  /** Simulated clusters. */
  readonly seeds: number;
}

/** What an experiment has around it. */
export interface Laboratory {
  readonly effort: Effort;
  /** The `--length` that stands for this effort. */
  readonly length: string;
  readonly seed: number;
  readonly signal: AbortSignal;
  /** Says to a person what goes on now, and which share of the experiment is done, 0 to 1. */
  readonly tell: (done: number, what: string) => void;
  /** Where the figures come from: the machine and the commit. */
  readonly origin: string;
}

export interface Chapter {
  readonly title: string;
  /** The result for the summary: a figure, and a sentence about it. */
  readonly figure: string;
  readonly sentence: string;
  /** False if a promise was broken. */
  readonly isWell: boolean;
  /** Whether a check came to no verdict. Default: false. */
  readonly isOpen?: boolean;
  readonly body: Markup;
  /** What only some readers want to see: it comes after all chapters. */
  readonly appendix?: { readonly title: string; readonly body: Markup };
}

/** Makes its runs, and writes a chapter about them. */
export type Experiment = (laboratory: Laboratory) => Promise<Chapter>;

/** Something measured, with where it comes from. */
export function figureOf(content: Markup, origin: string, commands: readonly string[]): Markup {
  const made = commands.map((command) => markup`<code>${command}</code>`);
  const list = made.flatMap((command, at) => (at === 0 ? [command] : [', ', command]));
  return markup`<figure>${content}<figcaption>${origin}. ${list}</figcaption></figure>\n`;
}

/** A plot for a wide page, and the same for a narrow one; the style of the page hides one. */
export function plotMarkup(plot: Plot | LinePlot): Markup {
  const draw = (width: number): Markup =>
    'rows' in plot ? drawPlot(plot, width) : drawLinePlot(plot, width);
  return markup`<div class="wide">${draw(plotWidth.wide)}</div>
<div class="narrow">${draw(plotWidth.narrow)}</div>`;
}

/**
 * The cells may be markup. Columns of figures are aligned to the right. On a narrow page each row
 * is a list, in which the cells have their heads beside them.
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

/** Text in which `code` stands between backticks, as in the descriptions of benchmarks. */
export function prose(text: string): Markup {
  const parts = text.split('`').map((part, at) => (at % 2 ? markup`<code>${part}</code>` : part));
  return markup`<p>${parts}</p>\n`;
}

/** A verdict that needs no colour to be understood. */
export function verdictMarkup(verdict: 'good' | 'bad' | 'open', text: string): Markup {
  const sign = { good: '✓', bad: '✗', open: '?' }[verdict];
  return markup`<span class="${verdict}">${sign} ${text}</span>`;
}
