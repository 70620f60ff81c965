/**
 * Records how throughput and latency change over the course of a benchmark run. The run is divided
 * into up to 200 equal time steps, 50 ms each if possible. The load generator updates the counters
 * for each call, and `summarizeTimeline` turns them into one data point per step.
 *
 * A call adds to the throughput of the step in which it completed, and to the latency of the step
 * in which it was due. A stall therefore appears at the same place in both series, as zero
 * throughput and high latency.
 */

/** The counters for each step. They can be sent between threads and combined. */
export interface TimelineCounts {
  /** When the first step begins, on the load's clock. */
  readonly startMs: number;
  readonly stepMs: number;
  readonly succeeded: Float64Array;
  readonly failed: Float64Array;
  /** The latencies: a histogram of `binsCount` logarithmic bins for each step. */
  readonly waits: Uint32Array;
}

export interface TimelineStep {
  /** The start of the step, relative to the start of the load. */
  readonly atMs: number;
  readonly opsPerSecond: number;
  readonly failed: number;
  /** The number of calls that were due during the step. */
  readonly due: number;
  /**
   * The latency of the calls that were due, rounded up by at most 2%. Absent if there were none.
   */
  readonly latencyMicros?: Readonly<Record<'p50' | 'p99' | 'max', number>>;
}

const stepMsWanted = 50;
const stepsMax = 200;
const binsPerLog = 1 / Math.log(1.02);
/** Enough bins for latencies of more than an hour. */
const binsCount = 1_150;

export function emptyTimeline(startMs: number, seconds: number): TimelineCounts {
  const steps = Math.min(stepsMax, Math.max(1, Math.round((seconds * 1_000) / stepMsWanted)));
  return {
    startMs,
    stepMs: (seconds * 1_000) / steps,
    succeeded: new Float64Array(steps),
    failed: new Float64Array(steps),
    waits: new Uint32Array(steps * binsCount),
  };
}

/** Counts a completed call. A call that completes after the last step is ignored. */
export function countDone(counts: TimelineCounts, how: 'succeeded' | 'failed', atMs: number): void {
  const steps = counts[how];
  const step = stepOf(counts, atMs);
  if (step < steps.length) steps[step] = (steps[step] ?? 0) + 1;
}

export function countWait(
  counts: TimelineCounts,
  dueMs: number,
  endMs: number,
  times: number,
): void {
  const step = Math.min(stepOf(counts, dueMs), counts.failed.length - 1);
  const bin = Math.ceil(Math.log(Math.max(1, (endMs - dueMs) * 1_000)) * binsPerLog);
  const at = step * binsCount + Math.min(bin, binsCount - 1);
  counts.waits[at] = (counts.waits[at] ?? 0) + times;
}

function stepOf({ startMs, stepMs }: TimelineCounts, atMs: number): number {
  return Math.floor((atMs - startMs) / stepMs);
}

/** Merges the timelines of concurrent loads of equal duration into one list of steps. */
export function summarizeTimeline(all: readonly TimelineCounts[]): TimelineStep[] {
  const { stepMs = 0, failed = [] } = all[0] ?? {};
  const total = (name: 'succeeded' | 'failed' | 'waits', at: number): number =>
    all.reduce((sum, counts) => sum + (counts[name][at] ?? 0), 0);
  return Array.from(failed, (_, step) => {
    let due = 0;
    const cumulative = Array.from({ length: binsCount }, (_, bin) => {
      due += total('waits', step * binsCount + bin);
      return due;
    });
    const at = (share: number): number =>
      Math.round(Math.exp(cumulative.findIndex((calls) => calls >= share * due) / binsPerLog));
    return {
      atMs: step * stepMs,
      opsPerSecond: Math.round((total('succeeded', step) * 1_000) / stepMs),
      failed: total('failed', step),
      due,
      ...(due > 0 && { latencyMicros: { p50: at(0.5), p99: at(0.99), max: at(1) } }),
    };
  });
}
