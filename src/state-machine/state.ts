/** What the parts of the state machine work on. A snapshot replaces all that is not readonly. */

import type { RaftMembership } from '../raft/index.js';
import type { StoreBounds } from './bounds.js';
import type { Contents } from './contents.js';
import type { Machines } from './machine-host.js';
import type { DeferralNotes } from './sessions/deferral-notes.js';
import type { SessionTable } from './sessions/session-table.js';
import type { StoreSettings } from './settings.js';
import type { StoreTime } from './store-time.js';
import type { Budget } from './work.js';

/** How an earlier run of the cluster has left the store. */
export interface EndedRun {
  /** All changes up to `revision` had begun by then, on the monotonic clock of the machine. */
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
  /** The newest configuration that was applied. Undefined: the members have never changed. */
  membership?: RaftMembership | undefined;
  readonly machines: Machines;
  readonly deferrals: DeferralNotes;
  readonly bounds: StoreBounds;
  /** What is left of this turn. It is not replicated. */
  readonly budget: Budget;
  /** Whether the present batch has got `outcome.full`. It is not replicated. */
  hasRefused?: boolean;
  /** The run before that of `time`, if this node has applied its end. It is not replicated. */
  lastRun?: EndedRun | undefined;
}
