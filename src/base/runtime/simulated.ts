/**
 * The hooks through which production code cooperates with `simulate` (`balsa/test`), which runs
 * application code against a simulated cluster under virtual time, once per random seed.
 *
 * Inside a simulation, the functions that open a store return the simulated store
 * (`simulatedStore`), and features such as the queue and the cache report their calls for the
 * failure report (`simulatedObserver`). The hooks find the running simulation through a global, so
 * production code does not import the simulator, and ordinary store calls pay nothing for them.
 */
import { threadState } from '../copies.ts';
import { simulations } from '../time/real-timers.ts';

/**
 * Returns the prototypes of all stores created in this thread, by any loaded copy of balsa. The
 * simulator uses them to intercept calls on real stores.
 */
export function storeClasses(): Set<object> {
  return threadState('store classes', () => new Set());
}

/**
 * Returns the simulated store for these options and this directory or address. Returns `undefined`
 * unless the caller is running inside a simulation.
 */
export function simulatedStore<Store>(options: unknown, target?: unknown): Store | undefined {
  return simulations()?.open?.(options, target) as Store | undefined;
}

/** A component that is built on the public store API and keeps its own keys in the store. */
export interface Feature {
  /** The name to use in messages, such as `the queue`. */
  readonly name: string;
  /**
   * The prefix of all the feature's keys. The report of a failed seed omits store calls that touch
   * only such keys.
   */
  readonly prefix: string;
}

/**
 * The interface through which a feature reports its activity to `simulate`, in terms of its own API
 * rather than the underlying store calls.
 */
export interface FeatureObserver {
  /**
   * Reports `run` as a single application call, in place of the store calls that it makes
   * synchronously.
   */
  call<T>(method: string, args: readonly unknown[], run: () => Promise<T>): Promise<T>;
  /**
   * Wraps the named asynchronous methods of `object`, so that each call is reported as
   * `LABEL.METHOD`.
   */
  methods(object: object, label: string, names: readonly string[]): void;
  /**
   * Omits the store calls that `run` makes synchronously from the report. This is for calls without
   * a key, which `prefix` cannot identify.
   */
  hide<T>(run: () => T): T;
  /** Reports an instantaneous event. */
  event(text: string, values: readonly unknown[], outcome: 'ok' | 'fail'): void;
  /**
   * Adds a warning to the error that is thrown if the seed fails. Returns a function that withdraws
   * the warning.
   */
  warn(text: string, values: readonly unknown[]): () => void;
  /**
   * Signals that one more fault would make this work fail permanently. Most seeds then inject no
   * new faults until `release` is called.
   */
  spare(id: string): void;
  release(id: string): void;
}

/**
 * Returns the observer for a feature, or `undefined` unless the caller is running inside a
 * simulation.
 */
export function simulatedObserver(feature: Feature): FeatureObserver | undefined {
  return simulations()?.observe?.(feature) as FeatureObserver | undefined;
}
