/** Tests the SVG plots of benchmark results: axis scales, labels, accessibility and escaping. */
import test from 'ava';
import { benchmark, type Result } from '../../../benchmarks/harness/benchmark.ts';
import { count, micros } from '../../../src/base/format/figures.ts';
import { escaped, markup } from '../../../src/base/format/markup.ts';
import {
  drawPlot,
  type Plot,
  type PlotMark,
  plotFile,
  plotWidth,
} from '../../../src/base/format/plot/plot.ts';
import { scaleOf } from '../../../src/base/format/plot/scale.ts';

const exactly = (value: number): PlotMark => ({ median: value, min: value, max: value });

const plot: Plot = {
  ...{ name: 'latency', title: 'How long it takes', scale: 'log', show: micros },
  rows: [
    { label: 'one set', marks: { p50: { median: 100, min: 90, max: 130 }, p99: exactly(101) } },
    { label: '<b>&"', marks: { p50: exactly(10), p99: exactly(2_000) } },
  ],
};

interface Text {
  readonly x: number;
  readonly y: number;
  readonly text: string;
}

function textsIn(svg: string): Text[] {
  const all = svg.matchAll(/<text[^>]* x="([\d.]+)" y="([\d.]+)"[^>]*>([^<]*)</g);
  return Array.from(all, ([, x, y, text = '']) => ({ x: Number(x), y: Number(y), text }));
}

test('a linear axis starts at 0, a logarithmic one at a power of ten, and both fit all values', (t) => {
  const linear = scaleOf('linear', [3, 13]);
  const log = scaleOf('log', [0, 20, 1_500]);

  t.deepEqual(linear.ticks, [0, 5, 10, 15]);
  t.is(linear.at(7.5), 0.5);
  t.deepEqual(log.ticks, [10, 100, 1_000, 10_000]);
  t.is(log.at(10), 0);
  t.is(log.at(0), 0);
  t.true(Math.abs(log.at(1_000) - 2 / 3) < 1e-9);
  for (const kind of ['linear', 'log'] as const) {
    for (const values of [[0], [1], [1_000], [0.3]]) {
      const { at, ticks } = scaleOf(kind, values);
      t.true(ticks.length > 1 && ticks.every(Number.isFinite), `${kind} ${values}`);
      for (const value of values) t.true(at(value) >= 0 && at(value) <= 1, `${kind} ${value}`);
    }
  }
});

test('every value is labelled next to its marker, and no labels overlap', (t) => {
  for (const width of [plotWidth.wide, plotWidth.narrow]) {
    const texts = textsIn(String(drawPlot(plot, width)));
    const close = texts.filter(({ text }) => ['100 µs', '101 µs'].includes(text));
    // The axis has a tick with the same text, on another line.
    const [one, other] = close.filter(({ y }) => y === close.at(-1)?.y);

    t.true(Math.abs((one?.x ?? 0) - (other?.x ?? 0)) > 40);
    t.true(texts.every(({ x }) => x >= 0 && x <= width));
  }
});

test('the SVG has a title and a description with the values, for screen readers', (t) => {
  const svg = String(drawPlot(plot, plotWidth.wide));

  t.regex(svg, /role="img" aria-labelledby="latency-720-title latency-720-text"/);
  t.regex(svg, /<title id="latency-720-title">How long it takes<\/title>/);
  t.regex(svg, /<desc id="latency-720-text">one set: p50 100 µs, p99 101 µs\. /);
});

test('markup characters in labels and captions are escaped', (t) => {
  const svg = plotFile(plot, 'a < b');

  t.false(svg.includes('<b>'));
  t.regex(svg, />&lt;b&gt;&amp;&quot;<\/text>/);
  t.regex(svg, />a &lt; b<\/text>/);
  t.is(String(markup`<i>${'<i>'}${undefined}${[markup`<b>`, 1]}</i>`), '<i>&lt;i&gt;<b>1</i>');
  t.is(escaped('\u0000'), '\ufffd');
});

test("a benchmark's plot has one row per measured configuration, with the median, minimum and maximum of its runs", (t) => {
  const record = benchmark({
    ...{ name: 'x', question: 'How many?', method: '', examples: {}, tiny: '', options: {} },
    run: async () => ({ speed: 1, lost: undefined }),
    columns: [],
    drawings: [
      {
        ...{ name: 'speed', title: 'Speed', scale: 'linear', show: count },
        marks: ({ speed, lost }) => ({ speed, lost }),
      },
    ],
  });
  const runs: Result[] = [{ speed: 30 }, { speed: 10 }, { speed: 20 }];

  const [drawn] = record.plots([{ label: 'here', runs }]);

  t.deepEqual(drawn?.rows, [{ label: 'here', marks: { speed: { median: 20, min: 10, max: 30 } } }]);
});
