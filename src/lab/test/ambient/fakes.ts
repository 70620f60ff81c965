/**
 * Leads simulated code past fake timers, to timers of Node.js, which `timers.ts` then takes.
 *
 * node:test hides the real functions. So these are made again from the classes of the timers.
 */
import { createHook } from 'node:async_hooks';
import timers from 'node:timers';
import promises from 'node:timers/promises';
import { promisify } from 'node:util';
import { afterDelay, afterInput, realScheduler, unfaked } from '../../../clock/real-timers.js';
import { mainProcess } from '../../../clock.js';
import type { Surroundings } from './context.js';
import type { Place } from './covers.js';
import { processes } from './readings.js';
import type { Callback } from './timers.js';

interface Classes {
  Timeout: new (...args: unknown[]) => NodeJS.Timeout;
  Immediate: new (...args: unknown[]) => NodeJS.Immediate;
}

interface WaitOptions {
  readonly ref?: boolean;
  readonly signal?: AbortSignal;
}

const { Timeout, Immediate } = findClasses();
const nextTick = unfaked(mainProcess, 'nextTick');

const withCallbacks: Record<string, Place['call']> = {
  setTimeout: (_, [callback, delayMs, ...args]) =>
    new Timeout(checked(callback), delayMs ?? 1, args, false, true),
  setInterval: (_, [callback, delayMs, ...args]) =>
    new Timeout(checked(callback), delayMs ?? 1, args, true, true),
  setImmediate: (_, [callback, ...args]) => new Immediate(checked(callback), args),
  clearTimeout: clear,
  clearInterval: clear,
  clearImmediate: clear,
};

const withPromises = {
  setTimeout: (_, [delayMs, value, options]) =>
    realScheduler.wait(delayMs as number, options as WaitOptions).then(() => value),
  async setImmediate(_, [value, options]) {
    await realScheduler.yield();
    const { signal } = (options ?? {}) as WaitOptions;
    // Rejects with the error of Node.js.
    if (signal?.aborted) await realScheduler.wait(0, { signal });
    return value;
  },
  setInterval: async function* (_, [delayMs, value, options]) {
    for (;;) yield realScheduler.wait(delayMs as number, options as WaitOptions).then(() => value);
  },
} satisfies Record<string, Place['call']>;

export const fakes: readonly Place[] = [
  ...placesOf(globalThis, withCallbacks),
  ...placesOf(timers, withCallbacks),
  ...placesOf(promises, withPromises),
  ...(['setTimeout', 'setImmediate'] as const).map((name): Place => {
    const isFine = (found: Callback): boolean => isReal(found, name);
    const call = withPromises[name];
    return { owner: () => globalThis[name], name: promisify.custom, call, isFine };
  }),
  ...placesOf(promises.scheduler, {
    wait: (_, [delayMs, options]) => realScheduler.wait(delayMs as number, options as WaitOptions),
    yield: () => realScheduler.yield(),
  }),
  ...placesOf(AbortSignal, { timeout: timeoutSignal }),
  ...processes.flatMap((owner) =>
    placesOf(owner, { nextTick: (_, [callback, ...args]) => nextTick(checked(callback), ...args) }),
  ),
  // The real one, too: no hook can catch what its callback throws.
  { owner: () => globalThis, name: 'queueMicrotask', call: microtask },
];

function placesOf(owner: object, calls: Record<string, Place['call']>): Place[] {
  return Object.entries(calls).map(([name, call]) => {
    return { owner: () => owner, name, call, isFine: (found) => isReal(found, name) };
  });
}

function isReal(found: Callback, name: string): boolean {
  return found.name === name && !('clock' in found);
}

function findClasses(): Classes {
  const classes: Record<string, unknown> = {};
  const hook = createHook({
    init(_id, type, _trigger, resource): void {
      classes[type] = resource.constructor;
    },
  }).enable();
  afterDelay(1, () => undefined, { ref: false })();
  afterInput(() => undefined)();
  hook.disable();
  return classes as unknown as Classes;
}

function checked(callback: unknown): Callback {
  if (typeof callback === 'function') return callback as Callback;
  const error = new TypeError(`the callback is of type ${typeof callback}; expected a function`);
  throw Object.assign(error, { code: 'ERR_INVALID_ARG_TYPE' });
}

function clear(_: Surroundings, [timer]: unknown[], fake: Callback): void {
  if (timer instanceof Timeout || timer instanceof Immediate) timer[Symbol.dispose]();
  // It passes `this` to the real `clearTimeout`, which knows the numbers of timers.
  else if (typeof timer !== 'object') Timeout.prototype.close.call(timer);
  else fake(timer);
}

function timeoutSignal(_: Surroundings, [delayMs]: unknown[]): AbortSignal {
  const controller = new AbortController();
  const abort = (): void => controller.abort(new DOMException('The time is up', 'TimeoutError'));
  new Timeout(abort, delayMs, undefined, false, false);
  return controller.signal;
}

function microtask(surroundings: Surroundings, [callback]: unknown[]): void {
  const run = checked(callback);
  void Promise.resolve().then(() => {
    try {
      run();
    } catch (error) {
      surroundings.fail(error);
    }
  });
}
