/**
 * A load that goes on beside what is measured, until it is ended.
 *
 * It tells when writes are acknowledged again after a fault, and what they take in each stage of a
 * measurement. Every key is written in turn, so a write that gets lost is not soon overwritten.
 */
import { systemClock } from '../../base/time/clock.js';
import { countLatency, emptyLatencies, type LatencyMicros, summarizeLatencies } from './latency.js';
import { type LoadOptions, type LoadReport, runLoad } from './load.js';

export interface StageFigures {
  /** How long the stage lasted. */
  readonly seconds: number;
  /** Writes that were acknowledged. */
  readonly writes: number;
  readonly latencyMicros: LatencyMicros;
}

class Stage {
  readonly counts = emptyLatencies();
  writes = 0;
  ms = 0;
}

interface Waiting {
  /** Only the answer to a write that was sent after this time counts. */
  readonly afterMs: number;
  resolve(atMs: number): void;
  reject(reason: unknown): void;
}

export class SteadyLoad implements Disposable {
  readonly #signal: AbortSignal;
  readonly #end = new AbortController();
  readonly #report: Promise<LoadReport>;
  readonly #waiting = new Set<Waiting>();
  readonly #stages = new Map<string, Stage>();
  #stage: Stage | undefined;
  #stageBeganMs = 0;
  #acknowledged = 0;
  #lastMs = systemClock.nowMs();
  #silenceMs = 0;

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

  /** Writes acknowledged so far. */
  get acknowledged(): number {
    return this.#acknowledged;
  }

  /**
   * Resolves, with the time, when a write is acknowledged that was sent after this call. Rejects
   * when the load is ended before.
   */
  nextAcknowledged(): Promise<number> {
    this.#signal.throwIfAborted();
    return new Promise((resolve, reject) => {
      this.#waiting.add({ afterMs: systemClock.nowMs(), resolve, reject });
    });
  }

  /** The longest time between two acknowledged writes since the last call of this, in ms. */
  longestSilenceMs(): number {
    const silenceMs = this.#silenceMs;
    this.#silenceMs = 0;
    return silenceMs;
  }

  /** What is answered from now on belongs to this stage; without a name to none. */
  begin(name?: string): void {
    const nowMs = systemClock.nowMs();
    if (this.#stage !== undefined) this.#stage.ms += nowMs - this.#stageBeganMs;
    this.#stageBeganMs = nowMs;
    this.#stage = undefined;
    if (name === undefined) return;
    this.#stage = this.#stages.get(name) ?? new Stage();
    this.#stages.set(name, this.#stage);
  }

  /** What a stage came to that has ended. */
  figures(name: string): StageFigures {
    const { counts, writes, ms } = this.#stages.get(name) ?? new Stage();
    return { seconds: ms / 1_000, writes, latencyMicros: summarizeLatencies([counts]) };
  }

  /** Ends it and resolves when all is answered. May be repeated. */
  async end(): Promise<LoadReport> {
    this.begin();
    this[Symbol.dispose]();
    return await this.#report;
  }

  /** Makes no more calls, and waits for none: closing their cluster settles them. */
  [Symbol.dispose](): void {
    this.#end.abort(new Error('the load has ended'));
  }

  #onDone(startMs: number, endMs: number): void {
    this.#acknowledged += 1;
    this.#silenceMs = Math.max(this.#silenceMs, endMs - this.#lastMs);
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

/** So many keys that a write which a fault could lose is not overwritten before long. */
export const steadyKeys = 100_000;
