/**
 * The remote procedure calls that a node accepts for administration: inspection, membership
 * changes, exports and shutdown. `node.ts` implements them. Reads and writes of keys do not use
 * this interface.
 *
 * There are two ways to make these calls. The supervisor, which manages the nodes from the
 * application's thread, uses a `MessagePort` (a _control call_). Other threads send a message to
 * the node's mailbox in shared memory, which works even while the application's thread is blocked.
 */
import { type ControlMethods, callMethod } from '../../actor/control.ts';
import type { Delivered } from '../../actor/messages/messenger.ts';
import type { ErrorRecord } from '../../base/errors.ts';
import { isThenable } from '../../base/runtime/promises.ts';
import type { MemberChange, Raft } from '../../raft/index.ts';
import type { MachineNames } from '../../storage/descriptions.ts';
import type { DiskFaults } from '../../storage/file-system/faulty.ts';
import type { LogTail } from '../log-tail.ts';
import type { ChangeCondition, ChangeResult, LeaderView } from '../membership/leader-changes.ts';
import type { ExportOptions, ExportPart } from '../snapshots/export-stream.ts';
import type { ClosingSaveOptions } from './closing-save.ts';
import type { ReportQuery, Reports } from './node-reports.ts';
import type { TurnReport } from './turn-meter.ts';

export interface NodeCalls {
  ping(): void;
  /** Returns a digest of the state and its number of keys, as of the entry `lastApplied`. */
  inspect(): Promise<{ lastApplied: number; digest: string; keys: number }>;
  /** Returns chunks of number pairs: a lease id, and the ms until that lease expires. */
  leases(): Promise<Float64Array[]>;
  /**
   * Whether the client thread named `owner` has a lease whose local lease id (the client's own
   * numbering) is at most `lastLocalLeaseId`.
   */
  hasLeases(owner: string, lastLocalLeaseId: number): boolean;
  report(name: keyof Reports, query: ReportQuery): Promise<Reports[keyof Reports]>;
  /** Summarizes the last `entriesMax` entries of the log. */
  logTail(entriesMax: number): LogTail;
  transferLeadership(to: string): ReturnType<Raft['transferLeadership']>;
  leaderView(): LeaderView | undefined;
  proposeChange(steps: readonly MemberChange[], condition: ChangeCondition): ChangeResult;
  /**
   * Reports that the leader of `term` has stopped permanently. With `campaigns`, this node starts
   * an election, but not before its log reaches the index `committed`. See `Raft.leaderEnded`.
   */
  leaderEnded(term: number, campaigns: boolean, committed?: number): void;
  /**
   * Returns timings of the node's loop iterations since the last call. The first call starts
   * measuring.
   */
  turns(): TurnReport;
  /**
   * Returns the error that keeps the node from serving, if its storage or state machine has failed.
   */
  refusal(): ErrorRecord | undefined;
  /** Resolves if the node's files can be read and written. See `Storage.verify`. */
  checkStorage(): Promise<void>;
  /**
   * Starts an export of the state. Rejects with `RAFT_OVERLOADED` if too many are running. By
   * default, parts are small enough to fit into a mailbox message.
   */
  beginExport(options: ExportOptions, partBytesMax?: number): MachineNames;
  /**
   * Returns the next part of an export. Rejects with `RAFT_NODE_DOWN` if the export was cancelled.
   */
  readExport(id: string): Promise<ExportPart>;
  endExport(id: string): void;
  /**
   * If the node runs a custom state machine, stops accepting writes and returns the last log
   * index. Otherwise does nothing.
   */
  seal(): number | undefined;
  /** Saves a snapshot, if that is worthwhile, because the cluster is about to close. */
  saveAtClose(order: ClosingSaveOptions): Promise<void>;
  /**
   * Reports that all members have stored the log up to `index`, so the node can shrink its files on
   * close.
   */
  shrinkAtClose(index: number): void;
  /**
   * Injects these faults into the node's disk from now on. Returns false if the node has no disk.
   */
  failDisk(faults: DiskFaults): boolean;
}

/** The name of a call, and its arguments. */
export type NodeCall<Name extends keyof NodeCalls> = readonly [
  Name,
  ...Parameters<NodeCalls[Name]>,
];

export type NodeCallResult<Name extends keyof NodeCalls> = Awaited<ReturnType<NodeCalls[Name]>>;

/**
 * The only mailbox message that a node handles. A node that has failed rejects it with its error.
 */
export type NodeHandlers = {
  readonly call: (message: { readonly call: readonly [string, ...unknown[]] }) => unknown;
};

/**
 * Executes a call that arrived as a mailbox message, and responds with its result or error. If the
 * response has to wait, returns a promise that resolves once it has been sent.
 */
export function handleCall(
  calls: ControlMethods,
  delivered: Delivered,
): PromiseLike<void> | undefined {
  const { message, answer, relay } = delivered;
  try {
    const [name, ...args] = (message as Parameters<NodeHandlers['call']>[0]).call;
    const result = callMethod(calls, name, args);
    if (isThenable(result)) return result.then(answer, relay);
    answer(result);
  } catch (error) {
    relay(error);
  }
  return undefined;
}
