/**
 * The interfaces through which a peer (a process's client of a shared store) uses the data
 * directory, and the cluster while it runs in the peer's own process. `src/cluster/` and the
 * simulator implement them, so `src/sharing/` does not depend on either.
 */

import type { MemberTable } from '../../base/memory/member-table.ts';
import type { Refable } from '../../base/runtime/keep-alive.ts';
import type { ClientActor } from '../../client/client-actor.ts';
import type { FailureBoard } from '../../client/routing/failure-board.ts';
import type { NodeId } from '../../raft/index.ts';
import type { Memories } from '../../state-machine/reader.ts';
import type { ClusterEvent } from '../../status/event.ts';
import type { SocketFolder } from '../socket/socket-folder.ts';

/** A cluster that runs in this process. */
export interface Hosted {
  readonly members: MemberTable;
  readonly failures: Pick<FailureBoard, 'failureOf'>;
  /** Controls whether the nodes keep the process alive. */
  readonly keepAlive?: Refable;
  /** Connects a client in this thread directly to the nodes, until the result is closed. */
  enter(client: LocalClient): Promise<{ close(): Promise<void> }>;
  /** Restarts a node. Rejects if the node cannot serve. */
  restart(node: NodeId): Promise<unknown>;
  onAny(listener: (event: ClusterEvent) => void): Disposable;
  close(): Promise<void>;
}

/** A client in the same process as the nodes, which reaches them without the socket. */
export interface LocalClient {
  /** Called once, before the other methods. */
  begin(actor: ClientActor, stores: Memories): void;
  /** Called in each iteration of the actor's loop, to process the frames that have arrived. */
  turn(): void;
  /** Called when another actor, such as a node, has died. */
  peerDown(): void;
}

/** What the search for a host needs to know about the data directory. */
export interface SharedDirectory {
  readonly folder: SocketFolder;
  /** Whether any process has locked a node's directory. */
  isInUse(): Promise<boolean>;
  /** Returns false if the directory contains no node of this cluster. */
  mayHold(clusterId: string): boolean;
}
