/**
 * What the copies of balsa in one thread share.
 *
 * A program can load the same module several times. The package has an ES module build and a
 * CommonJS build, each feature is bundled apart from the store, and two dependencies may install
 * different releases. Classes, module-level variables and plain symbols differ between those copies,
 * so they can meet only through registered symbols. This file has all of them, except for the public
 * `deletion`.
 *
 * A store works only with the features and the simulator of its own release. Two releases may still
 * run side by side, so give a symbol or a state a new name when its meaning or shape changes.
 */

const threadKey = Symbol.for('balsa.thread');

/** The names of the state that exists once per thread. */
type StateName =
  /** The callbacks that running code belongs to (`base/runtime/scope.ts`). */
  | 'scopes'
  /** The prototypes of all stores, which the simulator guards (`base/runtime/simulated.ts`). */
  | 'store classes'
  /** The warnings that are emitted only once (`cluster/other-processes.ts`). */
  | 'warnings'
  /** The clusters that `connect` finds, for one release (`client/open-clusters.ts`). */
  | `clusters of ${string}`;

/** Returns this thread's state of the given name. The first copy that asks for it creates it. */
export function threadState<State>(name: StateName, create: () => State): State {
  if (!(threadKey in globalThis)) Reflect.defineProperty(globalThis, threadKey, { value: {} });
  const states: Record<string, State> = Reflect.get(globalThis, threadKey);
  states[name] ??= create();
  return states[name];
}

/** The property in which an object carries hooks between a store and its callers (`api/hooks.ts`). */
export const hooksKey: unique symbol = Symbol.for('balsa.hooks');

/** Marks a `PermanentError` of the queue, which `instanceof` would miss in another copy. */
export const permanentErrorKey: unique symbol = Symbol.for('balsa.permanent-error');

/** The global that is set while a simulation is running (`base/time/real-timers.ts`). */
export const simulationsKey: unique symbol = Symbol.for('balsa.simulations');

/** The targets with which `connect` and `createCluster` ask a simulation for a store. */
export const runningStore: unique symbol = Symbol.for('balsa.running-store');
export const newCluster: unique symbol = Symbol.for('balsa.new-cluster');

/** When a simulation replaces a function, the replacement holds the original under this key. */
export const coveredKey: unique symbol = Symbol.for('balsa.covered');

/**
 * Marks an object as part of a simulation. An async resource holds its context under this key
 * (`lab/test/ambient/context.ts`), and the clock of a simulated store holds `true`.
 */
export const simulatedKey: unique symbol = Symbol.for('balsa.simulated');
