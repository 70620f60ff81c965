/**
 * Lets code inside `simulate` bypass fake timers, such as those of Sinon or node:test. When
 * simulated code calls a faked timer function, the replacements here create a real Node.js timer
 * instead, which `timers.ts` then moves to virtual time.
 *
 * node:test hides the real functions while they are faked, so the replacements are rebuilt from
 * Node.js's internal `Timeout` and `Immediate` classes.
 */
import { createHook } from 'node:async_hooks';
import timers from 'node:timers';
import promises from 'node:timers/promises';
import { inMicrotask } from '../../../base/runtime/promises.ts';
import { mainProcess } from '../../../base/time/clock.ts';
import { afterDelay, afterInput, realScheduler, unfaked } from '../../../base/time/real-timers.ts';
import { processes } from './clocks-and-random.ts';
import type { SimulationContext } from './context.ts';
import type { ProxyTarget } from './global-proxies.ts';
import type { Callback } from './timers.ts';

interface Classes {
  Timeout: new (...args: unknown[]) => NodeJS.Timeout;
  Immediate: new (...args: unknown[]) => NodeJS.Immediate;
}

interface WaitOptions {
  readonly ref?: boolean;
  readonly signal?: AbortSignal;
}

let timerClasses: Classes | undefined;
const nextTick = unfaked(mainProcess, 'nextTick');
/** Sinon replaces the global class with one that has the same prototype. */
const RealAbortSignal = AbortSignal.prototype.constructor;

const withCallbacks: Record<string, ProxyTarget['call']> = {
  setTimeout: (_, args) => newTimeout(args, { repeats: false }),
  setInterval: (_, args) => newTimeout(args, { repeats: true }),
  setImmediate: (_, [callback, ...args]) => new (classes().Immediate)(checked(callback), args),
  clearTimeout: clear,
  clearInterval: clear,
  clearImmediate: clear,
};

const withPromises = preferReal(promises, {
  setTimeout: (_, [delayMs, value, options]) =>
    realScheduler.wait(delayMs as number, options as WaitOptions).then(() => value),
  async setImmediate(_, [value, options]) {
    await realScheduler.yield();
    const { signal } = (options ?? {}) as WaitOptions;
    // Waiting on the aborted signal rejects with Node.js's own abort error.
    if (signal?.aborted) await realScheduler.wait(0, { signal });
    return value;
  },
  setInterval: async function* (_, [delayMs, value, options]) {
    for (;;) yield realScheduler.wait(delayMs as number, options as WaitOptions).then(() => value);
  },
});

/** The timer functions that may be faked, each with its replacement for simulated code. */
export const timerFunctions: readonly ProxyTarget[] = [
  ...targetsOf(globalThis, withCallbacks).map(withPromisified),
  ...targetsOf(timers, withCallbacks).map(withPromisified),
  ...targetsOf(promises, withPromises),
  // A Sinon fake that a module has saved calls these methods of Sinon's clock.
  ...Object.entries(withCallbacks).map(([name, call]): ProxyTarget => {
    return { owner: () => (globalThis.setTimeout as { clock?: object }).clock, name, call };
  }),
  ...targetsOf(promises.scheduler, {
    wait: (_, [delayMs, options]) => realScheduler.wait(delayMs as number, options as WaitOptions),
    yield: () => realScheduler.yield(),
  }),
  ...targetsOf(RealAbortSignal, preferReal(RealAbortSignal, { timeout: timeoutSignal })).map(
    (place) => ({ ...place, owner: () => globalThis.AbortSignal }),
  ),
  ...processes.flatMap((owner) =>
    targetsOf(owner, {
      nextTick: (_, [callback, ...args]) => nextTick(checked(callback), ...args),
    }),
  ),
  // Replace even the real `queueMicrotask`, because no hook can catch what its callback throws.
  { owner: () => globalThis, name: 'queueMicrotask', call: microtask },
];

function targetsOf(owner: object, calls: Record<string, ProxyTarget['call']>): ProxyTarget[] {
  return Object.entries(calls).map(([name, call]) => {
    const real = realOf(owner, name);
    return { owner: () => owner, name, call, needsNoProxy: (found) => found === real };
  });
}

function withPromisified(place: ProxyTarget): ProxyTarget {
  const { name } = place;
  const hasOne = name === 'setTimeout' || name === 'setImmediate';
  return hasOne ? { ...place, promisified: withPromises[name] } : place;
}

/**
 * Returns the real Node.js function, or `undefined` if it is already faked. The name is not enough
 * to tell, because node:test's fakes may have the same name.
 */
function realOf(owner: object, name: string): Callback | undefined {
  const found: Callback | undefined = Reflect.get(owner, name);
  const isReal = found?.name === name && !('clock' in found) && !String(found).includes('mock');
  return isReal ? found : undefined;
}

/**
 * Replaces each of `calls` with the real Node.js function, unless that was already faked when balsa
 * was loaded.
 */
function preferReal<Name extends string>(
  owner: object,
  calls: Record<Name, ProxyTarget['call']>,
): Record<Name, ProxyTarget['call']> {
  const chosen = { ...calls };
  for (const name of Object.keys(calls) as Name[]) {
    const real = realOf(owner, name);
    if (real !== undefined) chosen[name] = (_, args) => real(...args);
  }
  return chosen;
}

/**
 * Returns the `Timeout` and `Immediate` classes. Node.js exports neither, so they are captured with
 * an async hook.
 */
function classes(): Classes {
  if (timerClasses !== undefined) return timerClasses;
  const seen: Record<string, unknown> = {};
  const hook = createHook({
    init(_id, type, _trigger, resource): void {
      seen[type] = resource.constructor;
    },
  }).enable();
  afterDelay(1, () => undefined, { ref: false })();
  afterInput(() => undefined)();
  hook.disable();
  timerClasses = seen as unknown as Classes;
  return timerClasses;
}

function newTimeout(
  [callback, delayMs, ...args]: unknown[],
  { repeats }: { repeats: boolean },
): NodeJS.Timeout {
  return new (classes().Timeout)(checked(callback), delayMs ?? 1, args, repeats, true);
}

function checked(callback: unknown): Callback {
  if (typeof callback === 'function') return callback as Callback;
  const error = new TypeError(
    `The "callback" argument must be of type function. Received type ${typeof callback}.`,
  );
  throw Object.assign(error, { code: 'ERR_INVALID_ARG_TYPE' });
}

/**
 * Clears a Node.js timer, given as an object or an id. Passes any other object to the fake
 * function.
 */
function clear(_: SimulationContext, [timer]: unknown[], fake: Callback): void {
  const { Timeout, Immediate } = classes();
  if (timer instanceof Timeout || timer instanceof Immediate) timer[Symbol.dispose]();
  // `close` passes `this` to the real `clearTimeout`, which can look up a timer by its numeric id.
  else if (typeof timer !== 'object') Timeout.prototype.close.call(timer);
  else fake(timer);
}

function timeoutSignal(_: SimulationContext, [delayMs]: unknown[]): AbortSignal {
  const controller = new AbortController();
  const abort = (): void =>
    controller.abort(new DOMException('The operation was aborted due to timeout', 'TimeoutError'));
  newTimeout([abort, delayMs], { repeats: false }).unref();
  return controller.signal;
}

function microtask(simulationContext: SimulationContext, [callback]: unknown[]): void {
  const run = checked(callback);
  void inMicrotask(() => {
    try {
      run();
    } catch (error) {
      simulationContext.fail(error);
    }
  });
}
