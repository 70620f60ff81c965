/** What the host of a client provides: a thread of a live cluster, the simulator, or a test. */
import type { Clock } from '../clock.js';
import type { MemberTable } from '../member-table.js';
import type { ClientActor } from './batches/sender.js';
import type { ClientOptions } from './options.js';
import type { FailureBoard } from './routing/failure-board.js';

export interface ClientSetup {
  readonly actor: ClientActor;
  readonly members: MemberTable;
  readonly options?: ClientOptions;
  /** Default: the clock of the machine. */
  readonly clock?: Clock;
  /** Calls back when all calls that are made together are complete. Default: `process.nextTick`. */
  readonly whenTickEnds?: (callback: () => void) => void;
  /** Which nodes are down for good. Default: none. */
  readonly failures?: FailureBoard;
  /** Where the nodes keep their keys. Default: out of reach, so all reads need a message. */
  readonly stores?: readonly SharedArrayBuffer[] | undefined;
  /** The names of the custom state machines. Default: none. */
  readonly machines?: readonly string[] | undefined;
  /** Names the run of the cluster, for leases. */
  readonly run?: string | undefined;
  /** The time of the store goes on in steps of this length. Default: evenly. */
  readonly tickMs?: number | undefined;
  /** Reads the calendar, in ms since 1970. Default: the store hears of no jump. */
  readonly calendar?: () => number;
  /** Gives the actor of the client back. */
  readonly leave: () => Promise<void> | void;
}
