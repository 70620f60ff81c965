/** What the stores, and the features on them, have to know of `simulate`. Nothing here costs a call anything. */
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

/** Something that stands on the public store, and keeps keys of its own there. */
export interface Feature {
  /** For sentences: `the queue`. */
  readonly name: string;
  /** Of all its keys. A failed seed does not show the calls that have only such keys. */
  readonly prefix: string;
}

/** How a feature tells `simulate` what it does, in the words of its user. */
export interface FeatureObserver {
  /** Shows `run` as a call of the program, in the place of those that it makes at once. */
  call<T>(method: string, args: readonly unknown[], run: () => Promise<T>): Promise<T>;
  /** Does that for each call of these asynchronous methods, as `LABEL.METHOD`. */
  methods(object: object, label: string, names: readonly string[]): void;
  /** Hides the calls that `run` makes at once. It is for those without a key. */
  hide<T>(run: () => T): T;
  /** Shows something that takes no time. */
  event(text: string, values: readonly unknown[], outcome: 'ok' | 'fail'): void;
  /** Adds a line to the error, if the seed fails. Returns what takes it back. */
  warn(text: string, values: readonly unknown[]): () => void;
  /** One more fault would end this work for good. So most seeds begin none until `release`. */
  spare(id: string): void;
  release(id: string): void;
}

/** `undefined` unless the running code is simulated. */
export function simulatedObserver(feature: Feature): FeatureObserver | undefined {
  return simulations()?.observe?.(feature) as FeatureObserver | undefined;
}
