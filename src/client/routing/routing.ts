/**
 * Where to send a request: which node probably leads, which nodes live, and which have not answered
 * lately.
 *
 * Any node accepts any request, so a wrong guess costs a hop and never an answer. This file
 * prevents that a client is sent in circles, or waits again and again for a node that cannot be
 * reached.
 *
 * A client knows nodes by their names, because slots and actor ids are used again. Another thread
 * may remove a node between any two look-ups. So a name that the table lacks is a dead node here.
 */

import type { ActorId, Space } from '../../actor/space.js';
import type { MemberTable } from '../../base/memory/member-table.js';
import { noActor } from '../../protocol/frames.js';
import type { NodeId } from '../../raft/index.js';
import { hasQuorumOfBits } from '../../raft/quorum.js';

/** A node that did not answer gets no requests for this long. Then one batch tries it again. */
const suspectMs = 1_000;

export class Routing {
  readonly #space: Pick<Space, 'incarnation'>;
  readonly #isLinked: (actor: ActorId) => boolean;
  readonly #members: MemberTable;
  /** For each node that has not answered: when one batch may try it again. */
  readonly #probeAtMs = new Map<NodeId, number>();
  #leader: NodeId | undefined;
  #leaderTerm = 0;
  /** The slot that is asked while no leader is known: the same one, until it fails. */
  #other = 0;
  /** The version of the table that `noticeChanges` has seen, and its nodes. */
  #version: number;
  #known: readonly NodeId[];
  /** New nodes that have not started yet, or whose link has not arrived. */
  #newcomers: readonly NodeId[] = [];
  /** The slots of the voters in one version of the table, a bit for each. */
  #votes = { version: 0, voters: 0, outgoing: 0 };

  constructor(
    members: MemberTable,
    space: Pick<Space, 'incarnation'>,
    isLinked: (actor: ActorId) => boolean,
  ) {
    this.#space = space;
    this.#isLinked = isLinked;
    this.#members = members;
    this.#version = members.version;
    this.#known = members.ids;
  }

  get ids(): readonly NodeId[] {
    return this.#members.ids;
  }

  /** The probable leader, for the next request. */
  get leaderId(): NodeId | undefined {
    return this.#leader !== undefined && this.has(this.#leader) ? this.#leader : undefined;
  }

  /** Whether a leader was ever known. */
  get hasHadLeader(): boolean {
    return this.#leaderTerm > 0;
  }

  /** Whether the threads of most voters run. They may be paused or cut off. */
  get hasLivingMajority(): boolean {
    const { voters, outgoing } = this.#presentVotes();
    let living = 0;
    for (const { actor, slot } of this.#members.all) {
      if (this.#space.incarnation(actor) === 0) continue;
      living |= 1 << slot;
      if (hasQuorumOfBits(voters, outgoing, living)) return true;
    }
    return false;
  }

  /** True once after the table has changed, and once when a new node can be reached. */
  noticeChanges(): boolean {
    const { version } = this.#members;
    const hasChanged = version !== this.#version;
    if (hasChanged) {
      const { ids } = this;
      this.#newcomers = [...this.#newcomers, ...ids.filter((id) => !this.#known.includes(id))];
      this.#version = version;
      this.#known = ids;
      for (const id of this.#probeAtMs.keys()) if (!this.has(id)) this.#probeAtMs.delete(id);
    }
    const { length } = this.#newcomers;
    if (length > 0) {
      this.#newcomers = this.#newcomers.filter((id) => this.has(id) && !this.isAlive(id));
    }
    return hasChanged || this.#newcomers.length < length;
  }

  /** False for a node that was removed, or that never existed. */
  has(id: NodeId): boolean {
    return this.#members.withId(id) !== undefined;
  }

  /** `noActor` for a node that was removed. Nobody has a link to that. */
  actorOf(id: NodeId): ActorId {
    return this.#members.withId(id)?.actor ?? noActor;
  }

  idOf(actor: ActorId): NodeId | undefined {
    return this.#members.withActor(actor)?.id;
  }

  /** 0 while the node is down, and after its removal. */
  incarnation(id: NodeId): number {
    const member = this.#members.withId(id);
    return member === undefined ? 0 : this.#space.incarnation(member.actor);
  }

  /** Whether the node runs, and this client has a link to it. */
  isAlive(id: NodeId): boolean {
    const member = this.#members.withId(id);
    if (member === undefined) return false;
    return this.#space.incarnation(member.actor) !== 0 && this.#isLinked(member.actor);
  }

  /**
   * Picks the node for the next attempt. The leader comes first, then a node that answers, then one
   * that lives. Voters come before learners, because a new node may have no keys yet.
   */
  pick(nowMs: number): NodeId | undefined {
    const leader = this.#leader;
    if (leader !== undefined && this.isAlive(leader) && this.#mayTry(leader, nowMs)) return leader;
    const { voters, outgoing = [], learners } = this.#members.configuration;
    const votes = (id: NodeId): boolean => voters.includes(id) || outgoing.includes(id);
    // Suspects get their probe here, too: the only node that answers may be cut off from the others.
    const answers = (id: NodeId): boolean => this.#mayTry(id, nowMs);
    return (
      this.#otherWhere((id) => votes(id) && answers(id)) ??
      this.#otherWhere((id) => learners.includes(id) && answers(id)) ??
      this.#otherWhere(votes) ??
      this.#otherWhere(() => true)
    );
  }

  /** The node has answered. */
  recordContact(id: NodeId): void {
    if (this.#probeAtMs.size > 0) this.#probeAtMs.delete(id);
  }

  /** The node did not answer in time, or said that it will not. */
  suspect(id: NodeId, nowMs: number): void {
    if (!this.has(id)) return;
    this.#probeAtMs.set(id, nowMs + suspectMs);
    this.#leave(id);
  }

  /** The node died, and no longer leads. */
  died(id: NodeId): void {
    if (this.#leader === id) this.#leader = undefined;
    this.#leave(id);
  }

  /**
   * A node says who leads in its term. Only the leader itself can say that nobody leads: a node
   * that is cut off raises its term and knows nothing. True if there is a new leader.
   */
  hint(from: NodeId, leader: ActorId, term: number): boolean {
    if (term < this.#leaderTerm) return false;
    const [id, known] = [this.idOf(leader), this.leaderId];
    if (id === undefined && known !== undefined && known !== from) return false;
    const isNew = id !== undefined && (id !== known || term > this.#leaderTerm);
    this.#leaderTerm = term;
    this.#leader = id;
    return isNew;
  }

  /**
   * A node that refused says who leads, without a term. The client believes it if it had asked this
   * node as the leader, or if it knows no other leader. True if there is another node to ask now.
   */
  refused(from: NodeId, leader: ActorId): boolean {
    this.#leave(from);
    const known = this.leaderId;
    if (known !== undefined && known !== from) return this.isAlive(known);
    this.#leader = this.idOf(leader);
    return this.#leader !== undefined && this.#leader !== from && this.isAlive(this.#leader);
  }

  #presentVotes(): { readonly voters: number; readonly outgoing: number } {
    const members = this.#members;
    const { version } = members;
    if (version === this.#votes.version) return this.#votes;
    const { voters, outgoing = [] } = members.bySlots(members.configuration);
    this.#votes = { version, voters: bitsOf(voters), outgoing: bitsOf(outgoing) };
    return this.#votes;
  }

  /** Half open: one batch finds out whether a suspect answers again. The others go elsewhere. */
  #mayTry(id: NodeId, nowMs: number): boolean {
    const probeAtMs = this.#probeAtMs.get(id);
    if (probeAtMs === undefined) return true;
    if (nowMs < probeAtMs) return false;
    this.#probeAtMs.set(id, nowMs + suspectMs);
    return true;
  }

  #otherWhere(isWanted: (id: NodeId) => boolean): NodeId | undefined {
    const count = this.#members.slotCount;
    for (let step = 0; step < count; step += 1) {
      const slot = (this.#other + step) % count;
      const id = this.#members.atSlot(slot)?.id;
      if (id === undefined || !isWanted(id) || !this.isAlive(id)) continue;
      this.#other = slot;
      return id;
    }
    return undefined;
  }

  #leave(id: NodeId): void {
    const members = this.#members;
    if (this.#other === members.slotOf(id)) this.#other = (this.#other + 1) % members.slotCount;
  }
}

/** A voter without a row has slot -1. That is the highest bit, which no living node has. */
function bitsOf(slots: readonly number[]): number {
  return slots.reduce((bits, slot) => bits | (1 << slot), 0);
}
