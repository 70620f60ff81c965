/**
 * The web dashboard's two uPlot charts of client load over the whole recording: throughput, and p50
 * and p99 latency. A vertical line marks the moment that the page is showing.
 */
import uPlot from 'uplot';
import type { Scene } from '../../src/lab/recording/scene.ts';
import { durationText, exactDurationText } from '../../src/lab/recording/times.ts';
import { element, setText } from './elements.ts';
import type { RecordingSummary } from './recording-summary.ts';

/** How often the time axis of a live cluster is extended, even without new load samples. */
const growEveryMs = 500;

interface Curve {
  /** The name of a theme colour. */
  readonly colour: string;
  readonly dash?: number[];
}

interface Span {
  readonly from: number;
  readonly to: number;
}

export class LoadCharts {
  #charts: readonly uPlot[] = [];
  /** The moment that the page is showing, in seconds. */
  #at = 0;
  /** A fingerprint of the last drawing's inputs, used to skip redundant redraws. */
  #drawn = '';

  constructor() {
    this.#make();
    const dark = window.matchMedia('(prefers-color-scheme: dark)');
    dark.addEventListener('change', () => this.#make());
    const observer = new ResizeObserver(() => {
      for (const chart of this.#charts) chart.setSize(sizeIn(chart.root.parentElement));
    });
    for (const id of ['throughput', 'latency']) observer.observe(element(id));
  }

  show(
    { load: [times, calls, medians, slowest] }: RecordingSummary,
    scene: Scene,
    span: Span,
  ): void {
    const { callsPerSecond = 0, p50Ms = null, p99Ms = null } = scene.load ?? {};
    setText(element('calls'), Math.round(callsPerSecond).toLocaleString('en'));
    setText(element('latency-name'), scene.load?.isOfLeader ? 'Write latency' : 'Latency');
    setText(element('median'), p50Ms === null ? '' : durationText(p50Ms));
    setText(element('slowest'), p99Ms === null ? '' : durationText(p99Ms));
    // Quantize the time to about half a pixel, because a smaller move would not be visible.
    const step = (span.to - span.from) / 500;
    const drawn = [
      times.length,
      span.from,
      Math.floor(span.to / growEveryMs),
      Math.round(scene.at / step),
    ];
    if (drawn.join() === this.#drawn) return;
    this.#drawn = drawn.join();
    this.#at = scene.at / 1_000;
    const x = { min: span.from / 1_000, max: Math.max(span.to, span.from + 1_000) / 1_000 };
    const columns: uPlot.AlignedData[] = [
      [times, calls],
      [times, medians, slowest],
    ];
    for (const [number, chart] of this.#charts.entries()) {
      chart.setData(columns[number] ?? [[]], false);
      chart.setScale('x', x);
    }
  }

  #make(): void {
    this.#drawn = '';
    for (const chart of this.#charts) chart.destroy();
    this.#charts = [
      this.#chart('throughput', [{ colour: 'done' }]),
      this.#chart('latency', [{ colour: 'done' }, { colour: 'vote', dash: [5, 3] }], {
        values: (_chart, splits) => splits.map(durationText),
      }),
    ];
  }

  #chart(id: string, curves: readonly Curve[], yAxis: uPlot.Axis = {}): uPlot {
    const style = getComputedStyle(document.body);
    const colour = (name: string): string => colourOf(`var(--${name})`);
    const axis: uPlot.Axis = {
      stroke: colour('faint'),
      font: `11px ${style.fontFamily}`,
      grid: { stroke: colour('line'), width: 1 },
      ticks: { show: false },
    };
    const series = curves.map(({ colour: name, ...curve }): uPlot.Series => {
      return {
        stroke: colour(name),
        width: 1.5,
        points: { show: false },
        spanGaps: true,
        ...curve,
      };
    });
    const options: uPlot.Options = {
      ...sizeIn(element(id)),
      padding: [6, 12, 0, 0],
      legend: { show: false },
      cursor: { show: false },
      scales: { x: { time: false }, y: { range: (_chart, _least, most) => [0, most * 1.1 || 1] } },
      axes: [
        { ...axis, size: 18, gap: 3, space: 60, values: (_chart, splits) => splits.map(axisText) },
        { ...axis, size: 54, space: 20, ...yAxis },
      ],
      series: [{}, ...series],
      hooks: { draw: [(chart) => this.#drawMoment(chart, colour('ink'))] },
    };
    return new uPlot(options, [[], ...curves.map(() => [])], element(id));
  }

  #drawMoment({ ctx: pen, bbox, valToPos }: uPlot, colour: string): void {
    pen.fillStyle = colour;
    pen.fillRect(Math.round(valToPos(this.#at, 'x', true)), bbox.top, 1, bbox.height);
  }
}

/** Formats a label of the time axis, without the decimals that a round number does not need. */
function axisText(seconds: number): string {
  return seconds === 0 ? '0 s' : exactDurationText(Math.round(1_000 * seconds));
}

function sizeIn(view: HTMLElement | null): { width: number; height: number } {
  return {
    width: Math.max(80, view?.clientWidth ?? 0),
    height: Math.max(40, view?.clientHeight ?? 0),
  };
}

/** Resolves a CSS colour through a temporary element, because a canvas cannot use CSS variables. */
function colourOf(value: string): string {
  const probe = document.createElement('i');
  probe.style.color = value;
  document.body.append(probe);
  const { color } = getComputedStyle(probe);
  probe.remove();
  return color;
}
