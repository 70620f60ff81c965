/**
 * Tracks whether the running code is part of a simulation (`simulate`), and if so, which
 * `SimulationContext` supplies its clocks, timers and random numbers.
 *
 * The context is stored on the current async resource, and the async hook in `ambient.ts` copies it
 * to each new resource. `AsyncLocalStorage` propagates values in the same way, but it cannot tell
 * which context a rejected promise belongs to, and it would need a second hook.
 */

import { executionAsyncResource } from 'node:async_hooks';
import { simulatedKey } from '../../../base/copies.ts';

/**
 * The environment of one simulated process. A run has one for the test function and one for each
 * client named in `sim.run`. Async hooks call these methods, so none of them may throw.
 */
export interface SimulationContext {
  /**
   * Returns the monotonic time, starting at 0, for `performance.now`, `process.hrtime` and
   * `process.uptime`.
   */
  nowMs(): number;
  /** Returns the wall-clock time for `Date` and `Temporal.Now`. It may have a fractional part. */
  calendarMs(): number;
  /**
   * Returns a number in [0, 1), for `Math.random` and for `crypto` functions such as `randomUUID`.
   */
  random(): number;
  /**
   * Schedules a virtual timer. All kinds of timer use this method, and an immediate has a delay of
   * 0. `callback` restores its own async context, and may throw. `isRef` returns whether the timer
   * would keep a process alive.
   */
  setTimer(delayMs: number, callback: () => void, isRef: () => boolean): Disposable;
  /**
   * Reports that a tick was queued or is running. Virtual time must not advance until another round
   * of ticks has run.
   */
  stir(): void;
  /** Reports the async id of a new promise. */
  onPromise?(id: number): void;
  /** Fails the run, for example because a tick or a microtask threw. */
  fail(error: unknown): void;
  /**
   * The rejected promises that had no handler at the last event-loop iteration, with their reasons.
   */
  readonly unhandled: Map<object, unknown>;
  /**
   * Reports that real work has started, such as "a file (at worker.js:12)". The result is disposed
   * of when the work finishes.
   */
  outside(what: string): Disposable;
  /**
   * Returns the store for `openStore`, `createCluster` and `connect`. Default: they open a live
   * store.
   */
  open?(options: unknown, target: unknown): unknown;
  /**
   * Returns the observer to which a feature, such as the queue, reports its activity. Default:
   * none.
   */
  observe?(feature: unknown): unknown;
}

/**
 * An async resource, such as a promise, a timer or an I/O request, that may be tagged with a
 * context.
 */
export interface TaggedResource {
  [simulatedKey]?: SimulationContext | undefined;
}

/** Returns the context of the running code, or `undefined` if the code is not simulated. */
export function current(): SimulationContext | undefined {
  return (executionAsyncResource() as TaggedResource)[simulatedKey];
}

/** Runs `run`, and all asynchronous work that it starts, in this context. */
export function within<T>(simulationContext: SimulationContext | undefined, run: () => T): T {
  const resource: TaggedResource = executionAsyncResource();
  const outer = resource[simulatedKey];
  resource[simulatedKey] = simulationContext;
  try {
    return run();
  } finally {
    resource[simulatedKey] = outer;
  }
}
