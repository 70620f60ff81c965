/** Tests the SVG line plots that `drawLinePlot()` generates. */
import test from 'ava';
import { type Axis, drawLinePlot, type LinePlot } from '../../../src/base/format/plot/line-plot.ts';

const axis: Axis = { label: 'time', scale: 'linear', show: String };
const draw = (plot: Partial<LinePlot>) =>
  String(drawLinePlot({ name: 'a', title: 'A', x: axis, y: axis, series: [], ...plot }, 350));
const seriesOf = (...ys: (number | undefined)[]) => [
  { name: '', points: ys.map((y, x) => ({ x, y })) },
];
const curveOf = (svg: string) => /curve solid" d="([^"]*)"/.exec(svg)[1];

test('on a logarithmic axis, the values 1, 10 and 100 are evenly spaced', (t) => {
  const svg = draw({ y: { ...axis, scale: 'log' }, series: seriesOf(1, 10, 100) });

  const ys = [...curveOf(svg).matchAll(/ ([\d.]+)/g)].map(([, y]) => Number(y));
  t.deepEqual([ys[0] - ys[1], ys[1] - ys[2]], [90, 90]);
});

test('a point without a value leaves a gap in its line', (t) => {
  t.is(curveOf(draw({ series: seriesOf(1, 2, undefined, 3, 4) })).replace(/[^ML]/g, ''), 'MLML');
});

test('a line plot with no data, only zeros or a single tick has only finite coordinates', (t) => {
  for (const scale of ['linear', 'log'] as const) {
    for (const ticks of [undefined, [1], [1, 2]]) {
      const both = { ...axis, scale, ticks };
      for (const series of [[], seriesOf(0, 0)]) {
        t.notRegex(draw({ x: both, y: both, series }), /NaN|Infinity/);
      }
    }
  }
});

test('the labels of two nearby markers are placed in different rows, and are escaped', (t) => {
  const markers = [0.1, 0.11].map((x) => ({ x, label: '<b>' }));

  const svg = draw({ series: seriesOf(1, 2), markers });

  const rows = [...svg.matchAll(/y="(\d+)"[^>]*"halo">&lt;b&gt;/g)].map(([, y]) => y);
  t.is(new Set(rows).size, 2);
});

test('a long title and a long legend entry wrap on a narrow plot', (t) => {
  const name = 'election-timeout-ms 150, pre-vote off, check-quorum off, delay-ms 40';

  const svg = draw({ title: name, series: [{ name, points: [] }] });

  for (const kind of ['title', 'label']) {
    const lines = svg.match(new RegExp(`(?<="${kind}">)[^<]*`, 'g'));
    t.true(lines.length > 1);
    t.is(lines.join(' '), name);
  }
});
