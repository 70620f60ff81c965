/**
 * Defines and builds the `Sim` object that `simulate` passes to the test function for each seed.
 *
 * Through it, the test runs application code as named clients, each of which represents one process
 * with its own store, and injects faults into them manually.
 */

import {
  callback,
  checkOption,
  checkOptions,
  decimal,
  invalidValue,
  type OptionTable,
  optional,
  text,
} from '../../base/options/options.js';
import { isThenable } from '../../base/runtime/promises.js';
import type { Client } from '../../client/client.js';
import { inside } from './ambient/ambient.js';
import { trackedStore } from './calls/tracked-store.js';
import { ClientFaults } from './faults/client-faults.js';
import type { FaultLog, Heal } from './faults/fault-log.js';
import { type SimCluster, simClusterOf } from './sim-cluster.js';
import type { TestBed } from './test-bed.js';
import type { SimThread } from './thread.js';

/**
 * The handle through which a test controls one seed of a simulation. Its methods can be
 * destructured: `({ run, cluster }) => …`.
 */
export interface Sim {
  /** The seed of this run. */
  readonly seed: number;
  /**
   * The test's own store, with methods to inject node and network faults. Its calls wait until the
   * cluster responds.
   */
  readonly cluster: SimCluster;
  /**
   * Runs `work` as the client `name`, with its own store, and resolves to the result. Faults affect
   * that store and the timers that `work` sets. Runs with the same name count as the same client.
   */
  run<T>(this: void, name: string, work: (store: Client) => T | PromiseLike<T>): Promise<T>;
  /** Partitions this client from the nodes. Its leases expire after their `ttlMs`. */
  cutOff(this: void, name: string, options?: ClientFaultOptions): ClientFault;
  /** Pauses this client and its timers. Its leases expire after their `ttlMs`. */
  pause(this: void, name: string, options?: ClientFaultOptions): ClientFault;
  /**
   * Drops the response to this client's next write. The write takes effect, but the call rejects
   * with an unknown outcome.
   */
  loseReply(this: void, name: string): void;
  /**
   * Immediately revokes all leases and locks of this client. The client finds out a little later.
   */
  endLeases(this: void, name: string): void;
  /** Compacts the store's history up to the current revision. */
  compact(this: void): Promise<void>;
  /**
   * Kills this client: none of its code runs again, not even a `finally` block. Its pending runs
   * reject with `RAFT_STOPPED`, and its leases expire after their `ttlMs`. The next `run` with this
   * name starts a new client.
   */
  crash(this: void, name: string): void;
  /** Sets this client's `Date` ahead by `byMs` from now on, or behind if it is negative. */
  skewClock(this: void, name: string, byMs: number): void;
  /**
   * Asserts that at least one seed reaches this call while `condition` is true. Otherwise
   * `simulate` rejects after the last seed. Use it to ensure that a test cannot pass without
   * exercising the case it was written for.
   */
  sometimes(this: void, name: string, condition: unknown): void;
}

/** The options of `sim.cutOff` and `sim.pause`. */
export interface ClientFaultOptions {
  /** The virtual time after which the fault heals. Default: until it is released. */
  readonly forMs?: number;
}

/** An active fault of a client. Disposing of it heals the fault. */
export interface ClientFault extends Disposable {
  /** Heals the fault. */
  release(): void;
}

export const clientFaultOptions: OptionTable<{ forMs: number | undefined }> = {
  forMs: optional(decimal({ min: 0 })),
};

const skew = decimal({ min: -1e12, max: 1e12 });

/**
 * Builds the `Sim` for one run, whose shared state is `bed`. `log` records the faults that the test
 * injects.
 */
export function simOf(bed: TestBed, log: FaultLog): Sim {
  const faults = new ClientFaults(bed, log);
  const threadOf = (name: string): SimThread => {
    bed.assertRunning();
    return bed.threadOf(name);
  };
  const lasting = (begin: (thread: SimThread, forMs: number) => Heal): Sim['pause'] => {
    return (name, options = {}) => {
      const { forMs } = checkOptions(clientFaultOptions, options);
      const release = begin(threadOf(name), forMs ?? Number.POSITIVE_INFINITY);
      return { release, [Symbol.dispose]: release };
    };
  };
  return {
    seed: bed.world.setup.seed,
    cluster: simClusterOf(bed, log),
    run: (name, work) => run(bed, name, work),
    cutOff: lasting((thread, forMs) => faults.cutOff(thread, forMs)),
    pause: lasting((thread, forMs) => faults.pause(thread, forMs)),
    loseReply: (name) => faults.loseReply(threadOf(name)),
    endLeases: (name) => faults.endLeases(threadOf(name)),
    crash: (name) => faults.crash(threadOf(name)),
    skewClock: (name, byMs) => faults.skewClock(threadOf(name), checkOption(skew, 'byMs', byMs)),
    sometimes: (name, condition) => {
      bed.assertRunning();
      checkOption(text('a name'), 'name', name);
      // A function or a promise is always truthy, so passing one is a mistake.
      if (typeof condition === 'function' || isThenable(condition)) {
        throw invalidValue('condition', condition, 'its result, such as true or false');
      }
      bed.sometimes.set(name, bed.sometimes.get(name) || Boolean(condition));
    },
    compact: async () => {
      bed.assertRunning();
      await faults.compact();
    },
  };
}

/** Implements `sim.run`. */
function run<T>(
  bed: TestBed,
  name: string,
  work: (store: Client) => T | PromiseLike<T>,
): Promise<T> {
  const result = new Promise<T>((resolve, reject) => {
    bed.assertRunning();
    checkOption(callback, 'work', work);
    const thread = bed.threadFor(name);
    const crashed = (error: unknown): void => {
      thread.runs.delete(crashed);
      // Avoid an unhandled rejection: a test need not await a client that has crashed.
      queueMicrotask(() => result.catch(() => {}));
      reject(error);
    };
    thread.runs.add(crashed);
    const start = async (): Promise<void> => {
      try {
        // Wait here instead of running `work` from the thread's queue, to preserve the caller's
        // `AsyncLocalStorage`.
        if (thread.isPaused) await new Promise<void>((resume) => thread.do(resume));
        bed.world.requestFlush();
        resolve(await inside(thread, async () => work(trackedStore(bed, thread))));
      } catch (error) {
        reject(error);
      }
      thread.runs.delete(crashed);
    };
    void start();
  });
  return result;
}
