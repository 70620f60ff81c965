/**
 * `ClientSetup` lists the dependencies of a store client (`EmbeddedClient`): its transport, its
 * clock, and the cluster's shared memory. They are injected so that the same client code runs in a
 * thread of a live cluster, in a process that has joined a shared store, in the simulator and in
 * tests.
 */

import type { CallBudget } from '../api/call-budget.ts';
import type { EngineOptions } from '../api/client-state.ts';
import type { MemberTable } from '../base/memory/member-table.ts';
import type { SizeBoard } from '../base/memory/size-board.ts';
import type { Refable } from '../base/runtime/keep-alive.ts';
import type { Clock } from '../base/time/clock.ts';
import type { Memories, StoreReader } from '../state-machine/reader.ts';
import type { ClientBounds } from './bounds.ts';
import type { ClientActor } from './client-actor.ts';
import type { ClientOptions } from './options.ts';
import type { FailureBoard } from './routing/failure-board.ts';

/**
 * The additional dependencies of a _peer_, a client of a store that several processes share. The
 * nodes run in one of those processes, the _host_, and move to another if the host exits.
 */
export interface PeerSetup {
  /** The owner name of the client's leases and locks. It stays the same across host failovers. */
  readonly owner: string;
  /** Reads the nodes' shared memory. It is open only while the nodes run in this process. */
  readonly reader: StoreReader;
  /**
   * False during a host failover. The client is notified through `peerDown` when the failover
   * completes.
   */
  readonly hasHost: () => boolean;
  /** Returns the data format version of the release that the nodes run. It never decreases. */
  readonly hostFormat: () => number;
  /**
   * Calls back with a revision that precedes every change started after this call. 0 is always a
   * valid result.
   */
  readonly findRevision: (onFound: (revision: number) => void) => void;
}

export interface ClientSetup {
  readonly actor: ClientActor;
  /** The name by which faults target the client. Default: a name derived from its actor id. */
  readonly id?: string | undefined;
  readonly members: MemberTable;
  readonly options?: ClientOptions;
  /** The client's internal limits. Default: `clientBounds`. */
  readonly bounds?: ClientBounds | undefined;
  /**
   * The memory budget for in-flight calls, shared with the other clients of the process. Default:
   * only the client's own limits apply.
   */
  readonly budget?: CallBudget | undefined;
  /** Default: the system clock. */
  readonly clock?: Clock;
  /**
   * Schedules a callback for the end of the current tick, after all calls that belong in one batch
   * have been made. Default: `process.nextTick`.
   */
  readonly whenTickEnds?: (callback: () => void) => void;
  /** Lists the nodes that have failed permanently. Default: none. */
  readonly failures?: FailureBoard;
  /** @internal The shared memory in which the leader publishes how full the store is. */
  readonly size?: SizeBoard;
  /**
   * The shared memory in which the nodes keep their keys. Default: not accessible, so every read is
   * sent to a node.
   */
  readonly stores?: Memories | undefined;
  /**
   * Returns the revision at which a new watch starts, for a client without `stores`. Default: the
   * newest revision that the client has seen.
   */
  readonly newestRevision?: () => number;
  /**
   * Present for a client of a shared store, which keeps working when the nodes move to another
   * process.
   */
  readonly peer?: PeerSetup;
  /** The names of the custom state machines. Default: none. */
  readonly machines?: readonly string[] | undefined;
  /**
   * Identifies the current run of the cluster. It is part of the owner name of the client's leases.
   */
  readonly run?: string | undefined;
  /** Identifies the store among those of this thread, if `run` does not. */
  readonly storeId?: string;
  /** Replaces limits and capabilities of the store methods. `simulate` passes those of etcd. */
  readonly engine?: Omit<Partial<EngineOptions>, 'bounds'> | undefined;
  /**
   * Reads the wall clock, in ms since 1970. Default: wall-clock jumps are not reported to the
   * store.
   */
  readonly wallClock?: () => number;
  /**
   * The handle that keeps the process alive for this client (`ref` and `unref`). Default: nothing
   * does.
   */
  readonly keepAlive?: Refable | undefined;
  /** Releases the client's actor. Called when the client closes. */
  readonly leave: () => Promise<void> | void;
}
