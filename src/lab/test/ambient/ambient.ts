/**
 * Makes ordinary code follow virtual time and the seed, while other code in the thread does not.
 * docs/internals/virtual-time.md says how, and where that ends.
 */
import { AsyncResource, createHook, executionAsyncResource } from 'node:async_hooks';
import { syncBuiltinESMExports } from 'node:module';
import { isNodeJs } from '../../../base/runtime/engine.js';
import { mainProcess } from '../../../base/time/clock.js';
import { areTimersFake } from '../../../base/time/fake-time.js';
import { type Simulations, simulations, simulationsKey } from '../../../base/time/real-timers.js';
import {
  current,
  type Owned,
  type SimulationContext,
  simulationContextKey,
  within,
} from './context.js';
import { CoverSet, coverForGood, unlessCovered } from './covers.js';
import { fakes } from './fakes.js';
import { LiveStores } from './live-stores.js';
import { dateClass, readings } from './readings.js';
import { RealWork } from './real-work.js';
import {
  followTick,
  type NodeImmediate,
  type NodeTick,
  type NodeTimeout,
  takeImmediate,
  takeTimeout,
  unpark,
} from './timers.js';

export type { SimulationContext } from './context.js';

/** Prepares the thread for `inside`. The last disposal undoes it. */
export function installAmbient(): Disposable {
  const installation = (simulations() as Installation | undefined) ?? new Installation();
  let isHeld = true;
  installation.holders += 1;
  return {
    [Symbol.dispose](): void {
      if (!isHeld) return;
      isHeld = false;
      installation.holders -= 1;
      if (installation.holders === 0) installation.remove();
    },
  };
}

/**
 * Runs code, and all that it starts, in these surroundings. It needs an installation. It is
 * cheapest if the caller is inside, too.
 */
export function inside<T>(simulationContext: SimulationContext, run: () => T): T {
  if (current() !== undefined) return within(simulationContext, run);
  const installation = simulations() as Installation | undefined;
  installation?.cover();
  try {
    return within(simulationContext, run);
  } finally {
    installation?.uncover();
  }
}

/** A thread has one at most, which all copies of balsa share. */
class Installation implements Simulations {
  holders = 0;
  readonly #covers = new CoverSet([...dateClass, ...readings.map(unlessCovered), ...fakes]);
  readonly #realWork = new RealWork();
  readonly #liveStores = new LiveStores();
  readonly #rejections = divertRejections();
  readonly #hook = createHook({
    init: (id, type, _trigger, resource) => this.#made(id, type, resource),
    before: () => this.#entered(),
  }).enable();
  /** Whether only simulated code has run since the covers were put. Other code may fake timers. */
  #isCovered = false;

  constructor() {
    Object.defineProperty(globalThis, simulationsKey, { value: this, configurable: true });
  }

  cover(): void {
    this.#covers.put();
    this.#liveStores.guard();
    this.#isCovered = true;
  }

  uncover(): void {
    this.#covers.remove();
    this.#isCovered = false;
  }

  leave<T>(run: () => T): T {
    return within(undefined, run);
  }

  open(options: unknown, target: unknown): unknown {
    return current()?.open?.(options, target);
  }

  observe(feature: unknown): unknown {
    return current()?.observe?.(feature);
  }

  remove(): void {
    Reflect.deleteProperty(globalThis, simulationsKey);
    this.#hook.disable();
    this.#rejections[Symbol.dispose]();
    this.#realWork.stop();
    this.#liveStores.remove();
    this.#covers.remove();
    unpark();
  }

  #made(id: number, type: string, resource: Owned): void {
    const simulationContext = current();
    if (simulationContext === undefined) return;
    // A real timer that is refreshed keeps its owner.
    if (type === 'Timeout' && typeof (resource as NodeTimeout)._idleStart === 'number') return;
    resource[simulationContextKey] = simulationContext;
    if (type === 'PROMISE' || resource instanceof AsyncResource) return;
    try {
      if (type === 'TickObject') followTick(resource as NodeTick, simulationContext);
      else if (type === 'Timeout') takeTimeout(resource as NodeTimeout, simulationContext);
      else if (type === 'Immediate') takeImmediate(resource as NodeImmediate, simulationContext);
      else this.#realWork.notice(id, type, resource as object, simulationContext);
    } catch (error) {
      // An exception in a hook would end the process.
      simulationContext.fail(error);
    }
  }

  #entered(): void {
    const resource: Owned = executionAsyncResource();
    if (resource[simulationContextKey] !== undefined) {
      if (!this.#isCovered) this.cover();
    } else if ('callback' in resource || resource instanceof AsyncResource) {
      // The driver waits for a tick after each step, and a scope may return to simulated code.
      this.#isCovered = false;
    } else {
      // Other tests find the globals as they have left them.
      this.uncover();
    }
  }
}

/** A listener could not keep a rejection from the listeners of the test runner. */
function divertRejections(): Disposable {
  const { emit } = mainProcess;
  const isOwn = Object.hasOwn(mainProcess, 'emit');
  function divert(this: unknown, ...args: unknown[]): boolean {
    const [event] = args;
    const isRejection = event === 'unhandledRejection' || event === 'rejectionHandled';
    const promise = isRejection && simulations() ? (args.at(-1) as Owned) : undefined;
    const simulationContext = promise?.[simulationContextKey];
    if (!promise || !simulationContext) return Reflect.apply(emit, this, args);
    if (event === 'unhandledRejection') simulationContext.unhandled.set(promise, args[1]);
    else simulationContext.unhandled.delete(promise);
    return true;
  }
  Reflect.set(mainProcess, 'emit', divert);
  return {
    [Symbol.dispose](): void {
      if (mainProcess.emit !== (divert as unknown)) return;
      if (isOwn) mainProcess.emit = emit;
      else Reflect.deleteProperty(mainProcess, 'emit');
    },
  };
}

/**
 * A module may keep a function when it is loaded, as lodash keeps `Math.random`. So these get their
 * covers now, and for good.
 *
 * `import { randomUUID } from 'node:crypto'` does not see that. Node.js can only renew all such
 * names at once, which would also make a test's fakes last. That is least likely while modules are
 * loaded.
 */
function coverReadings(): void {
  if (!isNodeJs || simulations()) return;
  coverForGood(readings);
  if (!areTimersFake()) syncBuiltinESMExports();
}

coverReadings();
