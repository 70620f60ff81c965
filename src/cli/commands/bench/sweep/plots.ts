/** Chooses the plots of a sweep, of a curve of rates, of a single run and of a timeline. */
import type { Timeline } from '../../../../../benchmarks/cluster/fault-run.js';
import type { Figures, MeasuredPoint } from '../../../../../benchmarks/cluster/sweep.js';
import type { Axis, LinePlot, LinePoint, LineSeries } from '../../../../format/plot/line-plot.js';
import { stylesCount } from '../../../../format/plot/plot-style.js';
import type { PointName } from './flags.js';
import { headOf, labelOf, type Outcome } from './outcome.js';
import { significant } from './tables.js';

/** The page gives each plot its name. */
export type Chart = Omit<LinePlot, 'name'>;

type Unit = Pick<Axis, 'label' | 'show'>;
type Group = readonly [name: string, points: readonly MeasuredPoint[]];

const compact = (value: number): string =>
  value.toLocaleString('en-US', { notation: 'compact', maximumSignificantDigits: 3 });

const speed: Unit = { label: 'operations a second', show: compact };
const latency: Unit = { label: 'latency', show: (micros) => `${significant(micros / 1_000)} ms` };
const boundStyle = {
  name: 'bound of theory',
  line: 'dashed',
  hasMarks: false,
  style: stylesCount - 1,
} as const;
/** The last style is that of the bound. */
const groupsPerPlot = stylesCount - 1;

export function sweepCharts({ measured, varied }: Outcome): Chart[] {
  const valuesOf = (name: PointName): unknown[] => [
    ...new Set(measured.map(({ point }) => point[name])),
  ];
  const longest = varied.toSorted((one, other) => valuesOf(one).length - valuesOf(other).length);
  const across = varied.includes('rate') ? 'rate' : longest.at(-1);
  if (across === undefined) return [percentileChart(measured[0].figures)];
  const values = valuesOf(across).sort((one, other) => Number(one) - Number(other) || 0);
  const placeOf = ({ point }: MeasuredPoint): number => values.indexOf(point[across]);
  const others = varied.filter((name) => name !== across);
  const groups = new Map<string, MeasuredPoint[]>();
  for (const one of measured.toSorted((a, b) => placeOf(a) - placeOf(b))) {
    const name = labelOf(one.point, others);
    groups.set(name, [...(groups.get(name) ?? []), one]);
  }
  const labels = values.map((value) =>
    Number(value) >= 1e4 ? compact(Number(value)) : String(value),
  );
  const steps = { x: stepsAxis(`--${headOf(across)}`, labels), xOf: placeOf };
  const curve: Across = {
    x: { ...speed, scale: 'linear' },
    xOf: (one) => one.figures.opsPerSecond,
  };
  const plots = Math.ceil(groups.size / groupsPerPlot);
  const length = Math.ceil(groups.size / plots);
  return Array.from({ length: plots }, (_, at) => {
    return chartsOf(
      [...groups].slice(at * length, (at + 1) * length),
      steps,
      across === 'rate' ? curve : steps,
    );
  }).flat();
}

interface Across {
  readonly x: Axis;
  readonly xOf: (one: MeasuredPoint) => number;
}

function chartsOf(groups: readonly Group[], steps: Across, forLatency: Across): Chart[] {
  const lines = ({ xOf }: Across, of: (figures: Figures) => Omit<LinePoint, 'x'>): LineSeries[] =>
    groups.map(([name, all], style) => {
      return { name, style, points: all.map((one) => ({ x: xOf(one), ...of(one.figures) })) };
    });
  const ranged = ({ median: y, min, max }: Figures['spread']['opsPerSecond']) => ({ y, min, max });
  // Lines that begin at the same place have their dashes at the same places.
  const whole = (points: readonly LinePoint[]): readonly LinePoint[] =>
    forLatency === steps
      ? points
      : [{ x: 0, y: points[0]?.y }, ...points].sort((a, b) => a.x - b.x);
  const bounds = lines(forLatency, ({ boundMicros }) => ({ y: boundMicros?.call || undefined }))
    .filter(hasValues)
    .map(({ points }, at) => ({
      ...boundStyle,
      points: whole(points),
      ...(at > 0 && { name: '' }),
    }));
  const against = forLatency === steps ? '' : ' against throughput';
  const latencies = (['p50', 'p99'] as const).map((name) => {
    const series = lines(forLatency, ({ spread }) => ranged(spread.latencyMicros[name]));
    return chart(`${name} latency${against}`, forLatency.x, latency, [...series, ...bounds]);
  });
  const unit = groups[0]?.[1][0]?.point.workload === undefined ? 'write' : 'call';
  const cost = (what: string, name: 'messagesPerWrite' | 'bytesPerWrite'): Chart => {
    const series = lines(steps, ({ traffic }) => ({ y: traffic[name] }));
    return chart(
      `${what} for each ${unit}`,
      steps.x,
      { label: 'between all nodes', show: compact },
      series,
    );
  };
  const speeds = lines(steps, ({ spread }) => ranged(spread.opsPerSecond));
  return [
    ...latencies,
    chart('Throughput', steps.x, speed, speeds),
    cost('Messages', 'messagesPerWrite'),
    cost('Bytes', 'bytesPerWrite'),
  ].filter(({ series }) => series.length > 0);
}

function percentileChart({ latencyMicros, boundMicros }: Figures): Chart {
  const points = Object.values(latencyMicros).map((y, x) => ({ x, y }));
  const bound = points.map(({ x }) => ({ x, y: boundMicros?.call || undefined }));
  const x = stepsAxis('percentile', ['p50', 'p90', 'p99', 'p99.9', 'max']);
  return chart('Latency', x, latency, [
    { name: 'measured', points },
    { ...boundStyle, points: bound },
  ]);
}

export function timelineCharts(
  { steps, stepMs, events }: Timeline,
  { boundMicros }: Figures,
): Chart[] {
  const line = (
    name: string,
    of: (step: (typeof steps)[number]) => number | undefined,
  ): LineSeries => {
    const points = steps.map((step) => ({ x: (step.atMs + stepMs / 2) / 1_000, y: of(step) }));
    return { name, points, hasMarks: false };
  };
  const x: Axis = { label: 'time', scale: 'linear', show: (value) => `${significant(value)} s` };
  const markers = events.map(({ atMs, name }) => ({ x: atMs / 1_000, label: name }));
  const hasFailures = steps.some(({ failed }) => failed > 0);
  const speeds = [
    line('succeeded', (step) => step.opsPerSecond),
    ...(hasFailures ? [line('failed', ({ failed }) => (1_000 * failed) / stepMs)] : []),
  ];
  const latencies = [
    line('p50', (step) => step.latencyMicros?.p50),
    line('p99', (step) => step.latencyMicros?.p99),
    { ...line('', () => boundMicros?.call || undefined), ...boundStyle },
  ];
  const due = { ...x, label: 'time at which a call was due' };
  return [
    { title: 'Throughput over time', x, y: { ...speed, scale: 'linear' }, series: speeds, markers },
    { ...chart('Latency over time', due, latency, latencies), markers },
  ];
}

/** Equal steps, because a list such as 0, 0.25, 5, 40 fits neither a linear nor a log axis. */
function stepsAxis(label: string, labels: readonly string[]): Axis {
  return { label, scale: 'linear', ticks: [...labels.keys()], show: (at) => labels[at] ?? '' };
}

/** Values that differ by more than this factor get a logarithmic axis. */
const linearSpanMax = 20;

function chart(title: string, x: Axis, { label, show }: Unit, all: readonly LineSeries[]): Chart {
  const series = all.filter(hasValues);
  const values = series.flatMap(({ points }) => points.flatMap(({ y }) => y ?? []));
  const least = Math.min(...values);
  const isLog = least > 0 && Math.max(...values) > linearSpanMax * least;
  const y: Axis = isLog
    ? { label: `${label}, log scale`, show, scale: 'log' }
    : { label, show, scale: 'linear' };
  return { title, x, y, series };
}

function hasValues({ points }: LineSeries): boolean {
  return points.some(({ y }) => y !== undefined);
}
