/**
 * Routes each frame that a replica, one node of the cluster, receives to the component that handles
 * it. The route depends on the sender and on the kind of frame:
 *
 *     node     Raft message                     ──> the Raft core
 *              forwarded write                  ──> `Proposer`, or rejected if not the leader
 *              response to a forwarded write    ──> `Forwards`, which relays it to the client
 *     client   write                            ──> `Proposer` on the leader, otherwise `Forwards`
 *              read                             ──> `Reads`
 *              watch or history hold            ──> `Watches`
 *     gateway  the state of its remote clients  ──> `Watches`, `PeerOwners` and `LeaseExpiry`
 *
 * The gateway is the actor through which clients in other processes connect, so it also sends the
 * frames of a client. Nothing here awaits. Writes are proposed, and reads are served, in the next
 * `Replica.flush`.
 */

import type { Frame } from '../actor/mailbox/mailbox.ts';
import type { MemberTable } from '../base/memory/member-table.ts';
import { clientFrame, gatewayFrame } from '../protocol/frames.ts';
import type { NodeId, Raft } from '../raft/index.ts';
import type { ReplicaComponents } from './components.ts';
import type { DuplicateFilter } from './duplicate-filter.ts';
import type { Forwards } from './forwards.ts';
import type { KnownLeader } from './known-leader.ts';
import type { LeaderHints } from './leader-hint.ts';
import type { LeaseExpiry } from './leases/lease-expiry.ts';
import type { PeerOwners } from './leases/peer-owners.ts';
import type { Proposer } from './proposer.ts';
import type { Reads } from './reads.ts';
import type { ReplicaOptions } from './replica-options.ts';
import { type Origin, originOf, type Responses } from './responses.ts';
import type { LogSpace } from './snapshots/log-space.ts';
import type { Watches } from './watches/watches.ts';
import { decodeMessage } from './wire.ts';

export class FrameRouter {
  readonly #options: ReplicaOptions;
  readonly #raft: Raft;
  readonly #members: MemberTable;
  readonly #leader: KnownLeader;
  readonly #duplicateFilter: DuplicateFilter;
  readonly #responses: Responses;
  readonly #hints: LeaderHints;
  readonly #forwards: Forwards;
  readonly #reads: Reads;
  readonly #watches: Watches;
  readonly #space: LogSpace;
  readonly #peers: PeerOwners | undefined;
  readonly #leases: LeaseExpiry;
  readonly #proposer: Proposer;

  constructor(options: ReplicaOptions, components: ReplicaComponents) {
    this.#options = options;
    this.#raft = options.raft;
    this.#members = options.members;
    this.#leader = components.leader;
    this.#duplicateFilter = components.duplicateFilter;
    this.#responses = components.responses;
    this.#hints = components.hints;
    this.#forwards = components.forwards;
    this.#reads = components.reads;
    this.#watches = components.watches;
    this.#space = components.space;
    this.#peers = components.peers;
    this.#leases = components.leases;
    this.#proposer = components.proposer;
  }

  /** Passes a frame to the component that handles it. Frames of an unknown kind are ignored. */
  route(frame: Frame): void {
    const from = this.#members.withActor(frame.source)?.id;
    if (from !== undefined) this.#receiveFromNode(frame, from);
    else this.#receiveFromClient(frame);
  }

  #receiveFromNode(frame: Frame, from: NodeId): void {
    switch (frame.kind) {
      case clientFrame.redirectWrite:
        if (!this.#duplicateFilter.isFirst(frame)) return;
        if (this.#leader.isSelf) this.#proposer.addClientBatch(frame, originOf(frame));
        else this.#responses.reject(originOf(frame), 'not-leader');
        return;
      case clientFrame.writeResponse:
      case clientFrame.partOfResponse:
      case clientFrame.refusal:
        this.#forwards.relayResponse(frame);
        return;
      case clientFrame.writePending:
        this.#forwards.relayPending(frame, this.#raft.ticks);
        return;
      default:
        this.#step(frame, from);
    }
  }

  #step(frame: Frame, from: NodeId): void {
    const message = decodeMessage(frame, from, this.#options.self.id);
    if (message === undefined) return;
    // Drop entries that the log has no space for. The leader will probe this follower again later.
    const isAppend = message.kind === 'append-entries';
    if (isAppend && !this.#space.hasSpaceFor(frame.end - frame.start, 'store')) return;
    this.#raft.step(message);
  }

  #receiveFromClient(frame: Frame): void {
    const origin = originOf(frame);
    if (frame.kind === clientFrame.write) {
      if (!this.#duplicateFilter.isFirst(frame)) return;
      if (this.#leader.isSelf) this.#proposer.addClientBatch(frame, origin);
      else this.#forward(frame, origin);
    } else if (frame.kind === clientFrame.read) {
      this.#reads.receive(frame, origin);
    } else if (frame.kind === clientFrame.watch || frame.kind === clientFrame.hold) {
      // Ignore frames from a client that has already exited, because nothing would ever remove its
      // watches and history holds.
      if (!this.#leases.hasLeft(frame.source, frame.sourceIncarnation))
        this.#watches.receive(frame);
      if (frame.kind === clientFrame.watch && !this.#leader.isSelf)
        this.#hints.remind(frame.source);
    } else if (frame.source === this.#options.gateway) {
      this.#receiveFromGateway(frame);
    }
  }

  #receiveFromGateway(frame: Frame): void {
    const { kind, source, correlationId } = frame;
    if (kind === gatewayFrame.watchesEnded) this.#watches.closeChannels(source, correlationId);
    if (kind === gatewayFrame.owner) this.#peers?.handleOwnerFrame(frame);
    if (kind === gatewayFrame.started) {
      this.#watches.closeChannels(source);
      this.#peers?.clear();
      this.#hints.notify(source);
    }
    this.#leases.peersChanged();
  }

  /** Forwards a client's write to the leader, or rejects it if no leader is known. */
  #forward(frame: Frame, origin: Origin): void {
    const leader = this.#leader.actor;
    if (leader === undefined) this.#responses.reject(origin, 'no-leader');
    else this.#forwards.send(frame, { ...origin, leader, sinceTick: this.#raft.ticks });
  }
}
