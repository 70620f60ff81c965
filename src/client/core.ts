/** What all handles of one client share: its requests, and its view of the nodes' memory. */

import { codecs } from '../api/codec.js';
import { ReadBudget } from '../api/read-budget.js';
import type { EngineOptions } from '../api/store-methods.js';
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

/** The most checks, and the most writes, of one atomic write. */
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
  /** Names the thread of this client for leases that depend on it. */
  readonly owner: string;
  /**
   * The ms that the client adds to each TTL. A host of an earlier release counts whole ticks, and a write may come
   * just before its time goes on.
   */
  readonly ttlSlackMs: () => number;
  /** False while most nodes are down, or have failed and are about to stop. */
  readonly hasMajority: () => boolean;
  /** Whether the nodes run release 0.3.0 or an earlier one. Once it is false, it stays so. */
  readonly hasOldHost: () => boolean;
  isStopped: boolean;
}

export function coreOf(setup: ClientSetup): ClientCore {
  const { whenTickEnds = nextTick, stores, machines = [], actor, failures, peer } = setup;
  const requests = new Requests(setup);
  const { requestTimeoutMs: timeoutMs, retry } = requests.limits;
  const callTimeoutMs = retry ? Number.POSITIVE_INFINITY : timeoutMs;
  const hasOldHost = (): boolean => requests.hostFormat() < 5;
  const routes = new Routes(requests);
  const route = routes.usual;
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
  // A caller with its own ticks wants a run that can be repeated.
  const readBudget = setup.whenTickEnds
    ? ReadBudget.simulated(requests.clock)
    : ReadBudget.ofThread;
  const own = { requestTimeoutMs: callTimeoutMs, readBudget, bounds };
  const engine = { ...engineOptionsOf(requests), ...own };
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
