/**
 * The clock, timers and random numbers that a state machine sees while its commands are replayed.
 * A trial varies them for one instance, to find out whether the state machine depends on them.
 */
import { orNothing } from '../../../errors.js';
import { Prng } from '../../../prng.js';
import type { MachineFunction } from '../../../protocol/synchronous.js';
import { type Surroundings, within } from '../ambient/context.js';

/** An input that does not come from the log, and can therefore differ between nodes. */
export type Input = 'clock' | 'random' | 'timer';

/** The part of the environment that all instances in a replay share. */
export interface Inputs {
  /** A sequence that is never restarted (see `random-numbers.ts`). */
  random(): number;
  /**
   * Called when a state machine uses an input that differs between instances. If it returns true,
   * this use is pinned: it has the same effect on every instance.
   */
  isPinned(input: Input, caller: MachineFunction): boolean;
}

/** Times in milliseconds to add to the clock, for each function of the state machine. */
export type ClockOffsets = Readonly<Partial<Record<MachineFunction, number>>>;

/** The position and time of the command that is being applied. */
export interface LogPosition {
  readonly index: number;
  readonly nowMs: number;
}

/** Calls other than `apply` all happen at this time, so a query may include it in its result. */
const outsideLog: LogPosition = { index: 0, nowMs: Date.UTC(2030, 0) };

const nothing: Disposable = { [Symbol.dispose]: () => {} };

export class Environment implements Surroundings {
  clockOffsets: ClockOffsets = {};
  /** Whether the latest call drew a random number. */
  hasDrawnRandom = false;
  readonly unhandled: Map<object, unknown> = new Map();
  readonly #inputs: Inputs;
  readonly #timers = new Set<() => void>();
  #caller: MachineFunction = 'createStateMachine';
  #position = outsideLog;
  #pinnedRandom: Prng | undefined;

  constructor(inputs: Inputs) {
    this.#inputs = inputs;
  }

  /** Calls a function of the state machine in this environment. */
  run<T>(caller: MachineFunction, call: () => T, position: LogPosition = outsideLog): T {
    this.#caller = caller;
    this.#position = position;
    this.#pinnedRandom = undefined;
    this.hasDrawnRandom = false;
    return within(this, call);
  }

  /** Runs each pending timer once, regardless of its delay. Timers never fire otherwise. */
  fireTimers(): void {
    for (const timer of [...this.#timers]) if (this.#timers.delete(timer)) orNothing(timer);
  }

  nowMs(): number {
    return this.#position.index + Math.abs(this.#clockOffsetMs());
  }

  calendarMs(): number {
    return this.#position.nowMs + this.#clockOffsetMs();
  }

  random(): number {
    this.hasDrawnRandom = true;
    if (!this.#inputs.isPinned('random', this.#caller)) return this.#inputs.random();
    this.#pinnedRandom ??= new Prng(this.#position.index);
    return this.#pinnedRandom.next();
  }

  setTimer(_delayMs: number, callback: () => void): Disposable {
    const caller = this.#caller;
    if (this.#inputs.isPinned('timer', caller)) return nothing;
    const timer = (): void => this.run(caller, callback);
    this.#timers.add(timer);
    return { [Symbol.dispose]: () => this.#timers.delete(timer) };
  }

  // The instances of a replay are not part of the simulated cluster, and report nothing to it.

  stir(): void {}

  fail(): void {}

  outside(): Disposable {
    return nothing;
  }

  #clockOffsetMs(): number {
    const offsetMs = this.clockOffsets[this.#caller] ?? 0;
    return offsetMs === 0 || this.#inputs.isPinned('clock', this.#caller) ? 0 : offsetMs;
  }
}
