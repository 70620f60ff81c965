/**
 * Provides the real Node.js timers even when a test framework has installed fake ones, so that the
 * store keeps working in an application's tests.
 *
 * The timers are captured once at load time, so fakes installed later have no effect. Fakes
 * installed earlier are bypassed as follows:
 *
 * - Jest fakes timers only in the test file's context. The main context has the real ones.
 * - Vitest and Sinon keep each original function on the `clock` property of its fake.
 * - node:test hides the originals, but does not patch the prototype of `scheduler`, which offers
 *   equivalent functions.
 *
 * balsa's own simulator (`balsa/test`) virtualizes timers that are created by simulated code, so
 * the functions here leave the simulation before they create a timer.
 */

import timers from 'node:timers';
import { scheduler } from 'node:timers/promises';
import { runInThisContext } from 'node:vm';
import { coveredKey, simulationsKey } from '../copies.ts';

/**
 * The real `process` object. Jest gives test files a copy, which receives neither events from other
 * threads nor the `exit` event.
 */
export const mainProcess: NodeJS.Process = runInThisContext('process');

export interface Simulations {
  /** Runs `run` outside the simulation, even if the caller is simulated code. */
  leave<T>(run: () => T): T;
  /**
   * Returns the simulated store for these options, or `undefined` if the caller is not simulated
   * code.
   */
  open?(options: unknown, target: unknown): unknown;
  /**
   * Returns the observer to which a feature reports its activity, or `undefined` if the caller is
   * not simulated code.
   */
  observe?(feature: unknown): unknown;
}

export function simulations(): Simulations | undefined {
  return (globalThis as { [simulationsKey]?: Simulations })[simulationsKey];
}

/** Runs `run` with real timers and clocks, even if the caller is simulated code. */
export function unsimulated<T>(run: () => T): T {
  const running = simulations();
  return running === undefined ? run() : running.leave(run);
}

/**
 * Returns the original of `owner[name]` if Vitest, Sinon or a simulation has replaced it, and
 * otherwise the function itself.
 */
export function unfaked<Owner, Name extends keyof Owner & string>(
  owner: Owner,
  name: Name,
): Owner[Name] {
  const found = owner[name] as Owner[Name] & { readonly clock?: Record<string, Owner[Name]> };
  const real = found.clock?.[`_${name}`] ?? found;
  return (real as { [coveredKey]?: Owner[Name] })[coveredKey] ?? real;
}

export const hrtime: () => [number, number] = unfaked(mainProcess, 'hrtime');

const realNextTick = unfaked(mainProcess, 'nextTick');

/** Schedules a callback with the real `process.nextTick`. */
export function nextTick(callback: () => void): void {
  unsimulated(() => realNextTick(callback));
}

/**
 * Throws `error` on the next tick, as an uncaught exception of the process or, if called from
 * simulated code, of the simulation.
 */
export function throwLater(error: unknown): void {
  realNextTick(() => {
    throw error;
  });
}

const setTimeout = unfaked(timers, 'setTimeout');
const clearTimeout = unfaked(timers, 'clearTimeout');
const setImmediate = unfaked(timers, 'setImmediate');
const clearImmediate = unfaked(timers, 'clearImmediate');
const areReal = setTimeout.name === 'setTimeout' && setImmediate.name === 'setImmediate';

/** Cancels a scheduled callback. Safe to call twice, or after the callback has run. */
export type Cancel = () => void;

/** The real `setTimeout`. `ref` says whether the timer keeps the process alive. */
export function afterDelay(
  delayMs: number,
  callback: () => void,
  { ref }: { ref: boolean },
): Cancel {
  if (!areReal) return bySchedule(callback, (real, signal) => real.wait(delayMs, { ref, signal }));
  const timeout = unsimulated(() => setTimeout(callback, delayMs));
  if (!ref) timeout.unref();
  return () => clearTimeout(timeout);
}

/** The real `setImmediate`: runs `callback` after the event loop has polled for I/O. */
export function afterInput(callback: () => void): Cancel {
  if (!areReal) return bySchedule(callback, (real) => real.yield());
  const immediate = unsimulated(() => setImmediate(callback));
  return () => clearImmediate(immediate);
}

export interface Scheduler {
  wait(delayMs: number, options?: { ref?: boolean; signal?: AbortSignal }): Promise<void>;
  yield(): Promise<void>;
}

// In Bun, `scheduler` is not a class instance, so fall back to its own methods.
const schedulerClass = Object.getPrototypeOf(scheduler) as Partial<Scheduler>;
const { wait = scheduler.wait, yield: pass = scheduler.yield } = schedulerClass;
export const realScheduler: Scheduler = { wait: wait.bind(scheduler), yield: pass.bind(scheduler) };

function bySchedule(
  callback: () => void,
  begin: (real: Scheduler, signal: AbortSignal) => Promise<void>,
): Cancel {
  const controller = new AbortController();
  const { signal } = controller;
  const call = (): unknown => signal.aborted || callback();
  // Run the callback in its own tick, so that an error it throws is an uncaught exception rather
  // than a promise rejection.
  void unsimulated(() =>
    begin(realScheduler, signal).then(
      () => nextTick(call),
      () => undefined,
    ),
  );
  return () => controller.abort('cancelled');
}
