/**
 * Which simulation the running code belongs to.
 *
 * Each async resource inherits the surroundings of the code that makes it. `AsyncLocalStorage` does
 * the same, but cannot say whose a rejected promise is, and would need a second hook.
 */
import { executionAsyncResource } from 'node:async_hooks';

/**
 * What the code of one thread of a simulation sees. A seed has one for the test and one for each
 * named client. Async hooks call these methods, so none may throw.
 */
export interface SimulationContext {
  /** Monotonic, from 0: `performance.now`, `process.hrtime` and `process.uptime`. */
  nowMs(): number;
  /** For `Date`. It may have a fraction. */
  wallClockMs(): number;
  /** In [0, 1): `Math.random` and `crypto.randomUUID`. */
  random(): number;
  /**
   * Every timer ends here, an immediate with a delay of 0. `callback` restores its async context,
   * and may throw. `isRef` says whether the timer would keep a process alive.
   */
  setTimer(delayMs: number, callback: () => void, isRef: () => boolean): Disposable;
  /** A tick was queued, or runs. Time must not pass before one more round of ticks. */
  stir(): void;
  /** A tick or a microtask threw. */
  fail(error: unknown): void;
  /** The rejected promises that had no handler at the last turn of the event loop, and why. */
  readonly unhandled: Map<object, unknown>;
  /** Something real has begun, such as "a file (at worker.js:12)". It is disposed of at its end. */
  outside(what: string): Disposable;
  /** The store that `openStore`, `createCluster` and `connect` give. Default: a live one. */
  open?(options: unknown, target: unknown): unknown;
  /** To whom a feature, such as the queue, tells what it does. Default: nobody. */
  observe?(feature: unknown): unknown;
}

/** All copies of balsa in a process use the same key. */
export const simulationContextKey: unique symbol = Symbol.for('balsa.surroundings');

/** A promise, a timer, a request, or whatever else has callbacks. */
export interface Owned {
  [simulationContextKey]?: SimulationContext | undefined;
}

/** The surroundings of the running code, if it is simulated. */
export function current(): SimulationContext | undefined {
  return (executionAsyncResource() as Owned)[simulationContextKey];
}

/** Gives `run`, and all that it starts, these surroundings. */
export function within<T>(simulationContext: SimulationContext | undefined, run: () => T): T {
  const resource: Owned = executionAsyncResource();
  const outer = resource[simulationContextKey];
  resource[simulationContextKey] = simulationContext;
  try {
    return run();
  } finally {
    resource[simulationContextKey] = outer;
  }
}
