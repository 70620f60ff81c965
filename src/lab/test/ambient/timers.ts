/**
 * Moves the timers of Node.js to virtual time, at the moment when they are made.
 *
 * Each timer function makes a `Timeout` or an `Immediate`, even one saved earlier. The program
 * gets that very object, so Node.js checks the arguments, and its own functions clear it. This
 * relies on fields with an underscore, which Node.js 20 and 24 both have.
 */
import { AsyncResource } from 'node:async_hooks';
import type { SimulationContext } from './context.js';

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

/** What `process.nextTick` queues. */
export interface NodeTick {
  callback: Callback;
}

/** Node.js puts a timeout into a list after the hook. With this delay, it does not fire there. */
const parkedMs = 2 ** 31 - 1;

let parked: NodeTimeout | undefined;

/** Takes the latest timeout out of that list, which would keep its whole seed in memory. */
export function unpark(): void {
  if (parked === undefined) return;
  const { _idlePrev: previous, _idleNext: next } = parked;
  if (previous) previous._idleNext = next;
  if (next) next._idlePrev = previous;
  parked._idlePrev = null;
  parked._idleNext = null;
  parked = undefined;
}

export function takeTimeout(timeout: NodeTimeout, simulationContext: SimulationContext): void {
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
  // Node.js forgets its number, but `refresh` can still start it again.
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
    // Every way to clear a timeout empties this.
    set(value: typeof callback): void {
      callback = value;
      if (value) return;
      pending?.[Symbol.dispose]();
      pending = undefined;
    },
  });
  arm();
}

export function takeImmediate(
  immediate: NodeImmediate,
  simulationContext: SimulationContext,
): void {
  const scope = new AsyncResource('balsa.timer');
  const { _onImmediate: callback, _argv: args = [] } = immediate;
  // It stays in the real queue. If the event loop comes first, that is not its end.
  let isPassed = false;
  const pass = (): void => {
    isPassed = true;
  };
  const fire = (): void => {
    immediate[Symbol.dispose]();
    scope.runInAsyncScope(callback, immediate, ...args);
  };
  // Node.js refs it only after the hook.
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
    // After that, only `clearImmediate` asks, and it then does nothing else.
    get(): boolean {
      if (isPassed) pending?.[Symbol.dispose]();
      return isDestroyed;
    },
    set(value: boolean): void {
      isDestroyed = value;
    },
  });
}

/** A tick stays real, but the simulation must wait for it. */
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
