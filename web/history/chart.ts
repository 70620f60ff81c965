/**
 * Draws the timeline on the history page, which visualizes a linearizability check. Each client has
 * a row, each operation is a bar, and a dot marks its linearization point. `Chart` also owns the
 * viewport (pan, zoom and scroll) and finds the bar under the pointer.
 *
 * Horizontal "positions" are in the units of the `Timeline`'s axis, not pixels. The chart uses a
 * canvas rather than DOM elements, because every wheel event may redraw ten thousand bars.
 */
import { Brush } from '../shared/brush.ts';
import { ClusterLanes, laneHeight } from './cluster-lanes.ts';
import type { Bar, Timeline } from './timeline.ts';

/** Sizes in pixels. */
const gutterMax = 92;
export const rowHeight = 30;
const barHeight = 20;
const axisHeight = 26;
const margin = 12;

interface Position {
  readonly x: number;
  readonly y: number;
}

export class Chart {
  #timeline: Timeline;
  #lanes: ClusterLanes;
  /** The width of the left column, which holds the row names. */
  #gutter = gutterMax;
  /** The visible range of the axis. */
  from = 0;
  to = 1;
  /** The vertical scroll offset of the rows, in pixels. */
  scroll = 0;
  /** The outlined bars: `hovered` is under the pointer, and `selected` was selected by a click. */
  hovered: Bar | undefined;
  selected: Bar | undefined;
  readonly #view: HTMLElement;
  readonly #canvas: HTMLCanvasElement;
  // The size is cached once per frame, because querying the DOM for it takes longer than drawing a
  // bar.
  #width = 1;
  #height = 1;

  constructor(view: HTMLElement, canvas: HTMLCanvasElement, timeline: Timeline) {
    this.#view = view;
    this.#canvas = canvas;
    this.#timeline = timeline;
    this.#lanes = new ClusterLanes(timeline);
  }

  get timeline(): Timeline {
    return this.#timeline;
  }

  set timeline(timeline: Timeline) {
    this.#timeline = timeline;
    this.#lanes = new ClusterLanes(timeline);
  }

  get #axisWidth(): number {
    return this.#width - this.#gutter - margin;
  }

  /** The y coordinate at which the client rows begin. */
  get #head(): number {
    return axisHeight + this.#lanes.height + 4;
  }

  /**
   * Converts a pixel's x coordinate to an axis position. Returns `undefined` in the name column.
   */
  positionAt(x: number): number | undefined {
    if (x < this.#gutter) return undefined;
    return this.from + ((x - this.#gutter) / this.#axisWidth) * (this.to - this.from);
  }

  /** Returns the bar at a pixel. If two bars touch there, the one invoked last wins. */
  barAt({ x, y }: Position): Bar | undefined {
    const row = Math.floor((y - this.#head + this.scroll) / rowHeight);
    const position = this.positionAt(x);
    if (position === undefined || y < this.#head) return undefined;
    const slack = (3 * (this.to - this.from)) / this.#axisWidth;
    return this.timeline.rows[row]?.bars.findLast(
      ({ begin, end }) => begin - slack <= position && position <= end + slack,
    );
  }

  /** Shows this range of the axis, clamped to the timeline's extent. */
  moveTo(from: number, to: number): void {
    const { end } = this.timeline.scale;
    const least = Math.max(end / 1e7, 1e-3);
    const span = Math.min(Math.max(to - from, least), end * 1.1);
    this.from = Math.min(Math.max(from, -0.05 * end), 1.05 * end - span);
    this.to = this.from + span;
    this.draw();
  }

  /** Scales the visible range by `factor`, keeping the position at pixel `x` fixed. */
  zoom(factor: number, x: number): void {
    const position = this.positionAt(Math.max(this.#gutter, x)) ?? 0;
    this.moveTo(
      position - (position - this.from) * factor,
      position + (this.to - position) * factor,
    );
  }

  /** Pans both axes by a pointer offset, relative to the viewport at the start of the drag. */
  drag(start: Pick<Chart, 'from' | 'to' | 'scroll'>, { x, y }: Position): void {
    const by = (x / this.#axisWidth) * (start.to - start.from);
    this.scrollTo(start.scroll - y);
    this.moveTo(start.from - by, start.to - by);
  }

  scrollTo(y: number): void {
    const height = this.#head + this.timeline.rows.length * rowHeight + 8;
    this.scroll = Math.max(0, Math.min(y, height - this.#view.clientHeight));
  }

  scrollBy(pixels: number): void {
    this.scrollTo(this.scroll + pixels);
    this.draw();
  }

  /** Zooms out to show the entire timeline. */
  showAll(): void {
    this.scrollTo(0);
    this.moveTo(-0.01 * this.timeline.scale.end, this.timeline.scale.end);
  }

  /**
   * Zooms to a bar and the operations leading up to it, starting at `before`, however long they
   * took.
   */
  show({ row, begin, end }: Bar, before: Bar | undefined): void {
    const span = Math.max(end - (before?.begin ?? begin), (end - begin) * 3, 1e-3);
    this.scrollTo(row * rowHeight - this.#view.clientHeight / 2);
    this.moveTo(end - span * 1.1, end + span * 0.25);
  }

  draw(): void {
    const pen = this.#canvas.getContext('2d');
    if (pen === null) return;
    const ratio = window.devicePixelRatio || 1;
    const { clientWidth: width, clientHeight: height } = this.#view;
    this.#width = width;
    this.#height = height;
    this.#canvas.width = Math.round(width * ratio);
    this.#canvas.height = Math.round(height * ratio);
    pen.scale(ratio, ratio);
    const brush = new Brush(this.#canvas, pen);
    const names = [...this.#laneNames, ...this.timeline.rows.map(({ client }) => client)];
    const widest = Math.max(0, ...names.map((name) => brush.measure(name, 12)));
    this.#gutter = Math.min(gutterMax, widest + 2 * margin);
    this.#drawRows(brush);
    pen.save();
    pen.beginPath();
    pen.rect(this.#gutter, 0, width - this.#gutter, height);
    pen.clip();
    this.#drawBands(brush);
    for (const { bars } of this.timeline.rows) this.#drawBars(brush, bars);
    this.#drawEffects(brush);
    pen.restore();
    this.#drawNames(brush);
    const xOf = (position: number): number => this.#xOf(position);
    this.#lanes.draw(brush, { top: axisHeight, left: this.#gutter, right: width, xOf });
    this.#drawLaneNames(brush);
    this.#drawAxis(brush);
  }

  #xOf(position: number): number {
    return this.#gutter + ((position - this.from) / (this.to - this.from)) * this.#axisWidth;
  }

  #topOf(row: number): number {
    return this.#head + row * rowHeight - this.scroll;
  }

  #drawRows({ pen, useColour }: Brush): void {
    useColour('paper');
    pen.fillRect(0, 0, this.#width, this.#height);
    useColour('stripe');
    for (let row = 0; row < this.timeline.rows.length; row += 2) {
      pen.fillRect(0, this.#topOf(row), this.#width, rowHeight);
    }
  }

  #drawBands({ pen, useColour }: Brush): void {
    useColour('band');
    for (const { begin, end } of this.timeline.bands) {
      const [left, right] = [this.#xOf(begin), this.#xOf(end)];
      if (right < this.#gutter || left > this.#width) continue;
      pen.fillRect(left, this.#head, Math.max(1, right - left), this.#height);
    }
  }

  #drawBars(brush: Brush, bars: readonly Bar[]): void {
    const top = this.#topOf(bars[0]?.row ?? 0) + (rowHeight - barHeight) / 2;
    if (top + barHeight < this.#head || top > this.#height) return;
    // Of the bars that are thinner than a pixel, draw only one per pixel column.
    let drawn = -1;
    for (const bar of bars) {
      const [left, right] = [this.#xOf(bar.begin), this.#xOf(bar.end)];
      if (right < this.#gutter || left > this.#width) continue;
      if (!bar.isStuck && right - left < 1 && Math.floor(left) === drawn) continue;
      drawn = Math.floor(left);
      this.#drawBar(brush, bar, { left, right, top });
    }
  }

  #drawBar(
    { pen, useColour, write }: Brush,
    bar: Bar,
    { left, right, top }: { left: number; right: number; top: number },
  ): void {
    const [, , , outcome, label] = bar.operation;
    const kind = bar.isStuck ? 'bad' : outcome;
    const width = Math.max(bar.isStuck ? 4 : 1.5, right - left - 1);
    pen.globalAlpha = kind === 'info' && bar.effect === undefined ? 0.55 : 1;
    useColour(kind);
    pen.beginPath();
    if (width > 6) pen.roundRect(left, top, width, barHeight, 4);
    else pen.rect(left, top, width, barHeight);
    pen.fill();
    pen.globalAlpha = 1;
    if (bar === this.hovered || bar === this.selected) {
      useColour('ink');
      pen.lineWidth = 1.5;
      pen.stroke();
    }
    const x = Math.max(left, this.#gutter) + 6;
    const space = Math.min(right, this.#width) - x - 6;
    if (space < 14) return;
    useColour(`${kind}-ink`);
    write(label, { x, y: top + barHeight / 2 + 0.5, space });
  }

  /** Draws a dot at each operation's linearization point. */
  #drawEffects({ pen, useColour }: Brush): void {
    const { order, scale, rows } = this.timeline;
    const isDense = this.#axisWidth * (scale.end / (this.to - this.from)) < 3 * order.length;
    // As with bars, one dot per pixel column of a row is enough.
    const drawn = rows.map(() => -1);
    useColour('dot');
    for (const { row, effect } of order) {
      if (effect === undefined || effect.position < this.from || effect.position > this.to)
        continue;
      const [x, y] = [this.#xOf(effect.position), this.#topOf(row) + rowHeight - 5];
      if (y < this.#head || y > this.#height) continue;
      if (isDense && Math.floor(x) === drawn[row]) continue;
      drawn[row] = Math.floor(x);
      pen.beginPath();
      pen.arc(x, y, isDense ? 1.2 : 3, 0, 7);
      pen.fill();
    }
  }

  #drawAxis({ pen, useColour, measure, write }: Brush): void {
    useColour('paper');
    pen.fillRect(0, 0, this.#width, axisHeight);
    useColour('line');
    pen.fillRect(0, axisHeight, this.#width, 1);
    const rough = (this.to - this.from) / Math.max(2, this.#axisWidth / 140);
    const power = 10 ** Math.floor(Math.log10(rough));
    const step = power * ([1, 2, 5].find((by) => by * power >= rough) ?? 10);
    const textOf = this.#tickText(step);
    for (let position = Math.ceil(this.from / step) * step; position <= this.to; position += step) {
      const x = Math.round(this.#xOf(position));
      useColour('line');
      pen.fillRect(x, axisHeight - 6, 1, 6);
      const space = this.#width - x - 4;
      useColour('faint');
      if (measure(textOf(position), 11) > space) continue;
      write(textOf(position), { x: x + 4, y: axisHeight / 2, space, size: 11 });
    }
  }

  /**
   * Returns a formatter for axis labels. All labels use the same unit, with enough digits to tell
   * adjacent ticks apart.
   */
  #tickText(step: number): (position: number) => string {
    const { time } = this.timeline.scale;
    const [first, last] = [time(this.from), time(this.to)];
    const largest = Math.max(Math.abs(first), Math.abs(last));
    const [unit, name] = largest >= 1e6 ? [1e6, 's'] : largest >= 1e3 ? [1e3, 'ms'] : [1, 'µs'];
    const apart = ((last - first) * step) / (this.to - this.from) || 1;
    const digits = Math.min(9, Math.max(0, Math.ceil(-Math.log10(apart / unit) - 1e-9)));
    return (position) => {
      const shown = (time(position) / unit).toFixed(digits);
      return `${Number(shown) === 0 ? '0' : shown} ${name}`;
    };
  }

  get #laneNames(): readonly string[] {
    return this.#lanes.leaders.map((leader) => `leader ${leader}`);
  }

  #drawLaneNames({ useColour, write }: Brush): void {
    useColour('faint');
    for (const [lane, name] of this.#laneNames.entries()) {
      write(name, { x: margin, y: axisHeight + (lane + 0.5) * laneHeight, space: this.#gutter });
    }
  }

  #drawNames({ useColour, write }: Brush): void {
    useColour('faint');
    for (const [row, { client }] of this.timeline.rows.entries()) {
      const y = this.#topOf(row) + rowHeight / 2;
      if (y > this.#head) write(client, { x: margin, y, space: this.#gutter - 16 });
    }
  }
}
