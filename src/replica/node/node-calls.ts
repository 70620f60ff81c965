/** The calls that a node answers. */
import type { ErrorRecord } from '../../errors.js';
import type { MemberChange, Raft } from '../../raft/index.js';
import type { DiskFaults } from '../../storage/file-system/faulty.js';
import type { LogTail } from '../log-tail.js';
import type { ChangeAnswer, ChangeCondition, LeaderView } from '../membership/leader-changes.js';
import type { ExportedSnapshot, ExportJobOptions } from '../snapshots/export-job.js';
import type { TurnReport } from './turn-meter.js';

export interface NodeCalls {
  inspect(): Promise<{ lastApplied: number; digest: string; keys: number }>;
  /** Pieces with pairs of numbers: a lease, and the ms until it ends. */
  leases(): Promise<Float64Array[]>;
  /** Whether a thread has a lease with this ticket or an earlier one. */
  hasLeases(owner: string, lastTicket: number): boolean;
  /** The last entries of the log, at most so many. */
  logTail(entriesMax: number): LogTail;
  transferLeadership(to: string): ReturnType<Raft['transferLeadership']>;
  leaderView(): LeaderView | undefined;
  proposeChange(steps: readonly MemberChange[], condition: ChangeCondition): ChangeAnswer;
  /** See `Raft.leaderEnded`. */
  leaderEnded(term: number, campaigns: boolean): void;
  /** What kept the node busy since the last call. The first call starts the measurement. */
  turns(): TurnReport;
  /** Why the node does not serve, if its storage or its state machine could not be opened. */
  refusal(): ErrorRecord | undefined;
  /** Resolves if its files can be read and written. See `Storage.verify`. */
  checkStorage(): Promise<void>;
  /** Writes the state to a file; rejects with `RAFT_STORAGE_FAILED`. */
  exportSnapshot(options: ExportJobOptions): Promise<ExportedSnapshot>;
  /** Gives up the file that goes to this path: nobody waits for it. */
  cancelExport(partPath: string): void;
  /** The cluster is about to close. Saves the state if a long log follows the last snapshot. */
  saveLargeState(): Promise<void>;
  /** If a custom machine has a version: takes no more writes, and returns the end of its log. */
  seal(): number | undefined;
  /** After `seal`: saves a state that has this entry. */
  saveThrough(index: number): Promise<void>;
  /** Makes the disk of this node fail like this from now on; false if it has none. */
  failDisk(faults: DiskFaults): boolean;
}
