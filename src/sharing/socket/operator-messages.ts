/**
 * The calls with which an operator (a tool in another process, such as the CLI) inspects and
 * changes a running cluster. They go to the gateway, the actor that serves the cluster's socket.
 * All arguments and results are JSON.
 *
 *     operator ── socket ──> gateway ──> shared memory   node status
 *                                    ──> a node          its log, a report, an export
 *                                    ──> the supervisor  network state, faults, membership changes
 *
 * The supervisor manages the nodes from the application's thread. Only the calls that go to the
 * supervisor need that thread, so the others work even while it is blocked.
 */
import type { PartitionShape } from '../../network/partition.ts';
import type { LinkOptions } from '../../network/rule.ts';
import type { Selector } from '../../network/selector.ts';
import type { Configuration, NodeId } from '../../raft/index.ts';
import type { ClusterEvent } from '../../status/event.ts';
import type { FaultEffect, SeenMessage } from '../../status/network-status.ts';
import type {
  ClusterMetrics,
  LogTail,
  NodeStatus,
  ReportQuery,
  Reports,
} from '../../status/status.ts';
import type { MachineNames } from '../../storage/descriptions.ts';
import type { DiskFaults } from '../../storage/file-system/faulty.ts';
import type { SnapshotName } from '../../storage/storage.ts';
import type { Presence } from './presence.ts';

/**
 * The calls available on the socket. Anything that a connection has started is cancelled or undone
 * when it closes, except for a `change`.
 */
export interface OperatorMethods {
  /** Returns the status of each node, read from shared memory. */
  nodes(): readonly NodeStatus[];
  /** Like `nodes`, but also returns the configuration. */
  members(): MembersView;
  metrics(): ClusterMetrics;
  /** Checks that a node can serve, and rejects with the reason if it cannot. */
  ping(node: NodeId, timeoutMs: number): void;
  log(node: NodeId, timeoutMs: number): LogTail;
  /** Returns one of a node's reports. */
  report(node: NodeId, name: keyof Reports, query: ReportQuery): Reports[keyof Reports];
  presence(): Presence;
  beginExport(node: NodeId, minIndex: number): MachineNames;
  /** Returns the next part of the export. A connection can have one export at a time. */
  readExport(): { name: SnapshotName; base64: string; isLast: boolean };
  /** Cancels the connection's export, if it has one. */
  endExport(): void;
  /**
   * Polls the cluster's status and the updates since the last poll. `news` is absent while the
   * application's thread is busy.
   */
  look(): MembersView & { nowMs: number; news?: ClusterUpdates };
  /** Injects or removes a fault. Injected faults are undone when the connection closes. */
  order(order: FaultOrder): OrderOutcome;
  /** Undoes the faults that this connection has injected, as closing it would. */
  undo(): void;
  /**
   * Changes the membership, and rejects as the corresponding `Cluster` method does. Call it through
   * `changeMembers`, which waits long enough.
   */
  change(order: ChangeOrder, timeoutMs: number): ChangeOutcome;
}

/** The nodes that exist, and the newest configuration that a leader has reported. */
export interface MembersView {
  readonly nodes: readonly NodeStatus[];
  readonly configuration: Configuration;
}

/** The options of a new node. `dataDir` must be an absolute path. */
interface NewNodeOptions {
  readonly name?: NodeId | undefined;
  readonly dataDir?: string | undefined;
}

/** A request to call `addNode`, `promoteNode`, `removeNode` or `replaceNode` on the `Cluster`. */
export type ChangeOrder =
  | ({ readonly kind: 'add'; readonly learner?: boolean } & NewNodeOptions)
  | { readonly kind: 'promote'; readonly node: NodeId }
  | { readonly kind: 'remove'; readonly node: Selector }
  | ({ readonly kind: 'replace'; readonly node: Selector } & NewNodeOptions);

export interface ChangeOutcome {
  readonly added: readonly NodeId[];
  readonly removed: readonly NodeId[];
  /** The configuration after the change. */
  readonly configuration: Configuration;
}

/**
 * A request to inject or remove a fault. Most kinds correspond to a method of `Cluster`. `release`
 * removes the `NumberedFault` with the number `fault`. `pace` sets slow motion, in which each
 * message between nodes takes `hopMs`; 0 turns it off.
 */
export type FaultOrder =
  | { readonly kind: 'pause' | 'resume' | 'crash' | 'restart' | 'isolate'; readonly node: NodeId }
  | { readonly kind: 'lead'; readonly node: NodeId; readonly timeoutMs: number }
  | { readonly kind: 'disk'; readonly node: NodeId; readonly faults: DiskFaults }
  | { readonly kind: 'partition'; readonly shape: PartitionShape }
  | { readonly kind: 'link'; readonly options: LinkOptions }
  | { readonly kind: 'release'; readonly fault: number }
  | { readonly kind: 'heal' }
  | { readonly kind: 'pace'; readonly hopMs: number };

export interface OrderOutcome {
  /** The network fault that the order installed, if any. */
  readonly fault: NumberedFault | undefined;
  readonly condition: FaultCondition;
}

export interface NumberedFault {
  readonly number: number;
  readonly name: string;
  readonly effect: FaultEffect;
}

/**
 * The faults currently in effect and the nodes that are starting, which only the supervisor knows.
 */
export interface FaultCondition {
  /** When this state was captured, on the clock of the cluster's process. */
  readonly atMs: number;
  readonly hopMs: number;
  readonly faults: readonly NumberedFault[];
  readonly starting: readonly NodeId[];
  readonly disks: readonly (readonly [NodeId, DiskFaults])[];
}

/** The current faults, and what has happened since the last `look` call. */
export interface ClusterUpdates {
  readonly condition: FaultCondition;
  readonly traffic: readonly (readonly [source: NodeId, destination: NodeId, messages: number])[];
  readonly events: readonly ClusterEvent[];
  /**
   * The observed messages, with their fields as short strings. `record` is omitted for a long
   * message.
   */
  readonly messages: readonly (Omit<SeenMessage, 'record'> & Partial<SeenMessage>)[];
}

/**
 * The messages that the gateway sends to the supervisor. `id` identifies the operator's connection.
 */
export type OperatorHandlers = {
  readonly 'operator-metrics': (message: object) => ClusterMetrics;
  readonly 'operator-look': (message: { readonly id: string }) => ClusterUpdates;
  /**
   * An order that is received after `untilMs` is dropped, because nobody is waiting for it any
   * more.
   */
  readonly 'operator-order': (message: {
    readonly id: string;
    readonly order: FaultOrder;
    readonly untilMs: number;
  }) => OrderOutcome;
  /** `untilMs` is when the timeout expires, counted from when the gateway received the order. */
  readonly 'operator-change': (message: {
    readonly order: ChangeOrder;
    readonly timeoutMs: number;
    readonly untilMs: number;
  }) => ChangeOutcome;
  readonly 'operator-leave': (message: { readonly id: string }) => void;
};

/** The part of the client's connection that these calls need. */
export interface OperatorConnection {
  call(
    method: string,
    args?: unknown[],
    options?: {
      readonly timeoutMs?: number | undefined;
      readonly signal?: AbortSignal | undefined;
    },
  ): Promise<unknown>;
}

/** A wrapper around `line.call` that is typed by `OperatorMethods`. */
export async function callGateway<Method extends keyof OperatorMethods>(
  line: OperatorConnection,
  [method, ...args]: [Method, ...Parameters<OperatorMethods[Method]>],
  options: Parameters<OperatorConnection['call']>[2],
): Promise<ReturnType<OperatorMethods[Method]>> {
  return (await line.call(method, args, options)) as ReturnType<OperatorMethods[Method]>;
}

/**
 * How long the operator waits beyond a change's timeout, so that the application can report the
 * result.
 */
const reportMsMax = 5_000;

/** Requests a membership change. Aborting `signal` stops the wait, but not the change. */
export function changeMembers(
  line: OperatorConnection,
  order: ChangeOrder,
  limit: { readonly timeoutMs: number; readonly signal?: AbortSignal | undefined },
): Promise<ChangeOutcome> {
  const { timeoutMs } = limit;
  const wait = { ...limit, timeoutMs: timeoutMs + reportMsMax };
  return callGateway(line, ['change', order, timeoutMs], wait);
}
