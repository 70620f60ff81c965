/** Provides a minimal simulation context, with virtual timers but no cluster. */

import { Prng } from '../../../../src/base/prng.ts';
import { nextTick, nextTurn } from '../../../../src/base/time/clock.ts';
import {
  inside,
  installAmbient,
  type SimulationContext,
} from '../../../../src/lab/test/ambient/ambient.ts';

export const startMs = Date.UTC(2001, 0, 1);
export const hourMs = 3_600_000;

interface Pending {
  readonly dueMs: number;
  readonly callback: () => void;
  readonly isRef: () => boolean;
}

export class SmallWorld implements SimulationContext {
  readonly timers = new Set<Pending>();
  readonly failures: unknown[] = [];
  readonly unhandled = new Map<object, unknown>();
  /** The real asynchronous operations that were started. */
  readonly begun: string[] = [];
  unfinished = 0;
  readonly #prng: Prng;
  #nowMs = 0;
  #isStirred = false;

  constructor(seed = 'seed') {
    this.#prng = new Prng(seed);
  }

  nowMs = (): number => this.#nowMs;
  calendarMs = (): number => startMs + this.#nowMs + 0.5;
  random = (): number => this.#prng.next();
  fail = (error: unknown): void => void this.failures.push(error);

  stir(): void {
    this.#isStirred = true;
  }

  setTimer(delayMs: number, callback: () => void, isRef: () => boolean): Disposable {
    const timer = { dueMs: this.#nowMs + delayMs, callback, isRef };
    this.timers.add(timer);
    return { [Symbol.dispose]: () => void this.timers.delete(timer) };
  }

  outside(what: string): Disposable {
    this.begun.push(what);
    this.unfinished += 1;
    return { [Symbol.dispose]: () => void this.unfinished-- };
  }

  /** Runs `work`, and rejects if it waits for something outside the simulation. */
  async run<T>(work: () => T): Promise<Awaited<T>> {
    const installation = installAmbient();
    try {
      let isDone = false;
      const result = inside(this, async () => work());
      const done = (): boolean => (isDone = true);
      result.then(done, done);
      for (await this.#settle(); !isDone || this.unfinished > 0; await this.#settle()) {
        if (this.unfinished > 0) await nextTurn();
        else this.#fireNext();
      }
      await nextTurn();
      this.failures.push(...this.unhandled.values());
      return await result;
    } finally {
      installation[Symbol.dispose]();
    }
  }

  async #settle(): Promise<void> {
    do {
      this.#isStirred = false;
      await Promise.resolve();
      await new Promise<void>((resolve) => nextTick(resolve));
    } while (this.#isStirred);
  }

  #fireNext(): void {
    const [next] = [...this.timers].sort((a, b) => a.dueMs - b.dueMs);
    if (next === undefined) throw new Error('the code waits for nothing');
    this.timers.delete(next);
    this.#nowMs = next.dueMs;
    next.callback();
  }
}

export function simulated<T>(work: () => T): Promise<Awaited<T>> {
  return new SmallWorld().run(work);
}
