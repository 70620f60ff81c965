/** Joins the runs of a point: rates and percentiles by their median, and counts by their sum. */
import { type Spread, spreadOf } from '../../src/format/spread.js';
import { roundRate, sum } from '../../src/lab/load/windows.js';
import { baselineOf, type Throughput } from './run.js';

type Range = Pick<Spread, 'min' | 'median' | 'max'>;

export interface JoinedRuns extends Throughput {
  readonly runs: number;
  readonly spread: {
    readonly opsPerSecond: Range;
    readonly latencyMicros: Readonly<Record<'p50' | 'p99', Range>>;
  };
}

type Join = (values: readonly number[]) => number;

const median: Join = (values) => spreadOf(values).median;
const largest: Join = (values) => Math.max(...values);
const smallest: Join = (values) => Math.min(...values);

/** What is not joined, such as the timeline, is that of the first run. */
export function joinRuns(runs: readonly Throughput[]): JoinedRuns {
  const first = runs[0] as Throughput;
  const all = <Name extends keyof Throughput>(name: Name): Throughput[Name][] =>
    runs.map((run) => run[name]);
  const [latencies, verdicts] = [all('latencyMicros'), all('verified')];
  const joined: Throughput = {
    ...first,
    opsPerSecond: roundRate(median(all('opsPerSecond'))),
    latencyMicros: { ...fieldsBy(median, latencies), max: fieldsBy(largest, latencies).max },
    cpuSeconds: sum(all('cpuSeconds')),
    seconds: sum(all('seconds')),
    rssBytes: largest(all('rssBytes')),
    windows: all('windows').flat(),
    errors: fieldsBy(sum, all('errors')),
    verified: {
      ...fieldsBy(sum, verdicts),
      digestsEqual: verdicts.every((one) => one.digestsEqual),
    },
    elections: largest(all('elections')),
    leaders: [...new Set(all('leaders').flat())],
    stepDowns: sum(all('stepDowns')),
    boundMicros: first.boundMicros && fieldsBy(smallest, all('boundMicros')),
    traffic: fieldsBy(median, all('traffic')),
    cpu: fieldsBy(median, all('cpu')),
  };
  const latencyMicros = {
    p50: rangeOf(latencies.map(({ p50 }) => p50)),
    p99: rangeOf(latencies.map(({ p99 }) => p99)),
  };
  return {
    ...joined,
    baseline: first.baseline && baselineOf(joined, first.baseline),
    runs: runs.length,
    spread: { opsPerSecond: rangeOf(all('opsPerSecond')), latencyMicros },
  };
}

/** Joins each numeric field. Another field has the last value that any record gives it. */
function fieldsBy<T>(join: Join, records: readonly T[]): T {
  const joined = Object.assign({}, ...records);
  for (const name of Object.keys(joined)) {
    if (typeof joined[name] !== 'number') continue;
    joined[name] = join(records.flatMap((record) => Object(record)[name] ?? []));
  }
  return joined;
}

function rangeOf(values: readonly number[]): Range {
  return { min: smallest(values), median: median(values), max: largest(values) };
}
