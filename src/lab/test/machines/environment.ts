/**
 * The clock, timers and random numbers that one instance of a user's state machine sees while
 * `simulate` replays its commands to check determinism. Each experiment, called a _trial_
 * (`trials.ts`), varies these inputs for one of two instances, to find out whether the state
 * machine depends on them.
 */
import { tryOrUndefined } from '../../../base/errors.ts';
import { Prng } from '../../../base/prng.ts';
import type { MachineFunction } from '../../../protocol/synchronous.ts';
import { firstWallClockMs } from '../../sim/process-host.ts';
import { type SimulationContext, within } from '../ambient/context.ts';

/** An input that does not come from the log, and can therefore differ between nodes. */
export type Input = 'clock' | 'random' | 'timer';

/** The part of the environment that all instances in a replay share. */
export interface Inputs {
  /** A sequence that is never restarted (see `random-numbers.ts`). */
  random(): number;
  /**
   * Called when a state machine uses an input. If it returns true, this use is pinned: it
   * has the same effect on every instance.
   */
  isPinned(input: Input, caller: MachineFunction): boolean;
}

export const dayMs = 86_400_000;
export const yearMs: number = 365 * dayMs;

/**
 * The clock offset in trials that do not vary the clock. Most deadlines have passed by then, which
 * exposes a `query` or `restore` that deletes expired data.
 */
const defaultOffsetMs = 3 * yearMs;

const nothing: Disposable = { [Symbol.dispose]: () => {} };

export class Environment implements SimulationContext {
  /**
   * How far the clock is ahead of the log. Set large offsets at creation: metrics with a rolling
   * window would loop once for each interval that the clock has jumped.
   */
  clockOffsetMs: number;
  /** Whether the clock is frozen instead of following the timestamps in the log. */
  isClockStopped = false;
  readonly unhandled: Map<object, unknown> = new Map();
  readonly #inputs: Inputs;
  readonly #timers = new Set<() => void>();
  #caller: MachineFunction = 'createStateMachine';
  #logTimeMs = firstWallClockMs;
  #latestLogTimeMs = firstWallClockMs;
  /** The fixed sequence for queries and pinned uses. It restarts with each call of `run`. */
  #pinnedRandom: Prng | undefined;

  constructor(inputs: Inputs, clockOffsetMs: number = defaultOffsetMs) {
    this.clockOffsetMs = clockOffsetMs;
    this.#inputs = inputs;
  }

  /**
   * Calls a function of the state machine in this environment. The clock never goes back, except
   * that all queries see the same time, so that their results may include it.
   */
  run<T>(caller: MachineFunction, call: () => T, logTimeMs: number = firstWallClockMs): T {
    this.#caller = caller;
    if (!this.isClockStopped) this.#latestLogTimeMs = Math.max(this.#latestLogTimeMs, logTimeMs);
    this.#logTimeMs = caller === 'query' ? logTimeMs : this.#latestLogTimeMs;
    this.#pinnedRandom = undefined;
    return within(this, call);
  }

  /** Runs each pending timer once, regardless of its delay. Timers never fire otherwise. */
  fireTimers(): void {
    for (const timer of [...this.#timers]) if (this.#timers.delete(timer)) tryOrUndefined(timer);
  }

  /**
   * Advances this instance's clock to match another instance, whose timers may have moved its clock
   * forward.
   */
  catchUpWith(other: Environment): void {
    this.#latestLogTimeMs = other.#latestLogTimeMs;
  }

  nowMs(): number {
    return this.#logTimeMs - firstWallClockMs + Math.max(0, this.#offsetMs());
  }

  calendarMs(): number {
    return this.#logTimeMs + this.#offsetMs();
  }

  random(): number {
    // A query may return a random result, so all instances get the same numbers there.
    if (this.#caller !== 'query') {
      const isPinned = this.#inputs.isPinned('random', this.#caller);
      // A pinned use consumes its number too, so that pinning it does not affect the other uses.
      const number = this.#inputs.random();
      if (!isPinned) return number;
    }
    this.#pinnedRandom ??= new Prng('pinned');
    return this.#pinnedRandom.next();
  }

  setTimer(delayMs: number, callback: () => void): Disposable {
    const caller = this.#caller;
    if (this.#inputs.isPinned('timer', caller)) return nothing;
    // A timer fires late, so that a periodic cleanup finds expired data.
    const firedAtMs = this.#logTimeMs + delayMs + dayMs;
    const timer = (): void => this.run(caller, callback, firedAtMs);
    this.#timers.add(timer);
    return { [Symbol.dispose]: () => this.#timers.delete(timer) };
  }

  // The instances of a replay are not part of the simulated cluster, and report nothing to it.

  stir(): void {}

  fail(): void {}

  outside(): Disposable {
    return nothing;
  }

  #offsetMs(): number {
    return this.#inputs.isPinned('clock', this.#caller) ? 0 : this.clockOffsetMs;
  }
}
