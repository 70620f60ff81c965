/**
 * Which node a replica (one node of the cluster) considers the leader, and whether it leads itself.
 * The replica's components consult this to decide whether to propose a write or forward it, and to
 * tell clients where the leader is.
 *
 * The Raft core changes its role as soon as it handles a message, but reports the change in its
 * next batch of output (`Ready`). `ReadyProcessor` updates the fields here at that point, when it
 * also resets the components. Until then, they can lag behind the core.
 */

import type { ActorId } from '../actor/space.ts';
import type { MemberTable } from '../base/memory/member-table.ts';
import type { NodeId, Raft } from '../raft/index.ts';
import type { ReplicaOptions } from './replica-options.ts';

export class KnownLeader {
  /** Whether this node is the leader, as of the last processed `Ready`. */
  isSelf = false;
  /** The leader's id, as of the last processed `Ready`. */
  id: NodeId | undefined;
  readonly #raft: Raft;
  readonly #members: MemberTable;

  constructor({ raft, members }: ReplicaOptions) {
    this.#raft = raft;
    this.#members = members;
  }

  /** The actor of the node that the Raft core currently considers the leader. This never lags. */
  get actor(): ActorId | undefined {
    const { leaderId } = this.#raft;
    return leaderId === undefined ? undefined : this.#members.withId(leaderId)?.actor;
  }
}
