/**
 * Latency histograms for the load generator and benchmarks, and the percentiles computed from them.
 *
 * The generator shares its thread with the client that it measures, so recording a latency must
 * cost no more than incrementing an array element. Buckets are 1 µs wide up to about 65 ms, 1 ms
 * wide up to two minutes, and 1 s wide beyond that.
 */

/** Latencies below this many microseconds have 1 µs buckets. Longer ones have 1 ms buckets. */
const fineMicros = 2 ** 16;
/** Latencies above this many milliseconds have 1 s buckets. */
const coarseMillis = 120_000;
/** The number of 1 s buckets. It exceeds the longest run plus the longest call timeout. */
const extraSeconds = 8_000;
/** A simulated round trip of 80 ms takes a few microseconds more, and must not count as 81 ms. */
const toleranceMs = 0.01;

/** A latency histogram. It can be sent between threads, so that their counts can be combined. */
export interface LatencyCounts {
  /** Counts indexed by microsecond. */
  readonly fine: Uint32Array;
  /**
   * Counts indexed by millisecond, and above `coarseMillis` by second. Latencies are rounded up.
   */
  readonly coarse: Uint32Array;
}

/** Latency percentiles in integer microseconds. All are 0 if nothing was recorded. */
export interface LatencyMicros {
  readonly p50: number;
  readonly p90: number;
  readonly p99: number;
  readonly p999: number;
  readonly max: number;
}

export function emptyLatencies(): LatencyCounts {
  return {
    fine: new Uint32Array(fineMicros),
    coarse: new Uint32Array(coarseMillis + extraSeconds + 1),
  };
}

export function countLatency({ fine, coarse }: LatencyCounts, latencyMs: number, times = 1): void {
  const micros = (latencyMs * 1_000) | 0;
  if (micros >= 0 && latencyMs * 1_000 < fineMicros) fine[micros] = (fine[micros] ?? 0) + times;
  else {
    const millis = Math.ceil(latencyMs - toleranceMs);
    const seconds = Math.min(extraSeconds, Math.ceil((millis - coarseMillis) / 1_000));
    const at = millis <= coarseMillis ? millis : coarseMillis + seconds;
    coarse[at] = (coarse[at] ?? 0) + times;
  }
}

export function addLatencies(one: LatencyCounts, other: LatencyCounts): LatencyCounts {
  return {
    fine: one.fine.map((times, at) => times + (other.fine[at] ?? 0)),
    coarse: one.coarse.map((times, at) => times + (other.coarse[at] ?? 0)),
  };
}

/** Returns the percentiles of several histograms combined. */
export function summarizeLatencies(all: readonly LatencyCounts[]): LatencyMicros {
  const counted = all.flatMap(({ fine, coarse }) => [
    ...timesOf(fine, (at) => at),
    ...timesOf(coarse, (at) => 1_000 * (at + 999 * Math.max(0, at - coarseMillis))),
  ]);
  counted.sort((a, b) => a.micros - b.micros);
  const total = counted.reduce((sum, { times }) => sum + times, 0);
  const at = (share: number): number => {
    let left = share * total;
    for (const { micros, times } of counted) {
      left -= times;
      if (left <= 0) return micros;
    }
    return 0;
  };
  return { p50: at(0.5), p90: at(0.9), p99: at(0.99), p999: at(0.999), max: at(1) };
}

/** Lists the latencies that occurred, with their counts. */
function timesOf(
  counts: Uint32Array,
  microsOf: (at: number) => number,
): { micros: number; times: number }[] {
  const found: { micros: number; times: number }[] = [];
  for (let at = 0; at < counts.length; at += 1) {
    const times = counts[at] ?? 0;
    if (times > 0) found.push({ micros: microsOf(at), times });
  }
  return found;
}
