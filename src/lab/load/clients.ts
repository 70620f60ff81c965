/**
 * Where load comes from: the thread that measures, or several threads of a pool, each with a
 * client of its own that talks to the nodes directly.
 */
import { Piscina } from 'piscina';
import { builtFile, poolOptions } from '../../built-file.js';
import type { Cluster } from '../../cluster/cluster.js';
import { Prng } from '../../prng.js';
import { type LoadReport, type LoadSize, type LoadTarget, type LoadTask, runLoad } from './load.js';

interface LoadContext {
  readonly seed: number;
  readonly signal: AbortSignal;
}

/** Puts load on a store for some time; resolves to one report for each client. */
export type Clients = (seconds: number) => Promise<readonly LoadReport[]>;

/**
 * One client, on this thread. Each call is a load with the next id, from `firstLoadId` on: loads
 * that write the same keys have different ones.
 */
export function clientHere(
  store: LoadTarget,
  size: Partial<LoadSize>,
  { seed, signal }: LoadContext,
  firstLoadId = 1,
): Clients {
  let nextLoadId = firstLoadId;
  return async (seconds) => {
    const loadId = nextLoadId;
    nextLoadId += 1;
    const prng = new Prng(seed).fork(loadId);
    const report = await runLoad({ ...size, loadId, seconds, store, prng, signal });
    signal.throwIfAborted();
    return [report];
  };
}

/** Threads that put load on a cluster, each with a client of its own. */
export type LoadPool = Piscina<LoadTask, LoadReport>;

const loadWorker = builtFile('workers/load.js');

export function openLoadPool(threads: number): LoadPool {
  return new Piscina({
    ...poolOptions(loadWorker),
    minThreads: threads,
    maxThreads: threads,
    // A thread that has compiled the code stays.
    idleTimeout: Number.POSITIVE_INFINITY,
  });
}

/** One client on each thread of a pool, which share the calls that are under way, and the rate. */
export function clientsOn(
  pool: LoadPool,
  cluster: Cluster,
  { outstanding, rate, ...size }: Pick<LoadSize, 'outstanding' | 'rate'> & Partial<LoadSize>,
  { seed, signal }: LoadContext,
): Clients {
  const { maxThreads: of } = pool.options;
  let loads = 0;
  return async (seconds) => {
    const tasks = Array.from({ length: of }, async (_, at) => {
      loads += 1;
      const own = Math.floor(outstanding / of) + (at < outstanding % of ? 1 : 0);
      const load = { ...size, loadId: loads, seconds, outstanding: own, rate: rate && rate / of };
      const port = await cluster.port();
      return pool.run({ port, load, seed: seed + at }, { signal });
    });
    try {
      return await Promise.all(tasks);
    } catch (error) {
      // The pool has an error of its own for a task that was aborted.
      signal.throwIfAborted();
      throw error;
    }
  };
}
