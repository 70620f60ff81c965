/**
 * Draws an SVG line chart with one or more series, for CLI and benchmark reports.
 *
 *     ● 3 nodes  ◆ 5 nodes         the legend, which wraps onto more lines if needed
 *               ┊ heal             a marker, which labels an event at this x
 *     10 ms ────┊───◆──────
 *      1 ms ●───●───●──────        a point can have an error bar from `min` to `max`
 *           0   5   10
 */
import { type Markup, markup } from '../markup.ts';
import { framed, letterWidth, margin, round, rowHeight, shape, text, tickText } from './plot.ts';
import { digitWidth } from './plot-labels.ts';
import { stylesCount } from './plot-style.ts';
import { type Scale, type ScaleKind, scaleBetween, scaleOf } from './scale.ts';
import { wrappedLines } from './wrapped-lines.ts';

export interface LinePoint {
  readonly x: number;
  /** `undefined` leaves a gap in the line. */
  readonly y: number | undefined;
  readonly min?: number;
  readonly max?: number;
}

export interface LineSeries {
  /** The name in the legend. A series with an empty name is left out of the legend. */
  readonly name: string;
  readonly points: readonly LinePoint[];
  /** Default `solid`. */
  readonly line?: 'solid' | 'dashed' | 'none';
  /** Whether to draw a shape at each point. Default true. */
  readonly hasMarks?: boolean;
  /** The index of the colour and shape. Default: the position of the series in the plot. */
  readonly style?: number;
}

export interface Axis {
  readonly label: string;
  readonly scale: ScaleKind;
  readonly show: (value: number) => string;
  /**
   * Tick values in ascending order. The axis runs from the first to the last. Default: round
   * numbers.
   */
  readonly ticks?: readonly number[];
}

export interface LinePlot {
  /** A kebab-case name, used in the ids of SVG elements. */
  readonly name: string;
  readonly title: string;
  readonly x: Axis;
  readonly y: Axis;
  readonly series: readonly LineSeries[];
  /** Labelled vertical lines. A label is omitted if there is no space for it. */
  readonly markers?: readonly { readonly x: number; readonly label: string }[];
}

/** The plotting area in pixels, and the functions that map data values into it. */
interface Area {
  readonly left: number;
  readonly right: number;
  readonly top: number;
  readonly bottom: number;
  readonly xOf: (value: number) => number;
  readonly yOf: (value: number) => number;
}

const markerRowsMax = 5;
/** The approximate number of points per series in the description for screen readers. */
const describedPointsMax = 12;

/**
 * Renders a line chart as an SVG element. Without `note`, the enclosing page must include
 * `plotStyle`. With `note`, the SVG is standalone: it embeds the style and shows the note as a
 * footnote.
 */
export function drawLinePlot(plot: LinePlot, width: number, note?: string): Markup {
  const points = plot.series.flatMap((series) => series.points);
  const xs = [...points, ...(plot.markers ?? [])].map(({ x }) => x);
  const ys = points.flatMap(({ y, min, max }) => [y ?? [], min ?? [], max ?? []].flat());
  const [across, up] = [scaleFor(plot.x, xs), scaleFor(plot.y, ys)];
  const left = margin + 8 + Math.max(...up.ticks.map((tick) => tickWidth(plot.y, tick)));
  const right = width - margin - tickWidth(plot.x, across.ticks.at(-1) ?? 0) / 2;
  const xOf = (value: number): number => round(left + across.at(value) * (right - left));
  const legend = legendOf(plot, width);
  const markers = placeMarkers(plot, xOf, width);
  const markerRows = Math.max(0, ...markers.map(({ row }) => row + 1));
  const top = legend.bottom + 34 + markerRows * rowHeight;
  const bottom = top + (width < 500 ? 180 : 230);
  const yOf = (value: number): number => round(bottom - up.at(value) * (bottom - top));
  const area = { left, right, top, bottom, xOf, yOf };
  const content = markup`${[
    legend.entries,
    text(plot.y.label, { x: margin, y: legend.bottom + 20, kind: 'faint' }),
    grid(plot, area, { across, up }),
    text(plot.x.label, { x: (left + right) / 2, y: bottom + 38, anchor: 'middle', kind: 'faint' }),
    markers.map(({ x, row }) => {
      const y = top - (row + 1) * rowHeight;
      return markup`<path class="faint marker" d="M${x} ${y}V${bottom}"/>`;
    }),
    markers.map(({ start, row, label }) => {
      return row < 0 ? '' : text(label, { x: start, y: top - 8 - row * rowHeight, kind: 'halo' });
    }),
    plot.series.map((series, place) => seriesMarkup(series, styleOf(series, place), area)),
  ]}`;
  const height = bottom + 50;
  return framed(plot, { width, height, description: descriptionOf(plot), note }, content);
}

function scaleFor({ scale, ticks }: Axis, values: readonly number[]): Scale {
  return ticks === undefined ? scaleOf(scale, [0, ...values]) : scaleBetween(scale, ticks);
}

function tickWidth({ show }: Axis, tick: number): number {
  return digitWidth * tickText(show, tick).length;
}

function styleOf({ style }: LineSeries, place: number): number {
  return (style ?? place) % stylesCount;
}

function legendOf({ series }: LinePlot, width: number): { entries: Markup[]; bottom: number } {
  let [x, y] = [margin, 44];
  const entries = series.flatMap((one, place) => {
    if (one.name === '') return [];
    const neededWidth = 30 + one.name.length * letterWidth;
    if (x > margin && x + neededWidth > width) [x, y] = [margin, y + rowHeight];
    const [at, style] = [round(x), styleOf(one, place)];
    x += neededWidth + 10;
    const mark = one.hasMarks === false ? '' : shape(style, at + 11, y);
    const sample = curve(one, style, `M${at} ${y}h22`);
    const lines = wrappedLines(one.name, (width - margin - 30) / letterWidth);
    const name = lines.map((line, row) => text(line, { x: at + 28, y: y + 4 + row * rowHeight }));
    y += (lines.length - 1) * rowHeight;
    return markup`${sample}${mark}${name}`;
  });
  return { entries, bottom: entries.length === 0 ? 26 : y + 6 };
}

/**
 * Assigns each marker label to the lowest row in which it overlaps no other label, or to row -1 if
 * it fits in none.
 */
function placeMarkers({ markers = [] }: LinePlot, xOf: Area['xOf'], width: number) {
  const starts = new Array<number>(markerRowsMax).fill(width);
  // Work from right to left, so that the line of a higher label passes to the left of lower labels.
  return markers
    .toSorted((one, other) => other.x - one.x)
    .map(({ x: value, label }) => {
      const [x, neededWidth] = [xOf(value), label.length * digitWidth];
      const start = x + 4 + neededWidth < width ? x + 4 : Math.max(margin, x - 4 - neededWidth);
      const row = starts.findIndex((taken) => start + neededWidth <= taken);
      if (row >= 0) starts[row] = start - 6;
      return { x, start, row, label };
    });
}

function grid(plot: LinePlot, area: Area, scales: Record<'across' | 'up', Scale>): Markup {
  const { left, right, top, bottom, xOf, yOf } = area;
  const rows = scales.up.ticks.map((tick) => {
    const y = yOf(tick);
    return [
      markup`<path class="grid" d="M${round(left)} ${y}H${round(right)}"/>`,
      text(tickText(plot.y.show, tick), { x: left - 8, y: y + 4, anchor: 'end', kind: 'faint' }),
    ];
  });
  let taken = 0;
  const columns = scales.across.ticks.map((tick) => {
    const [x, half] = [xOf(tick), tickWidth(plot.x, tick) / 2];
    const line = markup`<path class="grid" d="M${x} ${top}V${bottom}"/>`;
    if (x - half < taken) return line;
    taken = x + half + 4;
    const label = tickText(plot.x.show, tick);
    return [line, text(label, { x, y: bottom + 19, anchor: 'middle', kind: 'faint' })];
  });
  return markup`${rows}${columns}`;
}

function seriesMarkup(series: LineSeries, style: number, { xOf, yOf }: Area): Markup {
  const { points, hasMarks = true } = series;
  const steps = points.map(({ x, y }, at) => {
    if (y === undefined) return '';
    // The zero-length segment `h0` makes an isolated point between two gaps visible as a dot.
    return points[at - 1]?.y === undefined ? `M${xOf(x)} ${yOf(y)}h0` : `L${xOf(x)} ${yOf(y)}`;
  });
  const marks = points.map(({ x, y, min = y ?? 0, max = y ?? 0 }) => {
    if (y === undefined) return '';
    const whisker = `M${xOf(x)} ${yOf(min)}m-3 0h6m-3 0V${yOf(max)}m-3 0h6`;
    return [
      min === max ? '' : markup`<path class="s${style}" d="${whisker}"/>`,
      hasMarks ? shape(style, xOf(x), yOf(y)) : '',
    ];
  });
  return markup`${curve(series, style, steps.join(''))}${marks}`;
}

function curve({ line = 'solid' }: LineSeries, style: number, path: string): Markup | string {
  return line === 'none' ? '' : markup`<path class="s${style} curve ${line}" d="${path}"/>\n`;
}

/** Describes the chart for screen readers: `3 nodes: 11 ms at 5 ms, 81 ms at 40 ms.` */
function descriptionOf({ series, markers = [], x: across, y: up }: LinePlot): string {
  const sentences = series.map(({ name, points }) => {
    const step = Math.ceil(points.length / describedPointsMax);
    const spoken = points.flatMap(({ x, y }, at) => {
      return y === undefined || at % step > 0 ? [] : `${up.show(y)} at ${across.show(x)}`;
    });
    return `${name || up.label}: ${spoken.join(', ')}.`;
  });
  const events = markers.map(({ x, label }) => `At ${across.show(x)}: ${label}.`);
  return [...sentences, ...events].join(' ');
}
