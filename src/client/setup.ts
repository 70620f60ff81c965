/** What the host of a client provides: a thread of a live cluster, the simulator, or a test. */

import type { CallBudget } from '../api/call-budget.js';
import type { MemberTable } from '../base/memory/member-table.js';
import type { SizeBoard } from '../base/memory/size-board.js';
import type { Refable } from '../base/runtime/keep-alive.js';
import type { Clock } from '../base/time/clock.js';
import type { Memories, StoreReader } from '../state-machine/reader.js';
import type { ClientBounds } from './bounds.js';
import type { ClientActor } from './client-actor.js';
import type { ClientOptions } from './options.js';
import type { FailureBoard } from './routing/failure-board.js';

/** What a client needs whose cluster may be in another process. */
export interface PeerSetup {
  /** The name of its leases and locks, in all runs of the cluster. */
  readonly owner: string;
  /** It has the memory of the nodes while they are in this process. */
  readonly reader: StoreReader;
  /** False during a takeover. Its end is told with `peerDown`. */
  readonly hasHost: () => boolean;
  /** The data format of the release that the nodes run. It never falls. */
  readonly hostFormat: () => number;
  /** Finds out a revision that has no change which begins after this call. 0 will always do. */
  readonly findRevision: (onFound: (revision: number) => void) => void;
}

export interface ClientSetup {
  readonly actor: ClientActor;
  /** Its name in faults. Default: one that follows from its actor. */
  readonly id?: string | undefined;
  readonly members: MemberTable;
  readonly options?: ClientOptions;
  /** Default: `clientBounds`. */
  readonly bounds?: ClientBounds | undefined;
  /** What it shares with the other clients of the process. Default: it has only its own limits. */
  readonly budget?: CallBudget | undefined;
  /** Default: the clock of the machine. */
  readonly clock?: Clock;
  /** Calls back when all calls that are made together are complete. Default: `process.nextTick`. */
  readonly whenTickEnds?: (callback: () => void) => void;
  /** Which nodes are down for good. Default: none. */
  readonly failures?: FailureBoard;
  /** @internal Where the leader shows how full the store is. */
  readonly size?: SizeBoard;
  /** Where the nodes keep their keys. Default: out of reach, so all reads need a message. */
  readonly stores?: Memories | undefined;
  /** Without `stores`: where a watch begins. Default: the newest revision that it has seen. */
  readonly newestRevision?: () => number;
  /** For a client that goes on when the cluster moves to another process. */
  readonly peer?: PeerSetup;
  /** The names of the custom state machines. Default: none. */
  readonly machines?: readonly string[] | undefined;
  /** Names the run of the cluster, for leases. */
  readonly run?: string | undefined;
  /** The time of a host of an earlier release goes on in steps of this length. */
  readonly tickMs?: number | undefined;
  /** Reads the calendar, in ms since 1970. Default: the store hears of no jump. */
  readonly wallClock?: () => number;
  /** What keeps the process alive for this client. Default: nothing does. */
  readonly keepAlive?: Refable | undefined;
  /** Gives the actor of the client back. */
  readonly leave: () => Promise<void> | void;
}
