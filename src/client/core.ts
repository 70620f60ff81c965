/**
 * Builds `ClientCore`, the internal components of one store client: the batchers that group calls,
 * the tracker of pending requests, the routes to the nodes, the watches, and the reader of the
 * nodes' shared memory.
 *
 * Several `EmbeddedClient` objects (_handles_) can share one core. `connect()` returns a new handle
 * for each caller in a thread, so that each can be closed independently.
 */

import type { EngineOptions } from '../api/client-state.ts';
import { codecs } from '../api/codec.ts';
import { ReadBudget } from '../api/read-budget.ts';
import { nextTick } from '../base/time/clock.ts';
import { StoreReader } from '../state-machine/reader.ts';
import { Batcher } from './batches/batcher.ts';
import { Requests } from './batches/requests.ts';
import { Lapses } from './leases/lapses.ts';
import { MemoryReads } from './reads/memory-reads.ts';
import { Routes } from './routing/routes.ts';
import type { ClientSetup } from './setup.ts';
import { ClientWatches } from './watches/watches.ts';

/** The maximum number of checks, and separately of writes, in one atomic write. */
const operationsMax = 1_024;

export interface ClientCore {
  readonly engine: EngineOptions;
  readonly requests: Requests;
  readonly writes: Batcher;
  readonly reads: Batcher;
  readonly watches: ClientWatches;
  readonly memory: MemoryReads;
  readonly routes: Routes;
  readonly lapses: Lapses;
  /** The names of the custom state machines. */
  readonly machines: readonly string[];
  /**
   * The name under which the nodes record this client's leases and locks, so that they can be
   * revoked when its thread exits.
   */
  readonly owner: string;
  /** False while a majority of the nodes is down, or has failed and is about to stop. */
  readonly hasMajority: () => boolean;
  isStopped: boolean;
}

/** Creates the components of a new client and connects them to each other. */
export function coreOf(setup: ClientSetup): ClientCore {
  const { whenTickEnds = nextTick, stores, machines = [], actor, failures, peer } = setup;
  const requests = new Requests(setup);
  const { requestTimeoutMs: timeoutMs, retry } = requests.limits;
  const callTimeoutMs = retry ? Number.POSITIVE_INFINITY : timeoutMs;
  const routes = new Routes(requests);
  const route = routes.defaultRoute;
  const options = { route, timeoutMs, signal: undefined, consistency: 'linearizable' } as const;
  const readOptions = { ...options, isRead: true };
  const { steady = requests.clock } = requests.clock;
  const silence = actor.space.silences?.of(actor.id);
  const { bounds } = requests;
  const reader = peer?.reader ?? (stores && new StoreReader(stores, steady, silence, bounds));
  const batcher = (own: Batcher['options']): Batcher =>
    new Batcher({ requests, whenTickEnds }, { ...own, timeoutMs: callTimeoutMs });
  const writes = batcher({ ...options, isRead: false });
  const reads = batcher(readOptions);
  const watches = new ClientWatches({ setup, requests, reader, readOptions, writes, reads });
  requests.background = watches;
  // A caller that supplies its own tick scheduler, such as the simulator, needs a reproducible run.
  const readBudget = setup.whenTickEnds
    ? ReadBudget.simulated(requests.clock)
    : ReadBudget.ofThread;
  const own = {
    requestTimeoutMs: callTimeoutMs,
    readBudget,
    bounds,
    storeId: () => setup.storeId ?? setup.run,
  };
  const engine = { ...engineOptionsOf(requests), ...own, ...setup.engine };
  return {
    engine,
    requests,
    writes,
    reads,
    watches,
    memory: new MemoryReads(reader, engine),
    routes,
    lapses: new Lapses(silence, requests.clock),
    machines,
    owner: requests.owner,
    hasMajority: () => requests.routing.hasLivingMajority && !failures?.lostMajority(),
    isStopped: false,
  };
}

function engineOptionsOf(requests: Requests): Omit<EngineOptions, 'requestTimeoutMs'> {
  const { clock, limits } = requests;
  return {
    clock,
    codec: codecs[limits.codec],
    retry: limits.retry,
    keyBytesMax: limits.keyBytesMax,
    valueBytesMax: limits.valueBytesMax,
    writeBytesMax: limits.batchBytesMax,
    outstanding: requests.outstandingOf({ isRead: false }),
    operationsMax,
    hasEmptyKey: true,
    hasSessions: true,
  };
}
