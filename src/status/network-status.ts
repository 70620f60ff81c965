/** What can be seen of the network of a cluster: its faults, and the messages that they meet. */
import type { PartitionMode } from '../network/installed.js';
import type { Link } from '../network/link.js';
import type { LinkOptions, Rule } from '../network/rule.js';
import type { NodeId } from '../raft/index.js';
import type { MessageRecord } from '../replica/records/message-record.js';

/** What a fault does, in the words of the method that installed it. Roles are replaced by nodes. */
export type FaultEffect =
  | { readonly kind: 'partition'; readonly links: readonly Link[]; readonly mode: PartitionMode }
  | { readonly kind: 'link'; readonly options: LinkOptions }
  | { readonly kind: 'rule'; readonly rule: Rule };

/** A message between two nodes that a partition or a rule holds back. */
export interface HeldMessage {
  /** The node that sent it. */
  readonly source: NodeId;
  /** The node that it is for. */
  readonly destination: NodeId;
  /** The content of the message, decoded at each access. */
  readonly record: MessageRecord;
}

/** A message between two nodes whose link has a fault or is in slow motion. */
export interface SeenMessage extends HeldMessage {
  /** What rules call it: `append-entries`. */
  readonly kind: string;
  /** Its size in bytes. */
  readonly byteLength: number;
  /** When it was sent, in monotonic ms. */
  readonly at: number;
  /** When it arrives if no fault begins or ends meanwhile. Absent: it is lost or held. */
  readonly arrivesAt: number | undefined;
}
