/**
 * A background write load that runs until it is stopped, while a benchmark does something else,
 * such as killing the leader or taking a backup.
 *
 * `SteadyLoad` reports when writes are acknowledged again after a fault, and the throughput and
 * latency in each named *stage* of the benchmark. Keys are written round-robin, so that a lost
 * write is not overwritten soon and can still be detected.
 */
import { systemClock } from '../../base/time/clock.ts';
import { countLatency, emptyLatencies, type LatencyMicros, summarizeLatencies } from './latency.ts';
import { type LoadReport, runLoad } from './load.ts';
import type { LoadOptions } from './load-options.ts';

export interface StageFigures {
  /** How long the stage lasted. */
  readonly seconds: number;
  /** The number of writes acknowledged during the stage. */
  readonly writes: number;
  readonly latencyMicros: LatencyMicros;
}

class Stage {
  readonly counts = emptyLatencies();
  writes = 0;
  ms = 0;
}

interface Waiter {
  /** The waiter is resolved only by a write that was sent after this time. */
  readonly afterMs: number;
  resolve(atMs: number): void;
  reject(reason: unknown): void;
}

export class SteadyLoad implements Disposable {
  readonly #signal: AbortSignal;
  readonly #end = new AbortController();
  readonly #report: Promise<LoadReport>;
  readonly #waiting = new Set<Waiter>();
  readonly #stages = new Map<string, Stage>();
  #stage: Stage | undefined;
  #stageBeganMs = 0;
  #acknowledged = 0;
  #lastMs = systemClock.nowMs();
  #longestGapMs = 0;

  constructor(options: Omit<LoadOptions, 'onDone' | 'prng'> & { readonly signal: AbortSignal }) {
    this.#signal = AbortSignal.any([options.signal, this.#end.signal]);
    this.#signal.addEventListener('abort', () => {
      for (const waiting of this.#waiting) waiting.reject(this.#signal.reason);
    });
    this.#report = runLoad({
      ...options,
      signal: this.#signal,
      onDone: (startMs, endMs) => this.#onDone(startMs, endMs),
    });
  }

  /** The number of writes acknowledged so far. */
  get acknowledged(): number {
    return this.#acknowledged;
  }

  /**
   * Waits until a write sent after this call is acknowledged, and resolves to the time of that
   * acknowledgment. Rejects if the load is stopped first.
   */
  nextAcknowledged(): Promise<number> {
    this.#signal.throwIfAborted();
    return new Promise((resolve, reject) => {
      this.#waiting.add({ afterMs: systemClock.nowMs(), resolve, reject });
    });
  }

  /**
   * Returns the longest gap in ms between acknowledgments since the previous call, and resets it.
   */
  takeLongestGapMs(): number {
    const gapMs = this.#longestGapMs;
    this.#longestGapMs = 0;
    return gapMs;
  }

  /** Ends the current stage and attributes later acknowledgments to the stage `name`, if given. */
  begin(name?: string): void {
    const nowMs = systemClock.nowMs();
    if (this.#stage !== undefined) this.#stage.ms += nowMs - this.#stageBeganMs;
    this.#stageBeganMs = nowMs;
    this.#stage = undefined;
    if (name === undefined) return;
    this.#stage = this.#stages.getOrInsertComputed(name, () => new Stage());
  }

  /** Returns the statistics of a stage that has ended. */
  figures(name: string): StageFigures {
    const { counts, writes, ms } = this.#stages.get(name) ?? new Stage();
    return { seconds: ms / 1_000, writes, latencyMicros: summarizeLatencies([counts]) };
  }

  /** Stops the load and resolves to its report once all calls have settled. Idempotent. */
  async end(): Promise<LoadReport> {
    this.begin();
    this[Symbol.dispose]();
    return await this.#report;
  }

  /** Stops issuing calls without waiting for those in flight. Closing the cluster settles them. */
  [Symbol.dispose](): void {
    this.#end.abort(new Error('The load generator was stopped.'));
  }

  #onDone(startMs: number, endMs: number): void {
    this.#acknowledged += 1;
    this.#longestGapMs = Math.max(this.#longestGapMs, endMs - this.#lastMs);
    this.#lastMs = endMs;
    if (this.#stage !== undefined) {
      this.#stage.writes += 1;
      countLatency(this.#stage.counts, endMs - startMs);
    }
    for (const waiting of this.#waiting) {
      if (startMs <= waiting.afterMs) continue;
      this.#waiting.delete(waiting);
      waiting.resolve(endMs);
    }
  }
}

/** A key count large enough that a write lost in a fault is not overwritten soon afterwards. */
export const steadyKeys = 100_000;
