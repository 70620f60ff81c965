/**
 * The timers of Node.js, also while a test has replaced them by fake ones.
 *
 * They are looked up once, so fakes that come later do not matter. Of those that came before:
 *
 * - Jest fakes only the context of a test file. The main context has the real ones.
 * - Vitest and Sinon keep each real function in the clock of its fake.
 * - node:test hides them, but leaves the class of `scheduler` alone, which can do the same.
 *
 * `balsa/test` takes over the timers that simulated code makes, so these are made outside of it.
 */
import timers from 'node:timers';
import { scheduler } from 'node:timers/promises';
import { runInThisContext } from 'node:vm';

/** Jest gives its test files a copy of `process`, which hears no other thread and no exit. */
export const mainProcess: NodeJS.Process = runInThisContext('process');

/** A global under this key, while a simulation of any copy of balsa runs. */
export const simulationsKey: unique symbol = Symbol.for('balsa.simulations');

/** Under this key, a function that a simulation has put somewhere has the one that it covers. */
export const coveredKey: unique symbol = Symbol.for('balsa.covered');

export interface Simulations {
  /** Runs code as if no simulated code had called it. */
  leave<T>(run: () => T): T;
  /** The store that simulated code gets for these options. `undefined` for any other code. */
  open?(options: unknown, target: unknown): unknown;
  /** To whom simulated code tells what this feature does. `undefined` for any other code. */
  observe?(feature: unknown): unknown;
}

export function simulations(): Simulations | undefined {
  return (globalThis as { [simulationsKey]?: Simulations })[simulationsKey];
}

/** Runs code with real timers and clocks, even if simulated code has called it. */
export function unsimulated<T>(run: () => T): T {
  const running = simulations();
  return running === undefined ? run() : running.leave(run);
}

/** The function that Vitest, Sinon or a simulation has replaced, or else the function itself. */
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

/** Calls back when the running code and its promises are done, as `process.nextTick` does. */
export function nextTick(callback: () => void): void {
  unsimulated(() => realNextTick(callback));
}

/** Makes it an uncaught exception: of the process, or of the simulation whose code is running. */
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

/** Takes back a call that was ordered for later. It may be called twice, and too late. */
export type Cancel = () => void;

/** As `setTimeout`. `ref`: whether the process stays alive for it. */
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

/** Calls back after the event loop has looked for input, as `setImmediate` does. */
export function afterInput(callback: () => void): Cancel {
  if (!areReal) return bySchedule(callback, (real) => real.yield());
  const immediate = unsimulated(() => setImmediate(callback));
  return () => clearImmediate(immediate);
}

export interface Scheduler {
  wait(delayMs: number, options?: { ref?: boolean; signal?: AbortSignal }): Promise<void>;
  yield(): Promise<void>;
}

// In Bun, `scheduler` has no class.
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
  // In a tick of its own, so that what it throws is no rejection of a promise.
  void unsimulated(() =>
    begin(realScheduler, signal).then(
      () => nextTick(call),
      () => undefined,
    ),
  );
  return () => controller.abort('cancelled');
}
