/**
 * The `Testbed` of `balsa bench --virtual-time`, and the entry point of this directory. The cluster
 * and its clients run on balsa's deterministic simulator, so the results depend only on the flags
 * and the seed.
 *
 * `bench-world.ts` configures the simulator, `cluster-adapter.ts` gives it the `Cluster` API, and
 * `user-code.ts` puts a custom workload on the virtual clock. Virtual time advances only inside
 * `Testbed.run`. Each run gets a new testbed, so runs share nothing but the user's modules.
 */
import { RaftError } from '../../../src/base/errors.ts';
import { type Clock, nextTurn, sleep, systemClock } from '../../../src/base/time/clock.ts';
import { clientsInVirtualTime } from '../../../src/lab/load/clients.ts';
import { importWorkload } from '../../../src/lab/load/custom-workload.ts';
import { loadMachineFactory } from '../../../src/replica/node/machine-module.ts';
import type { Context } from '../../harness/benchmark.ts';
import type { ModuleUrls } from '../modules.ts';
import { heartbeatOf, type Point } from '../point.ts';
import type { Testbed } from '../testbed.ts';
import { BenchWorld } from './bench-world.ts';
import { instantCallGuard } from './checks.ts';
import { adaptCluster } from './cluster-adapter.ts';

/**
 * How often the simulation yields to the event loop, in real milliseconds, so that Ctrl-C works.
 */
const yieldIntervalMs = 20;

export async function openSimulatedTestbed(
  point: Point,
  context: Context & { readonly urls: ModuleUrls },
): Promise<Testbed> {
  const { urls } = context;
  const workload = urls.workload ? await importWorkload(urls.workload) : undefined;
  const makeMachine = urls.machine ? await loadMachineFactory(urls.machine) : undefined;
  const userCode = workload && (await import('./user-code.ts'));
  const world = new BenchWorld(point, context.seed, makeMachine);
  const clock = clockOf(world);
  const failure = new AbortController();
  const { signal } = failure;
  const fail = (error: unknown): void => failure.abort(error);
  const enter = userCode?.virtualize({ world, clock, fail }) ?? ((work) => work());
  const virtual = { clock, workload, onDone: instantCallGuard(point, fail) };
  const testbed: Testbed = {
    ...{ cluster: adaptCluster(world, clock), clock, virtual, signal, disk: undefined },
    run: async (work) => {
      const result = await enter(() => drive(world, work, [context.signal, signal]));
      signal.throwIfAborted();
      return result;
    },
    openClients: async ({ clients: length, readMode }, { load, seed, firstLoadId }) => {
      const stores = Array.from({ length }, () =>
        world.connect({ readsMemory: readMode === 'memory' }),
      );
      const calls = clientsInVirtualTime(stores, load, { seed, signal, virtual }, firstLoadId);
      return { calls, [Symbol.asyncDispose]: async () => {} };
    },
    setSyncMs: async (syncMs) => world.setSyncMs(syncMs),
    [Symbol.asyncDispose]: () => world.close(),
  };
  await testbed.run(() => start(world, clock, point));
  return testbed;
}

/**
 * Returns a clock in virtual time. Each timer calls `requestFlush`, so that the simulator lets
 * promise callbacks run before its next event.
 */
function clockOf(world: BenchWorld): Clock {
  return {
    nowMs: () => world.time.nowMs(),
    setTimer: (delayMs, callback) =>
      world.time.setTimer(delayMs, () => {
        world.requestFlush();
        callback();
      }),
  };
}

/**
 * Starts the nodes and elects the first leader. The seed determines the phase of each node's ticks,
 * and where between two heartbeats the run begins.
 */
async function start(world: BenchWorld, clock: Clock, point: Point): Promise<void> {
  const { tickMs } = world.setup.options;
  const prng = world.prng.fork('phases');
  for (const node of world.nodes) clock.setTimer(tickMs * prng.next(), () => node.start());
  await sleep(clock, tickMs);
  world.callElection(0, point.leader);
  await sleep(clock, tickMs + heartbeatOf(point) * prng.next());
}

/**
 * Advances virtual time until the work has settled. The work must not wait for real I/O or timers.
 */
async function drive<T>(
  world: BenchWorld,
  work: () => Promise<T>,
  signals: readonly AbortSignal[],
): Promise<T> {
  let isSettled = false;
  const settle = (): void => {
    isSettled = true;
  };
  const result = work();
  result.then(settle, settle);
  world.requestFlush();
  while (!isSettled) {
    const yieldAtMs = systemClock.nowMs() + yieldIntervalMs;
    let mustYield = false;
    await world.runWhile(() => {
      mustYield = systemClock.nowMs() >= yieldAtMs;
      return !isSettled && !mustYield;
    });
    await nextTurn();
    for (const signal of signals) signal.throwIfAborted();
    if (!isSettled && !mustYield) throw failureOf(world);
  }
  return await result;
}

function failureOf({ violation }: BenchWorld): RaftError {
  if (violation?.error instanceof RaftError) return violation.error;
  const reason = violation
    ? `the invariant '${violation.invariant}' was violated: ${violation.text}`
    : 'it ran out of events before the benchmark finished.';
  return new RaftError('RAFT_BROKEN_INVARIANT', `The simulation stopped because ${reason}`, {
    cause: violation?.error,
  });
}
