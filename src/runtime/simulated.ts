/** What the stores have to know of `simulate`. Nothing here costs a call anything. */
import { simulations } from '../time/real-timers.js';

const classesKey: unique symbol = Symbol.for('balsa.store-classes');

/** The prototypes of the stores of this thread, from all copies of balsa. */
export function storeClasses(): Set<object> {
  const shared = globalThis as { [classesKey]?: Set<object> };
  if (shared[classesKey] === undefined) {
    Object.defineProperty(globalThis, classesKey, { value: new Set(), configurable: true });
  }
  return shared[classesKey] as Set<object>;
}

/** The store of the simulation, if simulated code opens one with these options, at this place. */
export function simulatedStore<Store>(options: unknown, target?: unknown): Store | undefined {
  return simulations()?.open?.(options, target) as Store | undefined;
}
