/**
 * Runs a benchmark load as a series of measurement *windows*, each one timed run of the load, and
 * aggregates the results: throughput, latency, downtime, errors, and the CPU time and memory of
 * this process. An optional warm-up run is excluded from the performance figures.
 */
import { type Clock, systemClock } from '../../base/time/clock.ts';
import type { Clients } from './clients.ts';
import { type Downtime, downtimeOf } from './downtime.ts';
import { type LatencyCounts, type LatencyMicros, summarizeLatencies } from './latency.ts';
import type { LoadReport } from './load.ts';
import type { WriteRecord } from './write-record.ts';

/** The combined results of several windows of the same load. */
export interface WindowsSummary {
  readonly opsPerSecond: number;
  readonly latencyMicros: LatencyMicros;
  /** Absent without reads. */
  readonly readLatencyMicros?: LatencyMicros | undefined;
  /** Absent without writes. */
  readonly writeLatencyMicros?: LatencyMicros | undefined;
  /** One sample for each window that has a timeline and writes. Absent if there is none. */
  readonly downtimeSamples?: readonly Downtime[] | undefined;
  /** CPU time of the whole process, user and system, within the windows. */
  readonly cpuSeconds: number;
  /** Wall-clock time of the windows. */
  readonly seconds: number;
  /** The peak resident memory, sampled every 100 ms. */
  readonly rssBytes: number;
  /** The resident memory when the first window began. */
  readonly rssBytesAtStart: number;
  /** The operations per second in each window. */
  readonly windows: readonly number[];
  /** The number of failed calls by error code, including the warm-up. */
  readonly errors: Readonly<Record<string, number>>;
}

const sampleEveryMs = 100;

/** Runs the windows of one load and accumulates their results. */
export class Windows {
  /** The outcomes of all writes, including the warm-up, for verifying the store afterwards. */
  readonly writeRecords: WriteRecord[] = [];
  readonly #clients: Clients;
  readonly #clock: Clock;
  readonly #latencies: LatencyCounts[] = [];
  readonly #reads: LatencyCounts[] = [];
  readonly #writes: LatencyCounts[] = [];
  readonly #downtimes: Downtime[] = [];
  readonly #perWindow: number[] = [];
  readonly #errors: Record<string, number> = {};
  #seconds = 0;
  #cpuMicros = 0;
  #rssBytes = 0;
  #rssBytesAtStart = 0;

  /** With a virtual clock, CPU time and memory are not measured and are reported as 0. */
  constructor(clients: Clients, clock: Clock = systemClock) {
    this.#clock = clock;
    this.#clients = clients;
  }

  /** Runs an unmeasured window. Its writes and errors are still recorded. */
  async warmUp(seconds: number): Promise<void> {
    if (seconds > 0) this.#recordOutcomes(await this.#clients(seconds));
  }

  async measure(seconds: number): Promise<readonly LoadReport[]> {
    const beganMs = this.#clock.nowMs();
    const reports = await (this.#clock === systemClock
      ? this.#withUsage(seconds)
      : this.#clients(seconds));
    this.#seconds += (this.#clock.nowMs() - beganMs) / 1_000;
    this.#recordOutcomes(reports);
    this.#latencies.push(...reports.map(({ latencies }) => latencies));
    this.#reads.push(...reports.flatMap(({ readLatencies }) => readLatencies ?? []));
    this.#writes.push(...reports.flatMap(({ writeLatencies }) => writeLatencies ?? []));
    const downtime = downtimeOf(reports.map(({ writeGaps = [] }) => writeGaps));
    if (downtime !== undefined) this.#downtimes.push(downtime);
    const speeds = reports.map((report) => report.operations / report.seconds);
    this.#perWindow.push(sum(speeds));
    return reports;
  }

  summary(): WindowsSummary {
    return {
      opsPerSecond: roundRate(sum(this.#perWindow) / this.#perWindow.length),
      latencyMicros: summarizeLatencies(this.#latencies),
      ...(this.#reads.length > 0 && { readLatencyMicros: summarizeLatencies(this.#reads) }),
      ...(this.#writes.length > 0 && { writeLatencyMicros: summarizeLatencies(this.#writes) }),
      ...(this.#downtimes.length > 0 && { downtimeSamples: this.#downtimes }),
      cpuSeconds: this.#cpuMicros / 1e6,
      seconds: this.#seconds,
      rssBytes: this.#rssBytes,
      rssBytesAtStart: this.#rssBytesAtStart,
      windows: this.#perWindow.map(roundRate),
      errors: this.#errors,
    };
  }

  /** Runs a window and records the CPU time and memory of the process. */
  async #withUsage(seconds: number): Promise<readonly LoadReport[]> {
    this.#sampleMemory();
    this.#rssBytesAtStart ||= this.#rssBytes;
    const cpuBefore = process.cpuUsage();
    const sample = (): void => {
      this.#sampleMemory();
      timer = systemClock.setTimer(sampleEveryMs, sample);
    };
    let timer = systemClock.setTimer(sampleEveryMs, sample);
    const reports = await this.#clients(seconds).finally(() => timer[Symbol.dispose]());
    this.#sampleMemory();
    const { user, system } = process.cpuUsage(cpuBefore);
    this.#cpuMicros += user + system;
    return reports;
  }

  #recordOutcomes(reports: readonly LoadReport[]): void {
    for (const { writeRecord, errors } of reports) {
      this.writeRecords.push(writeRecord);
      for (const [code, count] of Object.entries(errors)) {
        this.#errors[code] = (this.#errors[code] ?? 0) + count;
      }
    }
  }

  #sampleMemory(): void {
    this.#rssBytes = Math.max(this.#rssBytes, process.memoryUsage.rss());
  }
}

/** Rounds a rate to an integer, or to two significant digits if it is below 1. */
export function roundRate(rate: number): number {
  return rate < 1 ? Number(rate.toPrecision(2)) : Math.round(rate);
}

export function sum(values: readonly number[]): number {
  return values.reduce((total, value) => total + value, 0);
}
