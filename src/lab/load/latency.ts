/**
 * Latencies, counted.
 *
 * A load generator shares its thread with the client that it measures, so a latency must cost it no
 * more than an increment.
 */

/** Up to here a count for every microsecond, above it one for every millisecond. */
const fineMicros = 2 ** 16;
/** Longer ones count as this long. */
const coarseMillis = 120_000;
/** A simulated round trip of 80 ms takes a few microseconds more, and must not count as 81 ms. */
const toleranceMs = 0.01;

/** Counts of latencies. Structured-cloneable, so that the counts of several threads can meet. */
export interface LatencyCounts {
  /** By microsecond. */
  readonly fine: Uint32Array;
  /** By millisecond, rounded up. */
  readonly coarse: Uint32Array;
}

/** Percentiles, in whole microseconds; all 0 if nothing was counted. */
export interface LatencyMicros {
  readonly p50: number;
  readonly p90: number;
  readonly p99: number;
  readonly p999: number;
  readonly max: number;
}

export function emptyLatencies(): LatencyCounts {
  return { fine: new Uint32Array(fineMicros), coarse: new Uint32Array(coarseMillis + 1) };
}

export function countLatency({ fine, coarse }: LatencyCounts, latencyMs: number, times = 1): void {
  const micros = (latencyMs * 1_000) | 0;
  // More than 2^31 us come out negative, too.
  if (micros >= 0 && micros < fineMicros) fine[micros] = (fine[micros] ?? 0) + times;
  else {
    const millis = Math.min(coarseMillis, Math.ceil(latencyMs - toleranceMs));
    coarse[millis] = (coarse[millis] ?? 0) + times;
  }
}

export function addLatencies(one: LatencyCounts, other: LatencyCounts): LatencyCounts {
  return {
    fine: one.fine.map((times, at) => times + (other.fine[at] ?? 0)),
    coarse: one.coarse.map((times, at) => times + (other.coarse[at] ?? 0)),
  };
}

/** The percentiles of all counts together. */
export function summarizeLatencies(all: readonly LatencyCounts[]): LatencyMicros {
  const counted = all.flatMap(({ fine, coarse }) => [
    ...timesOf(fine, 1),
    ...timesOf(coarse, 1_000),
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

/** How often each latency was counted that was. */
function timesOf(counts: Uint32Array, unitMicros: number): { micros: number; times: number }[] {
  const found: { micros: number; times: number }[] = [];
  for (let at = 0; at < counts.length; at += 1) {
    const times = counts[at] ?? 0;
    if (times > 0) found.push({ micros: at * unitMicros, times });
  }
  return found;
}
