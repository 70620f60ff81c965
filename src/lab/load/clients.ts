/**
 * Where load comes from: the thread that measures, or several threads of a pool, each with a
 * client of its own that talks to the nodes directly.
 */
import type { WorkerOptions } from 'node:worker_threads';
import { Piscina } from 'piscina';
import { Prng } from '../../base/prng.js';
import { builtFile, poolOptions } from '../../built-file.js';
import type { Cluster } from '../../cluster/cluster.js';
import type { LoadReport, LoadSize, LoadTarget } from './load.js';
import { type LoadSpec, type LoadTask, runLoadSpec, type VirtualLoad } from './load-task.js';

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
  size: LoadSpec,
  { seed, signal }: LoadContext,
  firstLoadId = 1,
): Clients {
  let nextLoadId = firstLoadId;
  return async (seconds) => {
    const loadId = nextLoadId;
    nextLoadId += 1;
    const report = await runLoadSpec(store, { load: { ...size, loadId, seconds }, seed }, signal);
    signal.throwIfAborted();
    return [report];
  };
}

/** Threads that put load on a cluster, each with a client of its own. */
export type LoadPool = Piscina<LoadTask, LoadReport>;

const loadWorker = builtFile('workers/load.js');

/** A workload may need the loaders of this thread. They come with `execArgv` and `env`. */
export function openLoadPool(
  threads: number,
  { execArgv = [], env }: WorkerOptions = {},
): LoadPool {
  const options = poolOptions(loadWorker);
  return new Piscina({
    ...options,
    ...(env && { env }),
    execArgv: [...execArgv, ...options.execArgv],
    minThreads: threads,
    maxThreads: threads,
    // A thread that has compiled the code stays.
    idleTimeout: Number.POSITIVE_INFINITY,
    // Its client needs the event loop between two loads, too.
    atomics: 'disabled',
  });
}

type SharedLoad = Pick<LoadSize, 'outstanding' | 'rate'> & LoadSpec;

/** The part of a load that one of several clients makes. */
function shareOf(load: SharedLoad, { at, of }: Record<'at' | 'of', number>): LoadSpec {
  const { outstanding, rate, phase = 0 } = load;
  const own = Math.floor(outstanding / of) + (at < outstanding % of ? 1 : 0);
  return { ...load, outstanding: own, rate: rate && rate / of, phase: (at + phase) / of };
}

/** Simulated clients that share a load. The seed decides the phase of an open loop. */
export function clientsInVirtualTime(
  stores: readonly LoadTarget[],
  size: SharedLoad,
  { seed, signal, virtual }: LoadContext & { readonly virtual: VirtualLoad },
  firstLoadId: number,
): Clients {
  const prng = new Prng(seed).fork('phase');
  let loadId = firstLoadId - 1;
  return async (seconds) => {
    // The first call stays within the load, however low the rate is.
    const phase = prng.next() * Math.min(1, seconds * (size.rate ?? 0));
    const loads = stores.map((store, at) => {
      loadId += 1;
      const load = { ...shareOf({ ...size, phase }, { at, of: stores.length }), loadId, seconds };
      return runLoadSpec(store, { load, seed: seed + at }, signal, virtual);
    });
    const reports = await Promise.all(loads);
    signal.throwIfAborted();
    return reports;
  };
}

let lastSeries = 0;

/** One client on each thread of a pool, which share the calls that are under way, and the rate. */
export function clientsOn(
  pool: LoadPool,
  cluster: Pick<Cluster, 'port'>,
  size: SharedLoad,
  { seed, signal }: LoadContext,
  firstLoadId = 1,
): Clients {
  const { maxThreads: of } = pool.options;
  lastSeries += 1;
  const series = lastSeries;
  let loads = firstLoadId - 1;
  return async (seconds) => {
    const tasks = Array.from({ length: of }, async (_, at) => {
      loads += 1;
      const load = { ...shareOf(size, { at, of }), loadId: loads, seconds };
      const port = await cluster.port();
      return pool.run({ port, series, load, seed: seed + at }, { signal });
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
