/**
 * Builds `ClientCore`, the internal components of one store client: the batchers that group calls,
 * the tracker of pending requests, the routes to the nodes, the watches, and the reader of the
 * nodes' shared memory.
 *
 * Several `EmbeddedClient` objects (_handles_) can share one core. `connect()` returns a new handle
 * for each caller in a thread, so that each can be closed independently.
 */

import type { EngineOptions } from '../api/client-state.js';
import { codecs } from '../api/codec.js';
import { ReadBudget } from '../api/read-budget.js';
import { nextTick } from '../base/time/clock.js';
import { StoreReader } from '../state-machine/reader.js';
import { Batcher } from './batches/batcher.js';
import { Requests } from './batches/requests.js';
import { Lapses } from './leases/lapses.js';
import { MemoryReads } from './reads/memory-reads.js';
import { Routes } from './routing/routes.js';
import type { ClientSetup } from './setup.js';
import { ClientWatches } from './watches/watches.js';
import { SameKeyWrites } from './writes/same-key-writes.js';

/** The maximum number of checks, and separately of writes, in one atomic write. */
const operationsMax = 1_024;

export interface ClientCore {
  readonly engine: EngineOptions;
  readonly requests: Requests;
  readonly writes: Batcher;
  readonly reads: Batcher;
  readonly sameKeys: SameKeyWrites;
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
  /**
   * Returns the ms that the client adds to each TTL so that no key expires early. Nodes of release
   * 0.3.0 or earlier count time in whole ticks, and a write may arrive just before their clock
   * advances, so they get one extra tick. For later releases this is 0.
   */
  readonly ttlSlackMs: () => number;
  /** False while a majority of the nodes is down, or has failed and is about to stop. */
  readonly hasMajority: () => boolean;
  /**
   * Whether the nodes run release 0.3.0 or earlier, which is possible in a store shared between
   * processes. Once false, it stays false.
   */
  readonly hasOldHost: () => boolean;
  isStopped: boolean;
}

/** Creates the components of a new client and connects them to each other. */
export function coreOf(setup: ClientSetup): ClientCore {
  const { whenTickEnds = nextTick, stores, machines = [], actor, failures, peer } = setup;
  const requests = new Requests(setup);
  const { requestTimeoutMs: timeoutMs, retry } = requests.limits;
  const callTimeoutMs = retry ? Number.POSITIVE_INFINITY : timeoutMs;
  const hasOldHost = (): boolean => requests.hostFormat() < 5;
  const routes = new Routes(requests);
  const route = routes.defaultRoute;
  const options = { route, timeoutMs, signal: undefined, consistency: 'linearizable' } as const;
  const readOptions = { ...options, isRead: true };
  const { steady = requests.clock } = requests.clock;
  const silence = actor.space.silences?.of(actor.id);
  const { bounds } = requests;
  const reader = peer?.reader ?? (stores && new StoreReader(stores, steady, silence, bounds));
  const sameKeys = new SameKeyWrites();
  const batcher = (own: Batcher['options']): Batcher =>
    new Batcher({ requests, whenTickEnds, sameKeys }, { ...own, timeoutMs: callTimeoutMs });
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
    storeId: setup.storeId ?? peer?.directory ?? setup.run,
  };
  const engine = { ...engineOptionsOf(requests), ...own, ...setup.engine };
  return {
    engine,
    requests,
    writes,
    reads,
    sameKeys,
    watches,
    memory: new MemoryReads(reader, engine),
    routes,
    lapses: new Lapses(silence, requests.clock),
    machines,
    owner: requests.owner,
    ttlSlackMs: () => (hasOldHost() ? (setup.tickMs ?? 0) : 0),
    hasMajority: () => requests.routing.hasLivingMajority && !failures?.lostMajority(),
    hasOldHost,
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
    keepsOrder: true,
  };
}
