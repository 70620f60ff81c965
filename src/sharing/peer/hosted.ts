/** What a peer needs of a cluster that runs in its own process, and of the directory. */

import type { MemberTable } from '../../base/memory/member-table.js';
import type { Refable } from '../../base/runtime/keep-alive.js';
import type { ClientActor } from '../../client/client-actor.js';
import type { FailureBoard } from '../../client/routing/failure-board.js';
import type { NodeId } from '../../raft/index.js';
import type { Memories } from '../../state-machine/reader.js';
import type { ClusterEvent } from '../../status/event.js';
import type { SocketFolder } from '../socket/socket-folder.js';

export interface Hosted {
  readonly members: MemberTable;
  readonly failures: Pick<FailureBoard, 'failureOf'>;
  /** What keeps the process alive for the nodes. */
  readonly keepAlive?: Refable;
  /** Links this thread to the nodes, until the result is closed. */
  enter(client: LocalClient): Promise<{ close(): Promise<void> }>;
  /** Rejects if the node cannot serve. */
  restart(node: NodeId): Promise<unknown>;
  onAny(listener: (event: ClusterEvent) => void): Disposable;
  close(): Promise<void>;
}

/** The client in the process of the nodes. It needs no socket. */
export interface LocalClient {
  /** Called once, before the others. */
  begin(actor: ClientActor, stores: Memories): void;
  turn(): void;
  peerDown(): void;
}

/** The data directory, as far as a search for its host needs it. */
export interface SharedDirectory {
  readonly folder: SocketFolder;
  /** Whether a process has locked the directory of a node. */
  isInUse(): Promise<boolean>;
  /** False if no node of this cluster is there. */
  mayHold(clusterId: string): boolean;
}
