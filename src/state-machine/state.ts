/**
 * The state that all parts of the store's state machine operate on (see `state-machine.ts`).
 * Restoring a snapshot replaces the fields of `State` that are not `readonly`.
 */

import type { RaftMembership } from '../raft/index.ts';
import type { StoreBounds } from './bounds.ts';
import type { Contents } from './contents.ts';
import type { Machines } from './machine-host.ts';
import type { Receipts } from './receipts.ts';
import type { DeferralMarkers } from './sessions/deferral-markers.ts';
import type { SessionTable } from './sessions/session-table.ts';
import type { StoreSettings } from './settings.ts';
import type { StoreTime } from './store-time.ts';
import type { Budget } from './work.ts';

/**
 * Where an earlier run of the cluster left the store. A run lasts from a cluster's start to its
 * stop.
 */
export interface EndedRun {
  /** A time on the computer's monotonic clock by which all changes up to `revision` had begun. */
  readonly endMs: number;
  readonly revision: number;
}

export interface State {
  settings: StoreSettings;
  sessions: SessionTable;
  time: StoreTime;
  /** The term of the newest batch that was applied. */
  term: number;
  contents: Contents;
  /** The newest membership that was applied, or `undefined` if the members have never changed. */
  membership?: RaftMembership | undefined;
  readonly machines: Machines;
  /** Absent without a disk or without custom state machines. Not replicated. */
  readonly receipts?: Receipts | undefined;
  readonly deferrals: DeferralMarkers;
  readonly bounds: StoreBounds;
  /** The work budget that remains in this iteration of the node's loop. Not replicated. */
  readonly budget: Budget;
  /** Whether a command of the current batch was rejected with `outcome.full`. Not replicated. */
  hasRejectedAsFull?: boolean;
  /** Whether a commit of the current batch failed because of a lock guard. Not replicated. */
  hasLostLock?: boolean;
  /** The run before the current one, if this node has applied its end. Not replicated. */
  lastRun?: EndedRun | undefined;
}
