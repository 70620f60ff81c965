/**
 * Public types for observing fault injection in the network between a cluster's nodes: what each
 * installed fault does, and the messages that faults hold back or otherwise affect.
 */
import type { PartitionMode } from '../network/installed.ts';
import type { Link } from '../network/link.ts';
import type { LinkOptions, Rule } from '../network/rule.ts';
import type { NodeId } from '../raft/index.ts';
import type { MessageRecord } from '../replica/records/message-record.ts';

/**
 * A description of what an injected network fault does, as found in `Fault.effect`. `kind` says
 * whether the fault is a partition, a faulty link or a rule that matches messages. The other fields
 * hold the fault's settings. The settings identify nodes by id, even if you created the fault with
 * a role such as 'leader' in place of an id.
 */
export type FaultEffect =
  | { readonly kind: 'partition'; readonly links: readonly Link[]; readonly mode: PartitionMode }
  | { readonly kind: 'link'; readonly options: LinkOptions }
  | { readonly kind: 'rule'; readonly rule: Rule };

/**
 * A message between two nodes that a network fault is holding back until the fault is removed.
 * `cluster.held()` returns these.
 */
export interface HeldMessage {
  /** The node that sent the message. */
  readonly source: NodeId;
  /** The node that the message is addressed to. */
  readonly destination: NodeId;
  /** The type and fields of the message as plain JSON data, decoded on each access. */
  readonly record: MessageRecord;
}

/**
 * A message between two nodes, as passed to the callback of `cluster.onMessage`. Messages can be
 * observed only on links that have an injected fault, or that `cluster.slowMotion` slows down.
 */
export interface SeenMessage extends HeldMessage {
  /**
   * The kind of message, such as `append-entries`. To inject a fault into messages of this kind,
   * list this name in the `kinds` option of `cluster.rule`.
   */
  readonly kind: string;
  /** The size of the message in bytes. */
  readonly byteLength: number;
  /** When the message was sent, in ms on the monotonic clock. */
  readonly at: number;
  /**
   * When the message is due to arrive, in ms on the monotonic clock. Adding or removing a network
   * fault can still change the arrival time. `undefined` if a fault drops the message or holds it
   * back.
   */
  readonly arrivesAt: number | undefined;
}
