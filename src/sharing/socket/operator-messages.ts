/**
 * What an operator in another process can learn of a cluster, and do to it. All of it is JSON.
 *
 *     operator ── socket ──> gateway ──> shared memory   the state of the nodes
 *                                    ──> a node          its log, a report, an export
 *                                    ──> the supervisor  the network, faults, changes of members
 *
 * Only the last of these needs the thread of the program.
 */
import type { PartitionShape } from '../../network/partition.js';
import type { LinkOptions } from '../../network/rule.js';
import type { Selector } from '../../network/selector.js';
import type { Configuration, NodeId } from '../../raft/index.js';
import type { ClusterEvent } from '../../status/event.js';
import type { FaultEffect, SeenMessage } from '../../status/network-status.js';
import type {
  ClusterMetrics,
  LogTail,
  NodeStatus,
  ReportQuery,
  Reports,
} from '../../status/status.js';
import type { MachineNames } from '../../storage/descriptions.js';
import type { DiskFaults } from '../../storage/file-system/faulty.js';
import type { SnapshotName } from '../../storage/storage.js';
import type { Presence } from './presence.js';

/** The calls on the socket. What a connection has begun ends with it, except for a `change`. */
export interface OperatorMethods {
  /** Each node, as shared memory shows it. */
  nodes(): readonly NodeStatus[];
  /** The same with the configuration. */
  members(): MembersView;
  metrics(): ClusterMetrics;
  /** Rejects with the reason if the node cannot serve. */
  ping(node: NodeId, timeoutMs: number): void;
  log(node: NodeId, timeoutMs: number): LogTail;
  /** Releases up to 0.3.0 have neither of these two. */
  report(node: NodeId, name: keyof Reports, query: ReportQuery): Reports[keyof Reports];
  presence(): Presence;
  beginExport(node: NodeId, minIndex: number): MachineNames;
  /** A connection has one export at a time. */
  readExport(): { name: SnapshotName; base64: string; isLast: boolean };
  /** `news` is absent while the thread of the program is busy. */
  look(): MembersView & { nowMs: number; news?: ClusterUpdates };
  /** Its fault is taken back when the connection ends. */
  order(order: FaultOrder): OrderOutcome;
  /** Rejects as the method of `Cluster` does. Use `changeMembers`, which waits long enough. */
  change(order: ChangeOrder, timeoutMs: number): ChangeOutcome;
}

/** The nodes that exist, and the newest configuration that a leader has reported. */
export interface MembersView {
  readonly nodes: readonly NodeStatus[];
  readonly configuration: Configuration;
}

/** What is said of a new node. Its `dataDir` is an absolute path. */
interface NodeWish {
  readonly name?: NodeId | undefined;
  readonly dataDir?: string | undefined;
}

/** `addNode`, `promoteNode`, `removeNode` or `replaceNode` of `Cluster`. */
export type ChangeOrder =
  | ({ readonly kind: 'add'; readonly learner?: boolean } & NodeWish)
  | { readonly kind: 'promote'; readonly node: NodeId }
  | { readonly kind: 'remove'; readonly node: Selector }
  | ({ readonly kind: 'replace'; readonly node: Selector } & NodeWish);

export interface ChangeOutcome {
  readonly added: readonly NodeId[];
  readonly removed: readonly NodeId[];
  /** The one that the change has led to. */
  readonly configuration: Configuration;
}

/** Each of them is a method of `Cluster`. */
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
  /** The fault of the network that the order has installed. */
  readonly fault: NumberedFault | undefined;
  readonly condition: FaultCondition;
}

export interface NumberedFault {
  readonly number: number;
  readonly name: string;
  readonly effect: FaultEffect;
}

/** What only the supervisor knows. */
export interface FaultCondition {
  /** When it was so, on the clock of the cluster's process. */
  readonly atMs: number;
  readonly hopMs: number;
  readonly faults: readonly NumberedFault[];
  readonly starting: readonly NodeId[];
  readonly disks: readonly (readonly [NodeId, DiskFaults])[];
}

/** The condition now, and what has happened since the last look. */
export interface ClusterUpdates {
  readonly condition: FaultCondition;
  readonly traffic: readonly (readonly [source: NodeId, destination: NodeId, messages: number])[];
  readonly events: readonly ClusterEvent[];
  /** Their fields are short texts. A long message has no `record`. */
  readonly messages: readonly (Omit<SeenMessage, 'record'> & Partial<SeenMessage>)[];
}

/** What the gateway asks the supervisor. An `id` stands for a connection. */
export type OperatorHandlers = {
  readonly 'operator-metrics': (message: object) => ClusterMetrics;
  readonly 'operator-look': (message: { readonly id: string }) => ClusterUpdates;
  /** After `untilMs` nobody waits for the order, and it is not carried out. */
  readonly 'operator-order': (message: {
    readonly id: string;
    readonly order: FaultOrder;
    readonly untilMs: number;
  }) => OrderOutcome;
  /** `untilMs` is the end of the time limit, counted from when the gateway has heard the order. */
  readonly 'operator-change': (message: {
    readonly order: ChangeOrder;
    readonly timeoutMs: number;
    readonly untilMs: number;
  }) => ChangeOutcome;
  readonly 'operator-leave': (message: { readonly id: string }) => void;
};

/** One end of the socket, as far as these calls need it. */
export interface OperatorLine {
  call(
    method: string,
    args?: unknown[],
    options?: { readonly timeoutMs?: number; readonly signal?: AbortSignal },
  ): Promise<unknown>;
}

/** `call`, with the types of `OperatorMethods`. */
export async function callGateway<Method extends keyof OperatorMethods>(
  line: OperatorLine,
  [method, ...args]: [Method, ...Parameters<OperatorMethods[Method]>],
  options: Parameters<OperatorLine['call']>[2],
): Promise<ReturnType<OperatorMethods[Method]>> {
  return (await line.call(method, args, options)) as ReturnType<OperatorMethods[Method]>;
}

/** The program gets so long beyond the time limit of a change, to say how it has ended. */
const reportMsMax = 5_000;

/** Orders a change. A `signal` ends the wait, but not the change. */
export function changeMembers(
  line: OperatorLine,
  order: ChangeOrder,
  limit: { readonly timeoutMs: number; readonly signal?: AbortSignal },
): Promise<ChangeOutcome> {
  const { timeoutMs } = limit;
  const wait = { ...limit, timeoutMs: timeoutMs + reportMsMax };
  return callGateway(line, ['change', order, timeoutMs], wait);
}
