/**
 * Moves the timers that code inside `simulate` creates from the real clock to virtual time. The
 * async hook in `ambient.ts` calls these functions while Node.js is constructing the timer object.
 *
 * Every timer function creates a `Timeout` or an `Immediate`, so this also works for a function
 * that a module saved earlier. The application gets the real object, which means that Node.js
 * validates the arguments and the ordinary `clearTimeout` and `clearImmediate` work. The code
 * relies on private, underscore-prefixed fields, which `self-check.ts` verifies.
 */
import { AsyncResource } from 'node:async_hooks';
import type { SimulationContext } from './context.ts';
import { rejectThrottle } from './real-work.ts';

export type Callback = (...args: unknown[]) => unknown;

export interface NodeTimeout extends NodeJS.Timeout {
  _onTimeout: Callback;
  _timerArgs: unknown[] | undefined;
  _idleTimeout: number;
  _idleStart: number | null;
  _idlePrev: NodeTimeout | null;
  _idleNext: NodeTimeout | null;
  _repeat: number | null;
  _destroyed: boolean;
}

export interface NodeImmediate extends NodeJS.Immediate {
  _onImmediate: Callback;
  _argv: unknown[] | undefined;
}

/** The object that `process.nextTick` queues. */
export interface NodeTick {
  callback: Callback;
}

/**
 * The maximum delay. Node.js inserts a timeout into its real timer list after the hook returns, and
 * this delay keeps it from firing there.
 */
const parkedMs = 2 ** 31 - 1;

/**
 * The most recent timeout, which is still in Node.js's real timer list with the delay `parkedMs`.
 */
let parked: NodeTimeout | undefined;

/**
 * Unlinks the most recent timeout from Node.js's real timer list, where it would keep its whole
 * simulation run in memory.
 */
export function unpark(): void {
  if (parked === undefined) return;
  const { _idlePrev: previous, _idleNext: next } = parked;
  if (previous) previous._idleNext = next;
  if (next) next._idlePrev = previous;
  parked._idlePrev = null;
  parked._idleNext = null;
  parked = undefined;
}

/** Takes over a new timeout or interval, so that it fires under virtual time only. */
export function takeTimeout(timeout: NodeTimeout, simulationContext: SimulationContext): void {
  rejectThrottle(timeout._onTimeout, simulationContext);
  const scope = new AsyncResource('balsa.timer');
  const delayMs = Math.trunc(timeout._idleTimeout);
  const args = timeout._timerArgs ?? [];
  let callback: Callback | null | undefined = timeout._onTimeout;
  let isRef = timeout.hasRef();
  let pending: Disposable | undefined;

  const arm = (): NodeTimeout => {
    pending?.[Symbol.dispose]();
    if (!callback) return timeout;
    timeout._destroyed = false;
    pending = simulationContext.setTimer(delayMs, fire, () => isRef);
    return timeout;
  };
  const fire = (): void => {
    pending = undefined;
    try {
      if (callback) scope.runInAsyncScope(callback, timeout, ...args);
    } finally {
      if (timeout._repeat) arm();
      else if (pending === undefined) end();
    }
  };
  // Close the timeout so that Node.js forgets its id, but keep the callback so that `refresh` can
  // restart it.
  const end = (): void => {
    const kept = callback;
    timeout.close();
    callback = kept;
  };
  const setRef = (value: boolean) => (): NodeTimeout => {
    isRef = value;
    return timeout;
  };

  unpark();
  parked = timeout.unref();
  timeout._idleTimeout = parkedMs;
  const hasRef = (): boolean => isRef;
  Object.assign(timeout, { refresh: arm, ref: setRef(true), unref: setRef(false), hasRef });
  Object.defineProperty(timeout, '_onTimeout', {
    get: () => callback,
    // Every way of clearing a timeout resets this field, so cancel the virtual timer here.
    set(value: typeof callback): void {
      callback = value;
      if (value) return;
      pending?.[Symbol.dispose]();
      pending = undefined;
    },
  });
  arm();
}

/** Takes over a new immediate, so that its callback runs under virtual time only. */
export function takeImmediate(
  immediate: NodeImmediate,
  simulationContext: SimulationContext,
): void {
  const scope = new AsyncResource('balsa.timer');
  const { _onImmediate: callback, _argv: args = [] } = immediate;
  // The immediate stays in the real queue, where it runs `pass` instead of its callback. If the
  // event loop reaches it first, the virtual timer must still fire.
  let isPassed = false;
  const pass = (): void => {
    isPassed = true;
  };
  const fire = (): void => {
    immediate[Symbol.dispose]();
    scope.runInAsyncScope(callback, immediate, ...args);
  };
  // Node.js refs the immediate only after the hook returns, so treat it as ref'd until then.
  const isRef = (): boolean => isPassed || pending === undefined || immediate.hasRef();
  let pending: Disposable | undefined;
  pending = simulationContext.setTimer(0, fire, isRef);
  Object.defineProperty(immediate, '_onImmediate', {
    get: () => pass,
    set(): void {
      if (!isPassed) pending?.[Symbol.dispose]();
    },
  });
  let isDestroyed = false;
  Object.defineProperty(immediate, '_destroyed', {
    // Once the event loop has passed the immediate, only `clearImmediate` reads this field, and
    // then returns early. Treat that read as a cancellation.
    get(): boolean {
      if (isPassed) pending?.[Symbol.dispose]();
      return isDestroyed;
    },
    set(value: boolean): void {
      isDestroyed = value;
    },
  });
}

/**
 * Wraps a `process.nextTick` callback. The tick stays real, but the simulation waits for it and
 * catches what it throws.
 */
export function followTick(tick: NodeTick, simulationContext: SimulationContext): void {
  const { callback } = tick;
  simulationContext.stir();
  tick.callback = (...args): void => {
    simulationContext.stir();
    try {
      callback(...args);
    } catch (error) {
      simulationContext.fail(error);
    }
  };
}
