/** The loads of jobs: sets as fast as they are answered, and sets at a fixed rate. */
import type { SetResult } from '../../src/api/store.js';
import { Prng } from '../../src/base/prng.js';
import {
  countLatency,
  emptyLatencies,
  type LatencyMicros,
  summarizeLatencies,
} from '../../src/lab/load/latency.js';
import {
  type LoadOptions,
  type LoadReport,
  type LoadTarget,
  runLoad,
} from '../../src/lab/load/load.js';
import type { KeysInput } from './keys.js';

export interface LoadInput extends KeysInput {
  /** Time that is measured. */
  readonly seconds: number;
  readonly seed: number;
}

/** Sets a second, after a warm-up that is half as long. */
export async function setsPerSecond(
  store: LoadTarget,
  { seed, seconds, ...size }: LoadInput & { readonly outstanding: number },
): Promise<number> {
  const load = { ...size, store, prng: new Prng(seed) };
  await runWithoutErrors({ ...load, seconds: seconds / 2 });
  const report = await runWithoutErrors({ ...load, seconds });
  return report.operations / report.seconds;
}

/** V8 has optimized most of a cluster's code after this time under load. */
const warmupSecondsMax = 10;
/** If more calls are due, they wait for a slot, and that counts as latency. */
const outstanding = 16_384;

export interface RateInput extends LoadInput {
  readonly rate: number;
  /** Time before the measurement. Default: as long as the measurement, but at most 10 s. */
  readonly warmupSeconds?: number;
}

/** Latencies of sets at a fixed rate, each from when it was due. */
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

/** Answers at once, so what remains is the delay of the loop itself. */
export const noStore: LoadTarget = { get: async () => undefined, set: async () => done };

async function runWithoutErrors(options: LoadOptions): Promise<LoadReport> {
  const report = await runLoad(options);
  assertNoErrors(report);
  return report;
}

/** A call that failed would be in no figure. */
export function assertNoErrors(report: LoadReport): void {
  const errors = Object.keys(report.errors);
  if (errors.length > 0) throw new Error(`sets failed with ${errors.join(', ')}`);
}
