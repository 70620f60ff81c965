/**
 * Two write loads for the benchmark measurements that run in child processes (`jobs.ts`).
 * `setsPerSecond` measures throughput with a fixed number of calls in flight. `latenciesAtRate`
 * measures latency at a fixed rate of calls.
 */
import type { SetResult } from '../../src/api/store.ts';
import { Prng } from '../../src/base/prng.ts';
import {
  countLatency,
  emptyLatencies,
  type LatencyMicros,
  summarizeLatencies,
} from '../../src/lab/load/latency.ts';
import { type LoadReport, runLoad } from '../../src/lab/load/load.ts';
import type { LoadOptions, LoadTarget } from '../../src/lab/load/load-options.ts';
import type { KeysInput } from './keys.ts';

export interface LoadInput extends KeysInput {
  /** The measured time, excluding the warm-up. */
  readonly seconds: number;
  readonly seed: number;
}

/**
 * Returns the sets per second with `outstanding` calls in flight, after a warm-up of half the
 * measured time.
 */
export async function setsPerSecond(
  store: LoadTarget,
  { seed, seconds, ...size }: LoadInput & { readonly outstanding: number },
): Promise<number> {
  const load = { ...size, store, prng: new Prng(seed) };
  await runWithoutErrors({ ...load, seconds: seconds / 2 });
  const report = await runWithoutErrors({ ...load, seconds });
  return report.operations / report.seconds;
}

/** After this many seconds under load, V8 has optimized most of a cluster's code. */
const warmupSecondsMax = 10;
/**
 * The maximum number of calls in flight at a fixed rate. Further calls wait for a slot, and the
 * wait counts as latency.
 */
const outstanding = 16_384;

export interface RateInput extends LoadInput {
  readonly rate: number;
  /** The length of the warm-up. Default: as long as the measurement, but at most 10 s. */
  readonly warmupSeconds?: number;
}

/**
 * Makes `rate` sets per second and returns their latencies. Each is measured from the time when the
 * call was scheduled, so it includes any delay in sending it.
 */
export async function latenciesAtRate(store: LoadTarget, input: RateInput): Promise<LatencyMicros> {
  const { seed, seconds, keys, rate, warmupSeconds = Math.min(warmupSecondsMax, seconds) } = input;
  const latencies = emptyLatencies();
  let warmupCalls = Math.ceil(rate * warmupSeconds);
  await runWithoutErrors({
    ...{ store, keys, rate, outstanding, slackMs: 0, prng: new Prng(seed) },
    calls: warmupCalls + Math.ceil(rate * seconds),
    onDone: (dueMs, endMs) => {
      if (warmupCalls > 0) warmupCalls -= 1;
      else countLatency(latencies, endMs - dueMs);
    },
  });
  return summarizeLatencies([latencies]);
}

const done = { index: 1 } as SetResult;

/** A stub store that responds immediately, for measuring the delay of the load generator itself. */
export const noStore: LoadTarget = { get: async () => undefined, set: async () => done };

async function runWithoutErrors(options: LoadOptions): Promise<LoadReport> {
  const report = await runLoad(options);
  assertNoErrors(report);
  return report;
}

/** Throws if any call failed, because failed calls would not show up in the results. */
export function assertNoErrors(report: LoadReport): void {
  const errors = Object.keys(report.errors);
  if (errors.length > 0)
    throw new Error(`Some of the benchmark's writes failed with ${errors.join(', ')}.`);
}
