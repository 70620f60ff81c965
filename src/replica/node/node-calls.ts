/**
 * The calls that a node answers. The supervisor makes them as control calls, which need the thread
 * of the program. Other actors make them by messages, which work while that thread is blocked.
 */
import { type ControlMethods, callMethod } from '../../actor/control.js';
import type { Delivered } from '../../actor/messages/messenger.js';
import type { ErrorRecord } from '../../base/errors.js';
import { isThenable } from '../../base/runtime/promises.js';
import type { MemberChange, Raft } from '../../raft/index.js';
import type { MachineNames } from '../../storage/descriptions.js';
import type { DiskFaults } from '../../storage/file-system/faulty.js';
import type { LogTail } from '../log-tail.js';
import type { ChangeAnswer, ChangeCondition, LeaderView } from '../membership/leader-changes.js';
import type { ExportOptions, ExportPart } from '../snapshots/export-stream.js';
import type { ClosingOrder } from './closing-save.js';
import type { ReportQuery, Reports } from './node-reports.js';
import type { TurnReport } from './turn-meter.js';

export interface NodeCalls {
  ping(): void;
  inspect(): Promise<{ lastApplied: number; digest: string; keys: number }>;
  /** Pieces with pairs of numbers: a lease, and the ms until it ends. */
  leases(): Promise<Float64Array[]>;
  /** Whether a thread has a lease with this ticket or an earlier one. */
  hasLeases(owner: string, lastLocalLeaseId: number): boolean;
  report(name: keyof Reports, query: ReportQuery): Promise<Reports[keyof Reports]>;
  /** The last entries of the log, at most so many. */
  logTail(entriesMax: number): LogTail;
  transferLeadership(to: string): ReturnType<Raft['transferLeadership']>;
  leaderView(): LeaderView | undefined;
  proposeChange(steps: readonly MemberChange[], condition: ChangeCondition): ChangeAnswer;
  /** See `Raft.leaderEnded`. */
  leaderEnded(term: number, campaigns: boolean, committed?: number): void;
  /** What kept the node busy since the last call. The first call starts the measurement. */
  turns(): TurnReport;
  /** Why the node does not serve, if its storage or its state machine could not be opened. */
  refusal(): ErrorRecord | undefined;
  /** Resolves if its files can be read and written. See `Storage.verify`. */
  checkStorage(): Promise<void>;
  /** Rejects with `RAFT_OVERLOADED` if too many run. Default: a part fits into a message. */
  beginExport(options: ExportOptions, partBytesMax?: number): MachineNames;
  /** Rejects with `RAFT_NODE_DOWN` if the export has ended. */
  readExport(id: string): Promise<ExportPart>;
  endExport(id: string): void;
  /** If a custom machine has a version: takes no more writes, and returns the end of its log. */
  seal(): number | undefined;
  /** The cluster is about to close. Saves the state, if that is worth it. */
  saveAtClose(order: ClosingOrder): Promise<void>;
  /** All members have the log up to this entry. The node will close with short files. */
  shrinkAtClose(index: number): void;
  /** Makes the disk of this node fail like this from now on; false if it has none. */
  failDisk(faults: DiskFaults): boolean;
}

/** The name of a call, and its arguments. */
export type NodeCall<Name extends keyof NodeCalls> = readonly [
  Name,
  ...Parameters<NodeCalls[Name]>,
];

export type NodeAnswer<Name extends keyof NodeCalls> = Awaited<ReturnType<NodeCalls[Name]>>;

/** The one message that a node understands. A node that cannot serve rejects it with its reason. */
export type NodeHandlers = {
  readonly call: (message: { readonly call: readonly [string, ...unknown[]] }) => unknown;
};

export function answerCall(calls: ControlMethods, { message, answer, fail }: Delivered): void {
  try {
    const [name, ...args] = (message as Parameters<NodeHandlers['call']>[0]).call;
    const result = callMethod(calls, name, args);
    if (isThenable(result)) result.then(answer, fail);
    else answer(result);
  } catch (error) {
    fail(error);
  }
}
