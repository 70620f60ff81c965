/**
 * Decides where the load generator (`load.ts`) runs in a benchmark: on the current thread, on
 * several simulated clients in virtual time, or on a pool of worker threads that each have their
 * own client and talk to the nodes directly.
 *
 * Each variant returns a `Clients` function, which runs the load for a given time. With several
 * clients, the concurrency and the rate are divided among them. Every run of every client gets a
 * distinct `loadId`, so that its writes can be identified when the store is verified.
 */
import type { WorkerOptions } from 'node:worker_threads';
import { Piscina } from 'piscina';
import { withoutPreloads } from '../../actor/supervisor/preloads.ts';
import { Prng } from '../../base/prng.ts';
import { moduleFile, poolOptions } from '../../built-file.ts';
import type { Cluster } from '../../cluster/cluster.ts';
import type { LoadReport } from './load.ts';
import type { LoadSize, LoadTarget } from './load-options.ts';
import { type LoadSpec, type LoadTask, runLoadSpec, type VirtualLoad } from './load-task.ts';

interface LoadContext {
  readonly seed: number;
  readonly signal: AbortSignal;
}

/** Runs the load for this many seconds, and resolves to one report per client. */
export type Clients = (seconds: number) => Promise<readonly LoadReport[]>;

/**
 * Runs the load with one client on this thread. Successive runs get ids from `firstLoadId` upwards,
 * because loads that write the same keys must have different ids.
 */
export function clientOnThisThread(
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

/** A pool of worker threads that generate load, each with its own client. */
export type LoadPool = Piscina<LoadTask, LoadReport>;

const loadWorker = moduleFile('workers/load');

/**
 * Starts the pool. Pass `execArgv` and `env` if a custom workload needs this thread's module
 * loaders.
 */
export function openLoadPool(
  threads: number,
  inheritance: WorkerOptions = withoutPreloads(),
): LoadPool {
  return new Piscina({
    ...poolOptions(loadWorker, inheritance),
    minThreads: threads,
    maxThreads: threads,
    // Keep idle threads alive, so that their JIT-compiled code is reused.
    idleTimeout: Number.POSITIVE_INFINITY,
    // Don't block idle threads: their clients need the event loop between runs too.
    atomics: 'disabled',
  });
}

type SharedLoad = Pick<LoadSize, 'outstanding' | 'rate'> & LoadSpec;

/**
 * Returns the share of a load for client number `at` out of `of`. The phases are staggered, so that
 * the calls of a fixed-rate load are evenly spaced.
 */
function shareOf(load: SharedLoad, { at, of }: Record<'at' | 'of', number>): LoadSpec {
  const { outstanding, rate, phase = 0 } = load;
  const own = Math.floor(outstanding / of) + (at < outstanding % of ? 1 : 0);
  return { ...load, outstanding: own, rate: rate && rate / of, phase: (at + phase) / of };
}

/**
 * Runs the load on simulated clients in virtual time. For a fixed-rate load, the seed determines
 * when the first call is made.
 */
export function clientsInVirtualTime(
  stores: readonly LoadTarget[],
  size: SharedLoad,
  { seed, signal, virtual }: LoadContext & { readonly virtual: VirtualLoad },
  firstLoadId: number,
): Clients {
  const prng = new Prng(seed).fork('phase');
  let loadId = firstLoadId - 1;
  return async (seconds) => {
    // Scale the phase so that the first call falls within the run, however low the rate is.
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

/**
 * Runs the load with one client on each thread of a pool, dividing the concurrency and the rate.
 */
export function clientsOnPool(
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
      // Throw the signal's reason instead of the pool's own error for an aborted task.
      signal.throwIfAborted();
      throw error;
    }
  };
}
