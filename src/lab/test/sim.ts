/** What the function of a simulation is given. */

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
import { notedStore } from './calls/noted-store.js';
import { ClientFaults } from './faults/client-faults.js';
import type { FaultLog, Heal } from './faults/fault-log.js';
import { type SimCluster, simClusterOf } from './sim-cluster.js';
import type { TestBed } from './test-bed.js';
import type { SimThread } from './thread.js';

/** One seed of a simulation. Its methods can be destructured: `({ run, cluster }) => …`. */
export interface Sim {
  /** The seed of this run. */
  readonly seed: number;
  /** The test's own store, whose calls wait until the cluster answers, and the faults of nodes. */
  readonly cluster: SimCluster;
  /**
   * Calls `work` with a store of its own, and resolves to its result. Faults hit that store, and
   * the timers that `work` sets. Runs with the same name are one client.
   */
  run<T>(this: void, name: string, work: (store: Client) => T | PromiseLike<T>): Promise<T>;
  /** Partitions this client from the nodes. It loses its leases after their `ttlMs`. */
  cutOff(this: void, name: string, options?: ClientFaultOptions): ClientFault;
  /** Pauses this client and its timers. It loses its leases after their `ttlMs`. */
  pause(this: void, name: string, options?: ClientFaultOptions): ClientFault;
  /** The next write of this client takes effect, but its call rejects with an unknown outcome. */
  loseReply(this: void, name: string): void;
  /** Revokes all leases and locks of this client now. It finds out a little later. */
  endLeases(this: void, name: string): void;
  /** Compacts the history up to the present revision. */
  compact(this: void): Promise<void>;
  /**
   * Kills this client: none of its code runs again, not even a `finally`. Its runs reject with
   * `RAFT_STOPPED`, and its leases end after their `ttlMs`. The next `run` of the name is a new
   * client.
   */
  crash(this: void, name: string): void;
  /** From now on, `Date` of this client is `byMs` ahead, or behind if that is negative. */
  skewClock(this: void, name: string, byMs: number): void;
  /**
   * Asserts that some seed gets here while `condition` is true. If none has, `simulate` rejects
   * after the last seed. So a test cannot pass without the case that it is about.
   */
  sometimes(this: void, name: string, condition: unknown): void;
}

/** How long a fault of a client lasts. */
export interface ClientFaultOptions {
  /** The virtual time after which it heals. Default: until it is released. */
  readonly forMs?: number;
}

/** A fault of a client that is in force. Disposing it heals it. */
export interface ClientFault extends Disposable {
  /** Heals it. */
  release(): void;
}

export const clientFaultOptions: OptionTable<{ forMs: number | undefined }> = {
  forMs: optional(decimal({ min: 0 })),
};

const skew = decimal({ min: -1e12, max: 1e12 });

/** `log` gets the faults that the test causes. */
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
      // Both would always count as true.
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
      // A test that lets a client crash need not wait for it.
      queueMicrotask(() => result.catch(() => {}));
      reject(error);
    };
    thread.runs.add(crashed);
    const start = async (): Promise<void> => {
      try {
        // Waiting here, and not in the thread, keeps the caller's `AsyncLocalStorage`.
        if (thread.isPaused) await new Promise<void>((resume) => thread.do(resume));
        bed.world.stir();
        resolve(await inside(thread, async () => work(notedStore(bed, thread))));
      } catch (error) {
        reject(error);
      }
      thread.runs.delete(crashed);
    };
    void start();
  });
  return result;
}
