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
  type OptionTable,
  optional,
  optionError,
  text,
} from '../../base/options/options.ts';
import { isThenable } from '../../base/runtime/promises.ts';
import { unscoped } from '../../base/runtime/scope.ts';
import type { Client } from '../../client/client.ts';
import { inside } from './ambient/ambient.ts';
import { type CallSite, callSiteOf } from './calls/call-site.ts';
import { trackedStore } from './calls/tracked-store.ts';
import { ClientFaults } from './faults/client-faults.ts';
import type { FaultLog, Heal } from './faults/fault-log.ts';
import { type SimCluster, simClusterOf } from './sim-cluster.ts';
import type { TestBed } from './test-bed.ts';
import type { SimThread } from './thread.ts';

/**
 * The object that `simulate` passes to the test function, for running application code as simulated
 * clients and injecting faults. Its methods can be destructured: `({ run, cluster }) => …`.
 */
export interface Sim {
  /** The random seed of this run, which determines its faults and the order of its messages. */
  readonly seed: number;
  /**
   * The simulated cluster. Use it to inject faults, and to read and write directly from the test.
   * Direct reads and writes wait until the cluster responds. They are not affected by faults that
   * you inject into simulated clients.
   */
  readonly cluster: SimCluster;
  /**
   * Runs `work` as the simulated client `name`, which represents one process of your application.
   *
   * `work` receives the client's store, and `run` resolves to what `work` returns. Faults affect
   * that store and the timers that `work` sets, even after `work` has returned. Rejects with the
   * error that `work` throws, or with `RAFT_STOPPED` if the client crashes.
   *
   * Runs with the same name share one client, including its leases and its faults. A lock that
   * `work` does not release stays held after `work` returns.
   *
   * Await the result. The seed fails if the test returns before a run that would have finished.
   */
  run<T>(this: void, name: string, work: (store: Client) => T | PromiseLike<T>): Promise<T>;
  /**
   * Drops all messages between the cluster and the simulated client `name`. The fault lasts for
   * `forMs`, or until you call `release()` on the result. Meanwhile, the client's leases expire
   * when their TTL runs out. Throws `RAFT_UNKNOWN_NODE` if no client of that name was started with
   * `sim.run()`.
   */
  cutOff(this: void, name: string, options?: ClientFaultOptions): ClientFault;
  /**
   * Pauses the simulated client `name` and its timers, as a long garbage collection would. The
   * fault lasts for `forMs`, or until you call `release()` on the result. Meanwhile, the client's
   * leases expire when their TTL runs out. Throws `RAFT_UNKNOWN_NODE` if no client of that name was
   * started with `sim.run()`.
   */
  pause(this: void, name: string, options?: ClientFaultOptions): ClientFault;
  /**
   * Drops the response to the next write of the simulated client `name`. The write takes effect,
   * but the call rejects with an error that reports the outcome as unknown. If you passed
   * `retry: true` to `simulate`, the client retries the call instead.
   */
  loseReply(this: void, name: string): void;
  /**
   * Immediately revokes all leases and locks of the client `name`. The client is notified after a
   * short delay.
   */
  endLeases(this: void, name: string): void;
  /**
   * Discards the store's change history up to the current revision. A watch that still needs that
   * history fails with `RAFT_COMPACTED`.
   */
  compact(this: void): Promise<void>;
  /**
   * Kills the client `name`: none of its code runs again, not even a `finally` block. Its pending
   * `sim.run()` calls reject with `RAFT_STOPPED`, and its leases expire after their `ttlMs`. The
   * next `sim.run()` with this name starts a new client.
   */
  crash(this: void, name: string): void;
  /**
   * Sets the wall clock (`Date` and `Temporal.Now`) of the client `name` ahead by `byMs`
   * milliseconds. A negative value sets it behind. The offset replaces any earlier one.
   */
  skewClock(this: void, name: string, byMs: number): void;
  /**
   * Asserts that `condition` is true in at least one of the test's runs. `name` identifies the
   * condition.
   *
   * `simulate` runs the test once per random seed, and rejects after the last run if the condition
   * was never true. Use this method to ensure that a test cannot pass without exercising the case
   * it was written for. Conditions are not checked when you run a single seed with the `seed`
   * option or `BALSA_SEED`.
   */
  sometimes(this: void, name: string, condition: unknown): void;
}

/**
 * The options of `sim.cutOff` and `sim.pause`, which set how long a simulated client stays
 * disconnected or paused.
 */
export interface ClientFaultOptions {
  /** How long the fault lasts, in milliseconds of virtual time. Default: until it is released. */
  readonly forMs?: number | undefined;
}

/**
 * A fault that `sim.cutOff()` or `sim.pause()` injected into a simulated client. To end the fault,
 * call `release()` or dispose of this object.
 */
export interface ClientFault extends Disposable {
  /** Ends the fault, so that the client reconnects or resumes. Calling it again has no effect. */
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
  const runEntry: Sim['run'] = (name, work) => run(bed, name, work, callSiteOf(runEntry));
  return {
    seed: bed.world.setup.seed,
    cluster: simClusterOf(bed, log),
    run: runEntry,
    cutOff: lasting((thread, forMs) => faults.cutOff(thread, forMs)),
    pause: lasting((thread, forMs) => faults.pause(thread, forMs)),
    loseReply: (name) => {
      const thread = threadOf(name);
      thread.beforeWrite.push(() => faults.loseReply(thread));
    },
    endLeases: (name) => faults.endLeases(threadOf(name)),
    crash: (name) => faults.crash(threadOf(name)),
    skewClock: (name, byMs) => faults.skewClock(threadOf(name), checkOption(skew, 'byMs', byMs)),
    sometimes: (name, condition) => {
      bed.assertRunning();
      checkOption(text('a non-empty string'), 'name', name);
      // A function or a promise is always truthy, so passing one is a mistake.
      if (typeof condition === 'function' || isThenable(condition)) {
        const message =
          typeof condition === 'function'
            ? 'The condition of sim.sometimes() cannot be a function. Call it and pass the result.'
            : 'The condition of sim.sometimes() cannot be a promise. Await it and pass the result.';
        throw optionError('condition', message);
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
  site: CallSite,
): Promise<T> {
  let thread: SimThread;
  try {
    bed.assertRunning();
    checkOption(callback, 'work', work);
    thread = bed.threadFor(name);
  } catch (error) {
    return Promise.reject(error);
  }
  const running = new Promise<T>((resolve, reject) => {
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
        // A client is another process, so no transaction or lock of the caller encloses its work.
        const run = async (): Promise<T> => work(trackedStore(bed, thread));
        resolve(await inside(thread, () => unscoped(run)));
      } catch (error) {
        reject(error);
      }
      thread.runs.delete(crashed);
    };
    // Add a handler, because `ForgottenWork` would otherwise see a floating promise and report
    // every pending call of this run as not awaited.
    start().catch(reject);
  });
  const result = bed.work.watch(thread, site, running);
  return result;
}
