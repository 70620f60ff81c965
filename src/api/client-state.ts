/**
 * The state that all handles of one store client share, and the settings from which it is built.
 * The _engine_ (balsa's own cluster or etcd) passes these settings to `StoreMethods`. A _handle_ is
 * a store object that can be closed separately from the client's other handles.
 */
import type { Clock } from '../base/time/clock.ts';
import { type EngineLimits, engineLimits } from './engine-limits.ts';
import { type MethodOptions, type MethodSettings, methodOptions } from './method-options.ts';
import type { ReadBudget } from './read-budget.ts';
import type { StoreInfo } from './store.ts';
import { newInfo, type StoreIdentity } from './store-info.ts';
import { Contention } from './transactions/contention.ts';
import { KeyLocks } from './transactions/key-locks.ts';
import type { WriteLimits } from './write-limits.ts';

/** The settings and capabilities that an engine passes to `StoreMethods`. */
export interface EngineOptions extends MethodSettings, WriteLimits, StoreIdentity {
  readonly clock: Clock;
  /** The clock for timeouts, which stops while the process is frozen. Default: `clock`. */
  readonly limitClock?: Clock;
  readonly keyBytesMax: number;
  /** Keeps reads from starving the event loop. Set by an engine that serves reads from memory. */
  readonly readBudget?: ReadBudget;
  /** Whether the empty key is allowed. Default false. */
  readonly hasEmptyKey?: boolean;
  /** The store's `retry` option. Default false. */
  readonly retry?: boolean;
  /** Default: `engineLimits`. */
  readonly bounds?: EngineLimits;
}

/** The state that all handles of one client share. */
export interface Common extends EngineOptions {
  readonly info: StoreInfo;
  readonly bounds: EngineLimits;
  /** The option validators of the methods. */
  readonly options: MethodOptions;
  readonly keyLocks: KeyLocks;
  readonly contention: Contention;
}

export function commonOf(engine: EngineOptions): Common {
  return {
    ...engine,
    // etcd is the only engine without sessions.
    info: newInfo(engine.hasSessions ? 'balsa' : 'etcd', engine),
    bounds: engine.bounds ?? engineLimits,
    options: methodOptions(engine),
    keyLocks: new KeyLocks(engine.clock),
    contention: new Contention(engine.clock, engine.bounds),
  };
}
