/**
 * Makes unmodified application code inside `simulate` use virtual time and seeded randomness, while
 * other code in the same thread, such as other tests, keeps the real ones.
 *
 * An async hook tags every promise, tick and timer with the `SimulationContext` of the code that
 * created it (`context.ts`). Code that runs with such a tag is simulated, and is intercepted in
 * these ways:
 *
 * - Its timers are moved to virtual time (`timers.ts`), bypassing any fake timers (`fakes.ts`).
 * - Clocks and random functions are wrapped in proxies (`global-proxies.ts`,
 *   `clocks-and-random.ts`).
 * - Real I/O (`real-work.ts`), calls to live stores (`live-stores.ts`) and unhandled rejections
 *   fail the run.
 *
 * Importing this module permanently installs the proxies for clocks and random functions.
 *
 * `@sinonjs/fake-timers` cannot do this job, because it has one clock for the whole thread, and
 * cannot affect a timer function that a module has already saved.
 *
 * docs/lab/simulate.md lists the clocks and random sources that stay real. A simulation also
 * differs from a real process in these ways:
 *
 * - A saved reference to one of node:test's fake timer functions stays fake.
 * - A fake or spy that simulated code installs on a timer or clock function lasts only until the
 *   simulator processes its next timer, message or node iteration.
 * - An unhandled rejection does not fail the seed if the promise gets a handler later in the seed.
 */

import { AsyncResource, createHook, executionAsyncResource } from 'node:async_hooks';
import { syncBuiltinESMExports } from 'node:module';
import { simulatedKey, simulationsKey } from '../../../base/copies.ts';
import { isNodeJs } from '../../../base/runtime/engine.ts';
import { mainProcess } from '../../../base/time/clock.ts';
import { areTimersFake } from '../../../base/time/fake-time.ts';
import { type Simulations, simulations } from '../../../base/time/real-timers.ts';
import { clockAndRandomFunctions, dateClass } from './clocks-and-random.ts';
import { current, type SimulationContext, type TaggedResource, within } from './context.ts';
import { timerFunctions } from './fakes.ts';
import { ProxySet, proxyPermanently, unlessProxied } from './global-proxies.ts';
import { LiveStores } from './live-stores.ts';
import { RealWork } from './real-work.ts';
import {
  followTick,
  type NodeImmediate,
  type NodeTick,
  type NodeTimeout,
  takeImmediate,
  takeTimeout,
  unpark,
} from './timers.ts';

export type { SimulationContext } from './context.ts';

/**
 * Installs the hooks that `inside` needs in this thread. The installation is reference-counted, and
 * is removed when the last returned handle is disposed of.
 */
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
 * Runs `run`, and all asynchronous work that it starts, in this simulation context. Requires
 * `installAmbient`. The call is cheapest if the caller is already simulated code.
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

/**
 * The hooks and proxies of a thread. There is at most one installation, which all loaded copies of
 * balsa share.
 */
class Installation implements Simulations {
  holders = 0;
  readonly #proxies = new ProxySet([
    ...dateClass,
    ...clockAndRandomFunctions.map(unlessProxied),
    ...timerFunctions,
  ]);
  readonly #realWork = new RealWork();
  readonly #liveStores = new LiveStores();
  readonly #rejections = divertRejections();
  readonly #hook = createHook({
    init: (id, type, _trigger, resource) => this.#onResourceCreated(id, type, resource),
    before: () => this.#beforeCallback(),
  }).enable();
  /**
   * Whether only simulated code has run since the proxies were installed. Other code may have
   * installed fake timers, which then need proxies too.
   */
  #areProxiesInstalled = false;

  constructor() {
    Object.defineProperty(globalThis, simulationsKey, { value: this, configurable: true });
  }

  /** Installs the proxies and the guard on live stores, before simulated code runs. */
  cover(): void {
    this.#proxies.install();
    this.#liveStores.guard();
    this.#areProxiesInstalled = true;
  }

  /** Removes the temporary proxies, before other code runs. The hooks stay until `remove`. */
  uncover(): void {
    this.#proxies.remove();
    this.#areProxiesInstalled = false;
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
    this.#proxies.remove();
    unpark();
  }

  /**
   * The `init` hook: tags a new async resource with the current context, and takes it over if it is
   * a timer.
   */
  #onResourceCreated(id: number, type: string, resource: TaggedResource): void {
    const simulationContext = current();
    if (simulationContext === undefined) return;
    // Refreshing an existing real timer also calls this hook, and must not change the timer's
    // owner.
    if (type === 'Timeout' && typeof (resource as NodeTimeout)._idleStart === 'number') return;
    resource[simulatedKey] = simulationContext;
    if (type === 'PROMISE') simulationContext.onPromise?.(id);
    if (type === 'PROMISE' || resource instanceof AsyncResource) return;
    try {
      if (type === 'TickObject') followTick(resource as NodeTick, simulationContext);
      else if (type === 'Timeout') takeTimeout(resource as NodeTimeout, simulationContext);
      else if (type === 'Immediate') takeImmediate(resource as NodeImmediate, simulationContext);
      else this.#realWork.inspect(id, type, resource as object, simulationContext);
    } catch (error) {
      // An exception in an async hook would terminate the process.
      simulationContext.fail(error);
    }
  }

  /**
   * The `before` hook: installs or removes the proxies, depending on whether simulated code is
   * about to run.
   */
  #beforeCallback(): void {
    const resource: TaggedResource = executionAsyncResource();
    if (resource[simulatedKey] !== undefined) {
      if (!this.#areProxiesInstalled) this.cover();
    } else if ('callback' in resource || resource instanceof AsyncResource) {
      // Leave the proxies in place for a tick or an `AsyncResource` scope. The simulation's driver
      // waits for a tick after every step, and a scope may return to simulated code.
      this.#areProxiesInstalled = false;
    } else {
      // Restore the globals, so that other tests find them as they left them.
      this.uncover();
    }
  }
}

/**
 * Routes unhandled rejections of simulated promises to their simulation context. This wraps
 * `process.emit`, because a listener could not hide the event from the test runner's listeners.
 */
function divertRejections(): Disposable {
  const { emit } = mainProcess;
  const isOwn = Object.hasOwn(mainProcess, 'emit');
  function divert(this: unknown, ...args: unknown[]): boolean {
    const [event] = args;
    const isRejection = event === 'unhandledRejection' || event === 'rejectionHandled';
    const promise = isRejection && simulations() ? (args.at(-1) as TaggedResource) : undefined;
    const simulationContext = promise?.[simulatedKey];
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
 * Permanently installs the proxies for clocks and random functions. This happens at import, because
 * a module may save a reference to such a function when it is loaded, as lodash does with
 * `Math.random`.
 *
 * A named import such as `import { randomUUID } from 'node:crypto'` sees the proxy only after
 * `syncBuiltinESMExports`. That call updates all named exports together, so it would also make a
 * test's fakes permanent. Fakes are least likely to be installed while modules are loading.
 */
function proxyClocksAndRandom(): void {
  if (!isNodeJs || simulations()) return;
  proxyPermanently(clockAndRandomFunctions);
  if (!areTimersFake()) syncBuiltinESMExports();
}

proxyClocksAndRandom();
