/**
 * Draws an SVG plot for the benchmark report that shows how measurements scale with data size. Each
 * series gets its own log-log panel.
 *
 *          ╱    ╱       A dashed guide from each point shows linear growth. If the next
 *        ╱    ╱ ●       point lies above the guide, growth is superlinear: the point gets a
 *      ●────●╱          different colour and shape, and the panel's title says so.
 *     10K  100K  1M
 *
 * All panels span the same ratio on the y axis, so their slopes can be compared.
 */
import { type Markup, markup } from '../markup.ts';
import { framed, margin, type Plot, plotWidth, round, shape, text } from './plot.ts';
import { separateLabels } from './plot-labels.ts';

interface Point {
  readonly label: string;
  readonly size: number;
  readonly value: number;
  /** The value that linear growth from the previous point would have produced. */
  readonly proportional: number;
}

interface Panel {
  readonly name: string;
  readonly show: Plot['show'];
  readonly points: readonly Point[];
}

const top = 82;
const panelWidth = plotWidth.narrow - 2 * margin;
const panelHeight = 190;
/** The padding around a panel's points in pixels, which leaves space for their labels. */
const inset = { left: 30, right: 50, top: 34, bottom: 56 };

/** Renders a plot that has `panels` as a standalone SVG file, with `note` as its footnote. */
export function growthPlotFile(plot: Plot, note: string): string {
  const panels = Object.entries(plot.panels ?? {}).map(([name, show]) => {
    return { name, show, points: pointsOf(plot, name) };
  });
  const span = Math.max(1, ...panels.map(({ points }) => spanOf(points.flatMap(heightsOf))));
  const drawn = panels.map((panel, at) => {
    return markup`<g transform="translate(${margin} ${top + at * panelHeight})">
${panelMarkup(panel, span)}</g>\n`;
  });
  const height = top + panels.length * panelHeight;
  const description = panels.map(sentenceOf).join(' ');
  const frame = { width: plotWidth.narrow, height, description, note };
  return `${framed(plot, frame, markup`${legend()}${drawn}`)}\n`;
}

function pointsOf({ rows }: Plot, series: string): Point[] {
  const found = rows.flatMap(({ label, size = 1, marks }) => {
    const value = marks[series]?.median ?? 0;
    return value > 0 ? { label, size, value } : [];
  });
  return found.map((point, at) => {
    const before = found[at - 1] ?? point;
    return { ...point, proportional: before.value * (point.size / before.size) };
  });
}

const isSuperlinear = ({ value, proportional }: Point): boolean => value > proportional;

const heightsOf = ({ value, proportional }: Point): number[] => [value, proportional];

/** Returns the number of orders of magnitude between the smallest and the largest value. */
function spanOf(values: readonly number[]): number {
  return values.length === 0 ? 0 : Math.log10(Math.max(...values) / Math.min(...values));
}

/** Describes a panel for screen readers: `get: 10K 1.0 µs, 100K 12 µs (faster than the data).` */
function sentenceOf({ name, show, points }: Panel): string {
  const parts = points.map((point) => {
    return `${point.label} ${show(point.value)}${isSuperlinear(point) ? ' (faster than the data)' : ''}`;
  });
  return `${name}: ${parts.join(', ')}.`;
}

function legend(): Markup {
  return markup`${[
    line('faint', [margin, 44], [margin + 26, 44]),
    text('grows as the data does', { x: margin + 34, y: 48 }),
    shape(0, 20, 63),
    text('grows no faster', { x: 32, y: 67 }),
    shape(1, 170, 63),
    text('grows faster', { x: 182, y: 67 }),
  ]}`;
}

function panelMarkup({ name, show, points }: Panel, span: number): Markup {
  const sizes = points.map(({ size }) => size);
  const least = { size: Math.min(...sizes), value: Math.min(...points.map((one) => one.value)) };
  const bottom = panelHeight - inset.bottom;
  const perSize = (panelWidth - inset.left - inset.right) / (spanOf(sizes) || 1);
  const placeOf = (size: number, value: number): Place => [
    round(inset.left + perSize * Math.log10(size / least.size)),
    round(bottom - ((bottom - inset.top) / span) * Math.log10(value / least.value)),
  ];
  const lines = points.map((point, at) => {
    const { label, size, value, proportional } = point;
    const [x] = placeOf(size, value);
    const axis = [
      line('grid', [x, inset.top - 6], [x, bottom + 8]),
      text(label, { x, y: bottom + 39, anchor: 'middle', kind: 'faint' }),
    ];
    const before = points[at - 1];
    if (before === undefined) return axis;
    const from = placeOf(before.size, before.value);
    const kind = isSuperlinear(point) ? 's1' : 's0';
    const guide = line('faint', from, placeOf(size, proportional));
    return [axis, guide, line(kind, from, placeOf(size, value))];
  });
  const marks = points.map((one) =>
    shape(isSuperlinear(one) ? 1 : 0, ...placeOf(one.size, one.value)),
  );
  const labels = points.map(({ size, value }) => {
    return { x: placeOf(size, value)[0], label: show(value) };
  });
  const values = separateLabels(labels, { left: 0, right: panelWidth }).map(({ x, label }) =>
    text(label, { x, y: bottom + 24, anchor: 'middle', kind: 'value' }),
  );
  const title = points.some(isSuperlinear) ? `${name} grows faster than the data` : name;
  return markup`${text(title, { x: 0, y: 16, kind: 'title' })}${lines}${marks}${values}`;
}

type Place = readonly [x: number, y: number];

/** Draws a line with the CSS class `kind`. Lines of class `faint` are dashed. */
function line(kind: string, [x1, y1]: Place, [x2, y2]: Place): Markup {
  const dashes = kind === 'faint' ? markup` stroke-dasharray="4 4"` : '';
  return markup`<line class="${kind}" x1="${x1}" y1="${y1}" x2="${x2}" y2="${y2}"${dashes}/>\n`;
}
