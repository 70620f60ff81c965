/**
 * Draws SVG plots for CLI and benchmark reports. This file renders the dot plot shown below, and
 * provides the primitives (outer SVG element, text, shapes) that `line-plot.ts` and
 * `growth-plot.ts` also use.
 *
 *     one set at a time     ●──    ◆────         ■──       a row with three series
 *     64 sets at a time         ●──     ◆──  ■────
 *                       10 µs    100 µs     1 ms
 *
 * Each row has one mark per series at the median, with a line from the minimum to the maximum. A
 * plot with a single series on a linear scale is drawn as a bar chart instead.
 *
 * For accessibility, series differ in shape as well as colour, values are printed next to their
 * marks, and all values appear in a description for screen readers. balsa has its own plotting code
 * because plotting libraries either need a DOM or are many times larger.
 */
import { Markup, markup } from '../markup.ts';
import { digitWidth, separateLabels } from './plot-labels.ts';
import { plotStyle } from './plot-style.ts';
import { type Scale, type ScaleKind, scaleOf } from './scale.ts';
import { wrappedLines } from './wrapped-lines.ts';

/** One data point: the median, minimum and maximum of a measurement. */
export interface PlotMark {
  readonly median: number;
  readonly min: number;
  readonly max: number;
  /** The label next to the mark. Default: the formatted median. */
  readonly text?: string;
}

export interface PlotRow {
  readonly label: string;
  /** The data size at which this row was measured. Used as the x value in a plot with `panels`. */
  readonly size?: number;
  /** The row's marks, keyed by series name. */
  readonly marks: Readonly<Record<string, PlotMark>>;
}

export interface Plot {
  /** A kebab-case name, used for the file name and in the ids of SVG elements. */
  readonly name: string;
  readonly title: string;
  readonly scale: ScaleKind;
  /** Formats a value for display. */
  readonly show: (value: number) => string;
  /** For `growthPlotFile`: maps the name of each series to the value formatter for its panel. */
  readonly panels?: Readonly<Record<string, (value: number) => string>>;
  readonly rows: readonly PlotRow[];
}

/**
 * The layout widths in pixels. Text appears at its intended size when a page shows a plot unscaled.
 */
export const plotWidth = { wide: 720, narrow: 350 } as const;

/**
 * The scale factor for standalone files. They use the narrow layout, which is legible on a phone,
 * and are enlarged on screens that have the space.
 */
const fileZoom = 1.3;

/**
 * Renders a plot as a standalone SVG file. `note` is a footnote, such as the source of the data.
 */
export function plotFile(plot: Plot, note: string): string {
  return `${drawPlot(plot, plotWidth.narrow, note)}\n`;
}

/**
 * Renders a plot as an SVG element. Without `note`, the enclosing page must include `plotStyle`.
 * With `note`, the SVG is standalone: it embeds the style and shows the note as a footnote.
 */
export function drawPlot(plot: Plot, width: number, note?: string): Markup {
  const frame = layoutOf(plot, width);
  const { seriesNames, top, bottom } = frame;
  const height = bottom + 30;
  const description = plot.rows.map(sentenceOf(plot)).join(' ');
  const content = markup`${seriesNames.length > 1 ? legend(seriesNames, width).entries : ''}\
${grid(frame, plot.show)}
${plot.rows.map((row, place) => rowMarkup(plot, frame, { row, y: top + place * frame.step }))}`;
  return framed(plot, { width, height, description, note }, content);
}

interface Canvas {
  readonly width: number;
  /** The height in pixels, assuming a one-line title and no footnote. */
  readonly height: number;
  /** A text version of the plot for screen readers. */
  readonly description: string;
  readonly note: string | undefined;
}

/** Wraps a plot's content in an `<svg>` element, adding the background, title and footnote. */
export function framed(plot: Pick<Plot, 'name' | 'title'>, paper: Canvas, content: Markup): Markup {
  const { width, description, note } = paper;
  const titles = wrappedLines(plot.title, (width - 2 * margin) / titleLetterWidth);
  const notes = wrappedLines(note ?? '', (width - 2 * margin) / digitWidth);
  const shift = (titles.length - 1) * rowHeight;
  const height = paper.height + shift + notes.length * rowHeight;
  const zoom = note === undefined ? 1 : fileZoom;
  const id = `${plot.name}-${width}`;
  return markup`<svg class="plot" xmlns="http://www.w3.org/2000/svg" width="${round(width * zoom)}" \
height="${round(height * zoom)}" viewBox="0 0 ${width} ${height}" role="img" \
aria-labelledby="${id}-title ${id}-text">
<title id="${id}-title">${plot.title}</title>
<desc id="${id}-text">${description}</desc>
${note === undefined ? '' : new Markup(`<style>${plotStyle}</style>\n`)}\
<rect class="paper" width="${width}" height="${height}" rx="6"/>
${titles.map((line, at) => text(line, { x: margin, y: 24 + at * rowHeight, kind: 'title' }))}\
${shift > 0 ? markup`<g transform="translate(0 ${shift})">${content}</g>` : content}\
${notes.map((line, at) => text(line, { x: margin, y: paper.height + shift + 9 + at * rowHeight, kind: 'faint' }))}</svg>`;
}

/** The computed layout of a plot. Coordinates are in pixels. */
interface Layout {
  readonly seriesNames: readonly string[];
  readonly areBars: boolean;
  /** Whether labels are placed above their rows instead of to the left. */
  readonly isNarrow: boolean;
  readonly left: number;
  readonly right: number;
  readonly top: number;
  readonly bottom: number;
  /** The vertical distance between rows. */
  readonly step: number;
  readonly scale: Scale;
}

export const margin = 14;
/**
 * The width of a letter in pixels. This is a generous estimate, because no font is available to
 * measure.
 */
export const letterWidth = 7.4;
const titleLetterWidth = 9;
export const rowHeight = 19;

function layoutOf({ rows, scale: kind, show }: Plot, width: number): Layout {
  const marks = rows.flatMap((row) => Object.values(row.marks));
  const seriesNames = [...new Set(rows.flatMap((row) => Object.keys(row.marks)))];
  const areBars = seriesNames.length === 1 && kind === 'linear';
  const isNarrow = width < 500;
  const labelWidth = letterWidth * Math.max(...rows.map(({ label }) => label.length)) + 10;
  const valueWidth = digitWidth * Math.max(...marks.map((mark) => textOf(mark, show).length));
  const step = (areBars ? 26 : 40) + (isNarrow ? 18 : 0);
  const top = seriesNames.length > 1 ? legend(seriesNames, width).bottom : 40;
  return {
    ...{ seriesNames, areBars, isNarrow, step, top },
    left: margin + (isNarrow ? 0 : labelWidth) + (areBars ? 0 : valueWidth / 2),
    right: width - margin - (areBars ? valueWidth + 6 : valueWidth / 2),
    bottom: top + rows.length * step,
    scale: scaleOf(
      kind,
      marks.flatMap(({ min, max }) => [min, max]),
    ),
  };
}

function textOf({ text: own, median }: PlotMark, show: Plot['show']): string {
  return own ?? show(median);
}

/** Describes a row for screen readers: `one set at a time: p50 102 µs, p99 544 µs.` */
function sentenceOf({ show }: Plot): (row: PlotRow) => string {
  return ({ label, marks }) => {
    const parts = Object.entries(marks).map(([name, mark]) => `${name} ${textOf(mark, show)}`);
    return `${label}: ${parts.join(', ')}.`;
  };
}

interface TextPosition {
  readonly x: number;
  readonly y: number;
  readonly anchor?: 'start' | 'middle' | 'end';
  readonly kind?: 'label' | 'value' | 'faint' | 'title' | 'halo';
}

export function text(
  content: string,
  { x, y, anchor = 'start', kind = 'label' }: TextPosition,
): Markup {
  return markup`<text x="${round(x)}" y="${round(y)}" text-anchor="${anchor}" class="${kind}">\
${content}</text>\n`;
}

function legend(names: readonly string[], width: number): { entries: Markup; bottom: number } {
  const start = margin + 5;
  let [x, y] = [start, 44];
  const entries = names.map((name, series) => {
    const neededWidth = 12 + name.length * letterWidth;
    if (x > start && x + neededWidth > width) [x, y] = [start, y + rowHeight];
    const at = x;
    x += neededWidth + 18;
    return [shape(series, at, y), text(name, { x: at + 12, y: y + 4 })];
  });
  return { entries: markup`${entries}`, bottom: y + 18 };
}

function grid({ scale, left, right, top, bottom }: Layout, show: Plot['show']): Markup {
  const widest = Math.max(...scale.ticks.map((tick) => tickText(show, tick).length));
  const every = Math.ceil(((digitWidth * widest + 4) * (scale.ticks.length - 1)) / (right - left));
  const lines = scale.ticks.map((tick, at) => {
    const x = round(left + scale.at(tick) * (right - left));
    const label = tickText(show, tick);
    return [
      markup`<line class="grid" x1="${x}" y1="${top}" x2="${x}" y2="${bottom}"/>`,
      at % every > 0 ? '' : text(label, { x, y: bottom + 17, anchor: 'middle', kind: 'faint' }),
    ];
  });
  return markup`${lines}`;
}

/** Formats an axis tick, dropping all-zero decimals: `1.00 ms` becomes `1 ms`. */
export function tickText(show: Plot['show'], tick: number): string {
  return show(tick).replace(/\.0+(?!\d)/, '');
}

function rowMarkup(
  { show }: Plot,
  frame: Layout,
  { row, y }: { readonly row: PlotRow; readonly y: number },
): Markup {
  const { seriesNames, scale, left, right, areBars, isNarrow, step } = frame;
  const at = (value: number): number => round(left + scale.at(value) * (right - left));
  const middle = y + step - (areBars ? 13 : 12);
  const marks = seriesNames.flatMap((name, series) => {
    const mark = row.marks[name];
    return mark === undefined
      ? []
      : { series, mark, x: at(mark.median), label: textOf(mark, show) };
  });
  const labelY = isNarrow ? y + 14 : middle + 4;
  const drawn = marks.map(({ series, mark, x }) => [
    areBars
      ? markup`<rect class="s0" x="${left}" y="${middle - 8}" \
width="${round(x - left)}" height="16"/>`
      : '',
    spread(mark, { series: areBars ? undefined : series, at, y: middle }),
    areBars ? '' : shape(series, x, middle),
  ]);
  const values = areBars
    ? marks.map(({ mark, label }) =>
        text(label, { x: at(mark.max) + 6, y: middle + 4, kind: 'value' }),
      )
    : separateLabels(marks, { left, right }).map(({ x, label }) =>
        text(label, { x, y: middle - 10, anchor: 'middle', kind: 'value' }),
      );
  return markup`${text(row.label, { x: margin, y: labelY })}${drawn}${values}`;
}

/** Draws the line from a mark's minimum to its maximum, if they differ. */
function spread(
  { min, max }: PlotMark,
  { series, at, y }: { series: number | undefined; at: (value: number) => number; y: number },
): Markup | string {
  if (min === max) return '';
  const kind = series === undefined ? 'faint' : `s${series}`;
  return markup`<line class="${kind}" x1="${at(min)}" y1="${y}" x2="${at(max)}" y2="${y}"/>`;
}

/**
 * Draws the symbol for a series. By index: a circle, a diamond, a square, and triangles that point
 * up, down and right.
 */
export function shape(series: number, x: number, y: number): Markup {
  const paths = ['M-5 0a5 5 0 1 0 10 0a5 5 0 1 0-10 0', 'M-6 0L0-6L6 0L0 6', 'M-4.5-4.5h9v9h-9'];
  const path = [...paths, 'M-6 5L0-6L6 5', 'M-6-5L0 6L6-5'][series] ?? 'M-5-6L6 0L-5 6';
  const place = `translate(${round(x)} ${round(y)})`;
  return markup`<path class="s${series}" transform="${place}" d="${path}z"/>\n`;
}

export function round(value: number): number {
  return Math.round(value * 10) / 10;
}
